/// A rectangle in the plane whose sides are parallel to the axes.
package struct Box: Sendable {
    let low: Position
    let high: Position

    /// From any two opposite corners.
    package init(_ first: Position, _ second: Position) {
        low = Position(x: min(first.x, second.x), y: min(first.y, second.y))
        high = Position(x: max(first.x, second.x), y: max(first.y, second.y))
    }

    func contains(_ point: Position) -> Bool { low.x <= point.x && point.x <= high.x && low.y <= point.y && point.y <= high.y }

    func overlap(_ cell: Cell) -> Overlap {
        let other: Box = cell.box
        let gap: Double = max(other.low.x - high.x, low.x - other.high.x, other.low.y - high.y, low.y - other.high.y)
        return gap > Cell.margin ? .nothing : contains(other.low) && contains(other.high) ? .all : .some
    }
}

/// A polygon in the plane. Its last vertex is joined to the first.
package struct PlanarPolygon: Sendable {
    private let vertices: [Position]
    let box: Box

    /// `vertices` is not empty.
    package init(_ vertices: [Position]) {
        self.vertices = vertices
        box = vertices.reduce(Box(vertices[0], vertices[0])) { Box(Box($0.low, $1).low, Box($0.high, $1).high) }
    }

    /// By the even-odd rule, with a ray to the right.
    func contains(_ point: Position, work: inout Int) -> Bool {
        guard box.contains(point) else { return false }
        work += vertices.count
        var isInside: Bool = false
        var start: Position = vertices[vertices.count - 1]
        for end: Position in vertices {
            let side: Double = (end.x - start.x) * (point.y - start.y) - (end.y - start.y) * (point.x - start.x)
            if side == 0, Box(start, end).contains(point) { return true }
            if (start.y > point.y) != (end.y > point.y), (side > 0) == (end.y > start.y) { isInside.toggle() }
            start = end
        }
        return isInside
    }
}
