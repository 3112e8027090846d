import Glibc

/// Longitude and latitude in degrees, or the coordinates of a point in the plane.
package struct Position: Hashable, Sendable {
    /// In metres. The equatorial radius, rounded as MongoDB rounds it.
    package static let earthRadius: Double = 6_378_100

    package let x: Double
    package let y: Double

    package init(x: Double, y: Double) { (self.x, self.y) = (x, y) }

    /// False for NaN too.
    package var isOnEarth: Bool { abs(x) <= 180 && abs(y) <= 90 }
}

/// A vector in space. One of length 1 is a point on the sphere.
struct Vector: Sendable {
    let x: Double
    let y: Double
    let z: Double

    init(_ x: Double, _ y: Double, _ z: Double) { (self.x, self.y, self.z) = (x, y, z) }

    init(_ position: Position) {
        let (longitude, latitude): (Double, Double) = (position.x.radians, position.y.radians)
        let radius: Double = cos(latitude)
        self.init(cos(longitude) * radius, sin(longitude) * radius, sin(latitude))
    }

    static func + (left: Vector, right: Vector) -> Vector { Vector(left.x + right.x, left.y + right.y, left.z + right.z) }
    static func - (left: Vector, right: Vector) -> Vector { Vector(left.x - right.x, left.y - right.y, left.z - right.z) }
    static func * (left: Vector, factor: Double) -> Vector { Vector(left.x * factor, left.y * factor, left.z * factor) }

    func dot(_ other: Vector) -> Double { x * other.x + y * other.y + z * other.z }

    func cross(_ other: Vector) -> Vector {
        Vector(y * other.z - z * other.y, z * other.x - x * other.z, x * other.y - y * other.x)
    }

    var length: Double { dot(self).squareRoot() }
    var normalized: Vector { self * (1 / length) }

    /// The unit normal of the great circle through two points. This form of the cross product keeps
    /// its precision for points that are close.
    func normal(with other: Vector) -> Vector { (self + other).cross(other - self).normalized }

    /// The great-circle distance in radians. Unlike the arc cosine, it is precise at every angle.
    func angle(to other: Vector) -> Double { atan2(cross(other).length, dot(other)) }
}

extension Double {
    var radians: Double { self * (.pi / 180) }
}
