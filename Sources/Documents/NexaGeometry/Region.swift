/// How much of a cell lies in a region. `some` is always a safe answer.
enum Overlap { case nothing, some, all }

/// A set of points, which includes its boundary.
package enum Region: Sendable {
    /// On the sphere. The radius is in radians.
    case cap(Cap)
    case polygons([SphericalPolygon])
    /// In the plane.
    case box(Box)
    case disk(centre: Position, radius: Double)
    case planarPolygon(PlanarPolygon)

    /// More cells read fewer entries outside the region, but each costs a seek.
    private static let cellCountMax: Int = 32

    /// Adds the number of edges and nodes that it has visited to `work`.
    package func contains(_ position: Position, work: inout Int) -> Bool {
        switch self {
        case .cap(let cap): return position.isOnEarth && cap.distance(to: position) <= cap.radius
        case .polygons(let polygons):
            guard position.isOnEarth else { return false }
            let point = Vector(position)
            for polygon in polygons where polygon.contains(point, work: &work) { return true }
            return false
        case .box(let box): return box.contains(position)
        case .disk(let centre, let radius):
            let (x, y): (Double, Double) = (position.x - centre.x, position.y - centre.y)
            return (x * x + y * y).squareRoot() <= radius
        case .planarPolygon(let polygon): return polygon.contains(position, work: &work)
        }
    }

    private func overlap(_ cell: Cell) -> Overlap {
        switch self {
        case .cap(let cap): return cap.overlap(cell)
        case .polygons(let polygons):
            let (centre, radius): (Vector, Double) = cell.circle
            return polygons.lazy.map { $0.overlap(centre, radius) }.first { $0 != .nothing } ?? .nothing
        case .box(let box): return box.overlap(cell)
        case .disk(let centre, let radius):
            return Box(Position(x: centre.x - radius, y: centre.y - radius), Position(x: centre.x + radius, y: centre.y + radius))
                .overlap(cell)
        case .planarPolygon(let polygon): return polygon.box.overlap(cell)
        }
    }

    /// Ascending ranges of leaves that include every point of the region on earth. Cells on the
    /// boundary are divided, the largest first, while there are at most `cellCountMax`.
    package func covering() -> [Range<UInt64>] {
        var cells: [Cell] = []
        var queue: [Cell] = [.world]
        var next: Int = 0
        while next < queue.count {
            let cell: Cell = queue[next]
            next += 1
            let before: (cells: Int, queue: Int) = (cells.count, queue.count)
            for number: UInt32 in 0..<4 {
                let child: Cell = cell.child(number)
                switch overlap(child) {
                case .nothing: break
                case .some where !child.isLeaf: queue.append(child)
                case .some, .all: cells.append(child)
                }
            }
            if cells.count + queue.count - next > Self.cellCountMax {
                cells.removeLast(cells.count - before.cells)
                queue.removeLast(queue.count - before.queue)
                cells.append(cell)
            }
        }
        var ranges: [Range<UInt64>] = []
        for range: Range<UInt64> in cells.map(\.leaves).sorted(by: { $0.lowerBound < $1.lowerBound }) {
            if let last = ranges.last, last.upperBound == range.lowerBound {
                ranges[ranges.count - 1] = last.lowerBound..<range.upperBound
            } else {
                ranges.append(range)
            }
        }
        return ranges
    }
}

/// The points of the sphere within `radius` radians of the centre.
package struct Cap: Sendable {
    package let centre: Position
    private let axis: Vector
    package let radius: Double

    package init(centre: Position, radius: Double) { (self.centre, axis, self.radius) = (centre, Vector(centre), radius) }

    /// From the centre, in radians. Less than 6 nm is 0, because longitudes 180 and -180 name the same
    /// point, and so do all longitudes at a pole.
    package func distance(to position: Position) -> Double {
        let angle: Double = axis.angle(to: Vector(position))
        return angle < 1e-15 ? 0 : angle
    }

    func overlap(_ cell: Cell) -> Overlap {
        cell.distance(from: centre) > radius ? .nothing : cell.greatestDistance(from: centre) <= radius ? .all : .some
    }
}
