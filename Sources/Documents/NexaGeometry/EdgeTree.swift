/// The shorter great-circle arc between two points, which are neither equal nor antipodal.
struct Edge: Sendable {
    /// In radians, 6 µm: a point as close to an edge lies on it.
    static let tolerance: Double = 1e-12

    let start: Vector
    let end: Vector
    let normal: Vector
    /// Its ring, and the position in that ring at which it starts.
    let ring: Int32
    let number: Int32

    init(_ start: Vector, _ end: Vector, ring: Int, number: Int) {
        (self.start, self.end, normal) = (start, end, start.normal(with: end))
        (self.ring, self.number) = (Int32(ring), Int32(number))
    }

    /// Whether some point of the edge is within a chord of this length from `point`. It may say yes
    /// for a slightly longer one.
    func isWithin(_ chord: Double, of point: Vector) -> Bool {
        guard abs(normal.dot(point)) <= chord else { return false }
        let isAbreast: Bool = normal.cross(start).dot(point) >= 0 && end.cross(normal).dot(point) >= 0
        return isAbreast || (start - point).length <= chord || (end - point).length <= chord
    }

    /// Whether the edges cross at a point that is interior to both.
    func crosses(_ other: Edge) -> Bool {
        let sides: SIMD4<Double> = SIMD4(
            normal.dot(other.start), -normal.dot(other.end), other.normal.dot(end), -other.normal.dot(start))
        return sides.min() > Self.tolerance || sides.max() < -Self.tolerance
    }
}

/// A bounding volume hierarchy of spheres over a sequence of edges. Consecutive edges are close to
/// each other, so halving the sequence needs no sorting.
struct EdgeTree: Sendable {
    struct Ball: Sendable {
        let centre: Vector
        let radius: Double

        /// The sphere whose diameter is the edge's chord contains the edge.
        init(_ edge: Edge) {
            centre = (edge.start + edge.end) * 0.5
            radius = (edge.end - edge.start).length / 2 + 2 * Edge.tolerance
        }

        init(_ first: Ball, _ second: Ball) {
            let distance: Double = (second.centre - first.centre).length
            if distance <= abs(first.radius - second.radius) {
                self = first.radius > second.radius ? first : second
            } else {
                radius = (distance + first.radius + second.radius) / 2
                centre = first.centre + (second.centre - first.centre) * ((radius - first.radius) / distance)
            }
        }

        func meets(plane normal: Vector) -> Bool { abs(normal.dot(centre)) <= radius }
        func isWithin(_ distance: Double, of point: Vector) -> Bool { (point - centre).length <= radius + distance }
    }

    let edges: [Edge]
    /// In preorder. The subtree over n edges has 2n - 1 nodes.
    private var balls: [Ball] = []

    /// `edges` is not empty.
    init(_ edges: [Edge]) {
        self.edges = edges
        balls = Array(repeating: Ball(edges[0]), count: 2 * edges.count - 1)
        build(0, edges.indices)
    }

    private mutating func build(_ node: Int, _ range: Range<Int>) {
        guard range.count > 1 else {
            balls[node] = Ball(edges[range.lowerBound])
            return
        }
        let half: Int = range.count / 2
        build(node + 1, range.prefix(half))
        build(node + 2 * half, range.dropFirst(half))
        balls[node] = Ball(balls[node + 1], balls[node + 2 * half])
    }

    /// The first edge that satisfies `predicate`, among those whose enclosing balls `enters` accepts.
    func first(work: inout Int, entering enters: (Ball) -> Bool, where predicate: (Edge) -> Bool) -> Edge? {
        func search(_ node: Int, _ first: Int, _ count: Int) -> Int? {
            work += 1
            guard enters(balls[node]) else { return nil }
            guard count > 1 else { return predicate(edges[first]) ? first : nil }
            let half: Int = count / 2
            if let found: Int = search(node + 1, first, half) { return found }
            return search(node + 2 * half, first + half, count - half)
        }
        return search(0, 0, edges.count).map { edges[$0] }
    }
}
