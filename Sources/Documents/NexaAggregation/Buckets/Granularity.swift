import Glibc
import NexaDocumentModel

/// The preferred numbers to which `$bucketAuto` rounds boundaries: the Renard series (ISO 3), the
/// E series (IEC 60063), 1-2-5, and powers of two.
enum Granularity: String, CaseIterable {
    case r5 = "R5"
    case r10 = "R10"
    case r20 = "R20"
    case r40 = "R40"
    case r80 = "R80"
    case oneTwoFive = "1-2-5"
    case e6 = "E6"
    case e12 = "E12"
    case e24 = "E24"
    case e48 = "E48"
    case e96 = "E96"
    case e192 = "E192"
    case powersOfTwo = "POWERSOF2"

    private static let renard: [Int] = [
        100, 103, 106, 109, 112, 115, 118, 122, 125, 128, 132, 136, 140, 145, 150, 155, 160, 165, 170, 175,
        180, 185, 190, 195, 200, 206, 212, 218, 224, 230, 236, 243, 250, 258, 265, 272, 280, 290, 300, 307,
        315, 325, 335, 345, 355, 365, 375, 387, 400, 412, 425, 437, 450, 462, 475, 487, 500, 515, 530, 545,
        560, 580, 600, 615, 630, 650, 670, 690, 710, 730, 750, 775, 800, 825, 850, 875, 900, 925, 950, 975,
    ]
    private static let coarse: [Int] = [
        10, 11, 12, 13, 15, 16, 18, 20, 22, 24, 27, 30, 33, 36, 39, 43, 47, 51, 56, 62, 68, 75, 82, 91,
    ]
    /// Rounded powers of the 192nd root of ten. The standard has 920 for 919.
    private static let fine: [Int] = (0..<192).map { $0 == 185 ? 920 : Int((100 * pow(10, Double($0) / 192)).rounded()) }

    /// The numbers of one decade, with three digits.
    private var decade: [Int] {
        if self == .oneTwoFive { return [100, 200, 500] }
        let count = Int(rawValue.dropFirst())!
        let all: [Int] = rawValue.first == "R" ? Self.renard : count <= 24 ? Self.coarse.map { 10 * $0 } : Self.fine
        return stride(from: 0, to: all.count, by: all.count / count).map { all[$0] }
    }

    /// The nearest number of the series that is strictly above or below `value`, which is not
    /// negative. Zero and infinity stay.
    func neighbour(of value: Double, isAbove: Bool) -> UpdateNumber {
        guard value > 0, value.isFinite else { return .float(value) }
        if self == .powersOfTwo {
            let exponent: Int = value.exponent + (isAbove ? 1 : value.significand == 1 ? -1 : 0)
            return (0..<63).contains(exponent) ? .integer(1 << Int128(exponent)) : .float(pow(2, Double(exponent)))
        }
        let (exponent, decade): (Int, [Int]) = (Int(log10(value).rounded(.down)) - 2, decade)
        let near: [Double] = (exponent - 1...exponent + 1).flatMap { exponent -> [Double] in
            // Dividing by an exact power of ten gives the double that is nearest to the decimal number.
            // Those beyond 10^22 are not exact.
            guard abs(exponent) <= 22 else { return decade.map { Double("\($0)e\(exponent)")! } }
            let scale: Double = pow(10, Double(abs(exponent)))
            return decade.map { exponent < 0 ? Double($0) / scale : Double($0) * scale }
        }
        return .float(isAbove ? near.first { $0 > value } ?? value.nextUp : near.last { $0 < value } ?? value.nextDown)
    }
}
