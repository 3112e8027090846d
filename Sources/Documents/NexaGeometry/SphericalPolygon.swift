import Glibc

/// Why rings are not a polygon, as the end of a sentence.
package struct PolygonDefect: Error {
    package let reason: String
}

/// A polygon on the sphere with geodesic edges: an outer ring and its holes.
///
/// A ring encloses the smaller of the two areas that it bounds, whatever its direction. A point is
/// inside by the even-odd rule, counted along the arc from a fixed origin. All of this is done with
/// vectors, so the poles and the antimeridian are no special cases.
package struct SphericalPolygon: Sendable {
    /// Any point that real coordinates do not hit: it lies in the South Pacific, and its antipode in
    /// the Kazakh steppe.
    private static let origin = Vector(Position(x: -123.392_718_281_828_45, y: -48.876_314_159_265_35))

    private let tree: EdgeTree
    /// For each ring.
    private let enclosesOrigin: [Bool]
    private let containsOrigin: Bool

    /// The positions are on earth. `budget` is the number of nodes that validation may still visit:
    /// long edges that lie close to each other make it quadratic.
    package init(rings: [[Position]], budget: inout Int) throws(PolygonDefect) {
        guard !rings.isEmpty else { throw PolygonDefect(reason: "it has no ring") }
        var edges: [Edge] = []
        var enclosesOrigin: [Bool] = []
        var starts: [Int] = []
        for number: Int in rings.indices {
            let own: [Edge] = try Self.edges(of: rings[number], number)
            enclosesOrigin.append(Self.areaWithoutOrigin(own) > 2 * .pi)
            starts.append(edges.count)
            edges += own
        }
        (tree, self.enclosesOrigin) = (EdgeTree(edges), enclosesOrigin)
        containsOrigin = enclosesOrigin.reduce(false, !=)
        var work: Int = 0
        defer { budget -= work }
        func checkWork() throws(PolygonDefect) {
            if work > budget { throw PolygonDefect(reason: "too many of its edges are long and close to each other") }
        }
        for edge: Edge in edges {
            try checkWork()
            let ball = EdgeTree.Ball(edge)
            let crossed: Edge? = tree.first(
                work: &work, entering: { $0.meets(plane: edge.normal) && $0.isWithin(ball.radius, of: ball.centre) },
                where: edge.crosses)
            guard let crossed else { continue }
            throw PolygonDefect(
                reason: "edge \(edge.number) of ring \(edge.ring) crosses edge \(crossed.number) of ring \(crossed.ring)")
        }
        // No rings cross, so one point of a hole tells where all of it lies.
        for hole: Int in rings.indices.dropFirst() {
            var isInside: Bool?
            for edge: Edge in edges[starts[hole]...].prefix(while: { $0.ring == hole }) where isInside == nil {
                try checkWork()
                isInside = isInterior((edge.start + edge.end).normalized, without: hole, work: &work)
            }
            guard isInside == true else {
                throw PolygonDefect(reason: "ring \(hole) must be a hole: inside ring 0 and outside the other holes")
            }
        }
    }

    private static func edges(of ring: [Position], _ number: Int) throws(PolygonDefect) -> [Edge] {
        guard ring.first == ring.last else { throw PolygonDefect(reason: "ring \(number) does not end at its first position") }
        var vertices: [(point: Vector, place: Int)] = []
        var seen: Set<Position> = []
        for place: Int in ring.indices {
            let point = Vector(ring[place])
            if let last = vertices.last, (last.point - point).length <= Edge.tolerance { continue }
            if let last = vertices.last, (last.point + point).length <= 1e-9 {
                throw PolygonDefect(reason: "positions \(last.place) and \(place) of ring \(number) are antipodal")
            }
            // The first position is left out, because the last one repeats it.
            if place > 0, !seen.insert(ring[place]).inserted {
                throw PolygonDefect(reason: "position \(place) of ring \(number) repeats an earlier one")
            }
            vertices.append((point, place))
        }
        guard vertices.count > 3 else { throw PolygonDefect(reason: "ring \(number) has fewer than 3 different positions") }
        vertices[vertices.count - 1].point = vertices[0].point
        return zip(vertices, vertices.dropFirst()).map { Edge($0.point, $1.point, ring: number, number: $0.place) }
    }

    /// The area of the ring's side that does not hold the origin. It is the sum of the signed
    /// triangles from the origin's antipode, each by the formula of Van Oosterom and Strackee.
    private static func areaWithoutOrigin(_ ring: [Edge]) -> Double {
        let apex: Vector = origin * -1
        var sum: Double = 0
        for edge: Edge in ring {
            let cosines: Double = apex.dot(edge.start) + edge.start.dot(edge.end) + edge.end.dot(apex)
            sum += 2 * atan2(apex.dot(edge.start.cross(edge.end)), 1 + cosines)
        }
        return abs(sum)
    }

    /// Nil on the boundary. The ring `without` is ignored.
    private func isInterior(_ point: Vector, without: Int = -1, work: inout Int) -> Bool? {
        let origin: Vector = Self.origin
        let path: Vector = origin.normal(with: point)
        var isInside: Bool = containsOrigin != (without >= 0 && enclosesOrigin[without])
        let touched: Edge? = tree.first(
            work: &work, entering: { $0.meets(plane: path) },
            where: { edge in
                guard edge.ring != without else { return false }
                if edge.isWithin(Edge.tolerance, of: point) { return true }
                // A vertex on the path counts for one side, so for exactly one of its edges.
                let side: Bool = path.dot(edge.start) > 0
                if side != (path.dot(edge.end) > 0), side == (edge.normal.dot(point) > 0), side != (edge.normal.dot(origin) > 0) {
                    isInside.toggle()
                }
                return false
            })
        return touched == nil ? isInside : nil
    }

    func contains(_ point: Vector, work: inout Int) -> Bool { isInterior(point, work: &work) ?? true }

    /// With a circle whose radius is in radians. One that no edge enters is all on the side of its centre.
    func overlap(_ centre: Vector, _ radius: Double) -> Overlap {
        var work: Int = 0
        let chord: Double = 2 * sin(min(radius, .pi) / 2)
        let entering: Edge? = tree.first(
            work: &work, entering: { $0.isWithin(chord, of: centre) }, where: { $0.isWithin(chord, of: centre) })
        return entering != nil ? .some : contains(centre, work: &work) ? .all : .nothing
    }
}
