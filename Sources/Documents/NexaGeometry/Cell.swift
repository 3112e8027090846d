import Glibc

/// A node of the quadtree over longitude and latitude.
///
/// The leaves are numbered along the Z-order curve (Morton), so those below any cell are one range
/// of numbers. A leaf's number is stored in indexes. It takes only IEEE 754 arithmetic and no
/// trigonometry, so every machine computes the same.
package struct Cell: Sendable {
    /// A leaf is 2 cm wide at the equator.
    private static let leafLevel: UInt8 = 31
    /// In radians, 0.6 mm: more than the rounding errors of a position's cell and of a distance.
    static let margin: Double = 1e-10

    package static let world = Cell(level: 0, column: 0, row: 0)

    let level: UInt8
    private let column: UInt32
    private let row: UInt32

    private init(level: UInt8, column: UInt32, row: UInt32) { (self.level, self.column, self.row) = (level, column, row) }

    /// The leaf of a position on earth.
    package init(_ position: Position) {
        let count = Double(1 << Int(Self.leafLevel))
        self.init(
            level: Self.leafLevel, column: UInt32(min((position.x + 180) / 360 * count, count - 1)),
            row: UInt32(min((position.y + 90) / 180 * count, count - 1)))
    }

    package var isLeaf: Bool { level == Self.leafLevel }

    /// One of the four quarters, which ascend along the curve.
    package func child(_ number: UInt32) -> Cell {
        Cell(level: level + 1, column: column << 1 | number >> 1, row: row << 1 | number & 1)
    }

    /// The numbers of its leaves.
    package var leaves: Range<UInt64> {
        let shift: UInt8 = 2 * (Self.leafLevel - level)
        let number: UInt64 = Self.spread(column) << 1 | Self.spread(row)
        return (number << shift)..<((number + 1) << shift)
    }

    /// Moves bit i to bit 2i.
    private static func spread(_ bits: UInt32) -> UInt64 {
        var word = UInt64(bits)
        word = (word | word << 16) & 0x0000_FFFF_0000_FFFF
        word = (word | word << 8) & 0x00FF_00FF_00FF_00FF
        word = (word | word << 4) & 0x0F0F_0F0F_0F0F_0F0F
        word = (word | word << 2) & 0x3333_3333_3333_3333
        return (word | word << 1) & 0x5555_5555_5555_5555
    }

    var box: Box {
        let height: Double = 180 / Double(1 << Int(level))
        let low = Position(x: Double(column) * 2 * height - 180, y: Double(row) * height - 90)
        return Box(low, Position(x: low.x + 2 * height, y: low.y + height))
    }

    /// A circle around the cell, with its radius in radians. Below the root, the point farthest from
    /// the centre is a corner.
    var circle: (centre: Vector, radius: Double) {
        let box: Box = box
        let centre = Vector(Position(x: (box.low.x + box.high.x) / 2, y: (box.low.y + box.high.y) / 2))
        let corner: Position = abs(box.low.y) < abs(box.high.y) ? box.low : box.high
        return (centre, level == 0 ? .pi : centre.angle(to: Vector(corner)) + Self.margin)
    }

    /// A lower bound, in radians, of the distance from `position` to the points in the cell.
    package func distance(from position: Position) -> Double {
        let box: Box = box
        func gap(_ longitude: Double) -> Double { 180 - abs(180 - abs(position.x - longitude)) }
        guard position.x < box.low.x || position.x > box.high.x else {
            return max(0, max(box.low.y - position.y, position.y - box.high.y).radians - Self.margin)
        }
        // The nearest point is on the nearer meridian: the foot of the perpendicular, or else a corner.
        let width: Double = min(gap(box.low.x), gap(box.high.x))
        let point = Vector(Position(x: width, y: position.y))
        let foot: Double = atan2(point.z, point.x)
        let (low, high): (Double, Double) = (box.low.y.radians, box.high.y.radians)
        func turn(_ latitude: Double) -> Double { .pi - abs(.pi - abs(foot - latitude)) }
        let latitude: Double = (low...high).contains(foot) ? foot : turn(low) < turn(high) ? low : high
        return max(0, point.angle(to: Vector(cos(latitude), 0, sin(latitude))) - Self.margin)
    }

    /// An upper bound of the same distance.
    package func greatestDistance(from position: Position) -> Double {
        .pi - distance(from: Position(x: position.x > 0 ? position.x - 180 : position.x + 180, y: -position.y))
    }
}
