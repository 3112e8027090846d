import NexaWire

/// Arithmetic: integers stay integers, and a result beyond 64 bits is an error. Null and missing operands make the result null.
extension ExpressionProgram {
    /// `$add`, `$multiply`: any number of operands. One operand of `$add` may be a date, to which the numbers are added as
    /// milliseconds: the sum of those before it, then each of the others, rounded separately.
    func accumulate(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        var result = UpdateNumber.integer(node.op == .add ? 0 : 1)
        var date: Timestamp?
        // With any double among the factors, all are multiplied as doubles: -1 * 0 * 1.0 is -0.0.
        var product = 1.0
        for index in 0..<Int(node.operandCount) {
            let value = try operand(index, node, row)
            if value.isNullOrMissing { return single.null }
            if var number = UpdateNumber(value) {
                if node.op == .multiply { product *= number.asDouble }
                if date != nil { number = Self.wholeMilliseconds(number) }
                result = try checked(node.op == .add ? result.adding(number) : result.multiplied(by: number), node.op)
            } else if node.op == .add, let time = value.timestamp ?? value.serverTime {
                guard date == nil else { throw failure(.add, "takes one date at most") }
                date = time
                result = Self.wholeMilliseconds(result)
            } else {
                throw wrongType(node.op, "numbers", value)
            }
        }
        if node.op == .multiply, result.isFloat { result = .float(product) }
        guard let date else { return try self.value(result) }
        return try self.value(try shifted(date, by: result, .add))
    }

    func calculate(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let left = try operand(0, node, row)
        let right = try operand(1, node, row)
        if left.isNullOrMissing || right.isNullOrMissing { return single.null }
        guard let first = UpdateNumber(left), let second = UpdateNumber(right) else {
            return try subtractDates(node, left, right)
        }
        switch node.op {
        case .subtract: return try value(try checked(first.subtracting(second), .subtract))
        case .divide:
            if second.isZero { throw failure(.divide, "cannot divide by 0") }
            if first.isDecimal || second.isDecimal { return try value(.decimal(first.asDecimal / second.asDecimal)) }
            return try value(.float(first.asDouble / second.asDouble))
        case .mod:
            if second.isZero { throw failure(.mod, "cannot divide by 0") }
            return try value(first.remainder(by: second))
        default:
            let power: UpdateNumber? =
                first.isDecimal || second.isDecimal
                ? try function(.pow, of: first.asDecimal, second.asDecimal)
                : first.isZero && second.asDouble < 0 ? nil : try checked(first.power(second), .pow)
            guard let power else { throw failure(.pow, "cannot raise 0 to a negative power") }
            return try value(power)
        }
    }

    /// Two dates: the milliseconds between them. A date and a number: the date that many milliseconds earlier.
    private func subtractDates(_ node: Node, _ left: ValueBytes, _ right: ValueBytes) throws(DocumentError) -> ValueBytes {
        guard node.op == .subtract else { throw wrongType(node.op, "numbers", UpdateNumber(left) == nil ? left : right) }
        guard let date = left.timestamp ?? left.serverTime else { throw wrongType(.subtract, "numbers or dates", left) }
        if let number = UpdateNumber(right) {
            guard let milliseconds = UpdateNumber.integer(0).subtracting(number) else { throw overflow(.subtract) }
            return try value(try shifted(date, by: milliseconds, .subtract))
        }
        guard let other = right.timestamp ?? right.serverTime else { throw wrongType(.subtract, "numbers or dates", right) }
        return try value(try checked(UpdateNumber.integer(date.milliseconds - other.milliseconds).inRange, .subtract))
    }

    private func shifted(
        _ date: Timestamp, by milliseconds: UpdateNumber, _ op: ExpressionOperator
    ) throws(DocumentError) -> Timestamp {
        guard case .integer(let count) = Self.wholeMilliseconds(milliseconds),
            let moved = date.adding(milliseconds: count)
        else { throw failure(op, "overflows the date range") }
        return moved
    }

    /// The nearest integer, with halves away from zero. A number beyond 64 bits is returned as it is.
    private static func wholeMilliseconds(_ number: UpdateNumber) -> UpdateNumber {
        if case .decimal(let decimal) = number, let whole = decimal.quantized(exponent: 0, .toNearestOrEven).truncated {
            return UpdateNumber.integer(whole).inRange ?? number
        }
        guard case .float(let double) = number, let whole = Int64(exactly: double.rounded()) else { return number }
        return .integer(Int128(whole))
    }

    /// Operators on one number.
    func reshape(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let operand = try operand(0, node, row)
        if operand.isNullOrMissing { return single.null }
        guard let number = UpdateNumber(operand) else { throw wrongType(node.op, "a number", operand) }
        switch node.op {
        case .abs: return try value(try checked(number.magnitude(), .abs))
        case .floor: return try value(try checked(number.rounded(.down, place: 0), .floor))
        case .ceil: return try value(try checked(number.rounded(.up, place: 0), .ceil))
        case .sqrt:
            if case .decimal(let decimal) = number {
                guard !decimal.isNegative || decimal.isZero || decimal.isNaN else {
                    throw failure(.sqrt, "needs a number of 0 or more")
                }
                return try value(.decimal(decimal.squareRoot()))
            }
            guard number.asDouble >= 0 || number.asDouble.isNaN else { throw failure(.sqrt, "needs a number of 0 or more") }
            return try value(.float(number.asDouble.squareRoot()))
        default:
            var place = 0
            if hasOperand(1, node) {
                let value = try self.operand(1, node, row)
                if value.isNullOrMissing { return single.null }
                guard let wanted = value.wholeNumber, (-20...100).contains(wanted) else {
                    throw failure(node.op, "needs -20 to 100 decimal places")
                }
                place = Int(wanted)
            }
            let rule: FloatingPointRoundingRule = node.op == .round ? .toNearestOrEven : .towardZero
            return try value(try checked(number.rounded(rule, place: place), node.op))
        }
    }

    /// `$sum` and its kin as expressions: over all operands, or over the elements of the only one if it is an array.
    func summarize(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        var summary = Summary(op: node.op, collation: work.collation)
        if node.operandCount == 1 {
            let value = try operand(0, node, row)
            guard value.isArray else {
                summary.add(value)
                return try summary.result(self)
            }
            var elements = ElementWalk(value)
            while let element = elements.next() {
                try work.note()
                summary.add(element)
            }
        } else {
            for index in 0..<Int(node.operandCount) { summary.add(try operand(index, node, row)) }
        }
        return try summary.result(self)
    }

    private struct Summary {
        let op: ExpressionOperator
        let collation: Collation
        var total = AccumulatorState()
        var best = ValueBytes.none

        mutating func add(_ value: ValueBytes) {
            if op == .min || op == .max {
                if value.isNullOrMissing { return }
                let order = best.count == 0 ? 0 : collation.compareWithTimes(value, best)
                if best.count == 0 || (op == .min ? order < 0 : order > 0) { best = value }
            } else if let number = UpdateNumber(value) {
                if op == .stdDevPop || op == .stdDevSamp { total.addToDeviation(number.asDouble) } else { total.add(number) }
            }
        }

        func result(_ program: ExpressionProgram) throws(DocumentError) -> ValueBytes {
            switch op {
            case .sum: try program.value(try program.checked(total.sum, op))
            case .avg: total.count == 0 ? program.single.null : try program.value(total.average)
            case .stdDevPop, .stdDevSamp:
                if let deviation = total.deviation(isOfSample: op == .stdDevSamp) {
                    try program.value(.float(deviation))
                } else {
                    program.single.null
                }
            default: best.count == 0 ? program.single.null : best
            }
        }
    }

    func checked(_ number: UpdateNumber?, _ op: ExpressionOperator) throws(DocumentError) -> UpdateNumber {
        guard let number else { throw overflow(op) }
        return number
    }

    private func overflow(_ op: ExpressionOperator) -> DocumentError { Self.overflow(op, stage: stage) }

    static func overflow(_ op: ExpressionOperator, stage: Int) -> DocumentError {
        PipelineError.refuse(stage: stage, op.rawValue, "overflows a 64-bit integer: convert its operands with $toDouble")
    }
}

extension UnsafeRawBufferPointer {
    /// A number without decimals; nil for other values.
    package var wholeNumber: Int64? {
        var reader = MessagePackReader(self)
        if let number = try? reader.readInt64() { return number }
        guard let decimal = Decimal128(self), let whole = decimal.truncated, (decimal - Decimal128(whole)).isZero else {
            return nil
        }
        return Int64(exactly: whole)
    }
}
