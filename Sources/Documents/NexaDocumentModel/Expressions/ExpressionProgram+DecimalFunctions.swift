import CDecimal
import NexaWire

/// Powers, logarithms and trigonometry of decimals. Their domains are those for doubles, but are
/// checked on all 34 digits.
extension ExpressionProgram {
    private static let pi = Decimal128(text: "3.141592653589793238462643383279503", truncates: false)!

    func function(_ op: ExpressionOperator, of x: Decimal128) throws(DocumentError) -> ValueBytes {
        try work.note(Decimal128.functionCost)
        if x.isNaN { return try value(op == .ln || op == .log10 ? .float(.nan) : .decimal(x)) }
        try checkDomain(op, sign: x.sign(from: 0), beyondOne: x.magnitude.sign(from: 1), isInfinite: !x.isFinite)
        let function: nexa_decimal_function
        switch op {
        case .exp: function = NEXA_DECIMAL_EXP
        case .ln: function = NEXA_DECIMAL_LOG
        case .log10: function = NEXA_DECIMAL_LOG10
        case .sin: function = NEXA_DECIMAL_SIN
        case .cos: function = NEXA_DECIMAL_COS
        case .tan: function = NEXA_DECIMAL_TAN
        case .asin: function = NEXA_DECIMAL_ASIN
        case .acos: function = NEXA_DECIMAL_ACOS
        case .atan: function = NEXA_DECIMAL_ATAN
        case .sinh: function = NEXA_DECIMAL_SINH
        case .cosh: function = NEXA_DECIMAL_COSH
        case .tanh: function = NEXA_DECIMAL_TANH
        case .asinh: function = NEXA_DECIMAL_ASINH
        case .acosh: function = NEXA_DECIMAL_ACOSH
        case .atanh: function = NEXA_DECIMAL_ATANH
        case .degreesToRadians: return try value(.decimal(x * (Self.pi / Decimal128(180))))
        default: return try value(.decimal(x * (Decimal128(180) / Self.pi)))
        }
        return try value(.decimal(x.applying(function)))
    }

    /// `$pow`, `$atan2` and `$log`; nil outside the domain.
    func function(_ op: ExpressionOperator, of x: Decimal128, _ y: Decimal128) throws(DocumentError) -> UpdateNumber? {
        try work.note(Decimal128.functionCost)
        switch op {
        case .pow: return x.isZero && y.isNegative && !y.isNaN ? nil : .decimal(Decimal128(nexa_decimal_pow(x.bits, y.bits)))
        case .atan2: return .decimal(Decimal128(nexa_decimal_atan2(x.bits, y.bits)))
        default:
            guard x.sign(from: 0) > 0, y.sign(from: 0) > 0, y.sign(from: 1) != 0 else { return nil }
            if y.sign(from: 2) == 0 { return .decimal(x.applying(NEXA_DECIMAL_LOG2)) }
            if y.sign(from: 10) == 0 { return .decimal(x.applying(NEXA_DECIMAL_LOG10)) }
            return .decimal(x.applying(NEXA_DECIMAL_LOG) / y.applying(NEXA_DECIMAL_LOG))
        }
    }
}

extension Decimal128 {
    /// A function takes a few microseconds, as does work on this many bytes.
    fileprivate static let functionCost: Int = 2048

    fileprivate func applying(_ function: nexa_decimal_function) -> Self { Self(nexa_decimal_apply(function, bits)) }

    /// The sign of the difference; 1 for NaN.
    fileprivate func sign(from other: Int128) -> Int {
        let difference: Decimal128 = self - Decimal128(other)
        return difference.isZero ? 0 : difference.isNegative && !difference.isNaN ? -1 : 1
    }
}
