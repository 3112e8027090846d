import CSupport
import NexaWire

/// Which elements of an array `$pull` and `$pullAll` remove.
enum ElementCondition {
    /// Those that equal one of the values.
    case equal(ValueSet)
    /// Those that are maps and match a filter.
    case fields(CompiledFilter)
    /// Those whose value meets operators: `{"$gte": 5}`.
    case value(CompiledFilter)

    /// An estimate of the memory of a compiled filter.
    static func byteCount(ofFilter filter: UnsafeRawBufferPointer) -> Int { 1024 + 8 * filter.count }

    /// The memory that the condition for `operand` needs.
    static func byteCount(of operand: UnsafeRawBufferPointer, _ operation: UpdateOperator) -> Int {
        var reader = MessagePackReader(operand)
        if reader.nextKind == .map || FilterCompiler.isRegex(operand) { return byteCount(ofFilter: operand) }
        return ValueSet.byteCount(ofValues: operation == .pullAll ? (try? reader.readArrayHeader()) ?? 0 : 1)
    }

    init(
        _ operand: UnsafeRawBufferPointer, _ operation: UpdateOperator, _ path: UnsafeRawBufferPointer, _ collation: Collation,
        _ budget: WriteBudget
    )
        throws(DocumentError)
    {
        if operation == .pullAll {
            guard let values = ArrayAddition.elements(of: operand) else {
                throw operation.refusal(path, "the operand must be an array")
            }
            self = .equal(try ValueSet(values, collation, budget))
            return
        }
        var isCondition: Bool = FilterCompiler.isRegex(operand)
        if var walk = FieldWalk(operand) {
            isCondition = walk.next() && walk.name.isOperatorName
            if isCondition, walk.isNamed("$and") || walk.isNamed("$or") || walk.isNamed("$nor") { isCondition = false }
        } else if !isCondition {
            self = .equal(try ValueSet([operand], collation, budget))
            return
        }
        do throws(DocumentError) {
            if isCondition {
                self = .value(try CompiledFilter.compile(condition: operand, path: path, collation: collation))
            } else {
                self = .fields(try CompiledFilter.compile(operand, collation: collation))
            }
        } catch {
            throw operation.refusal(path, error.message)
        }
    }

    /// The number of instructions of its regular expressions.
    var patternSize: Int {
        switch self {
        case .equal: 0
        case .fields(let filter), .value(let filter): filter.patternSize
        }
    }

    /// The memory of a filter with regular expressions; 0 for other conditions.
    var patternByteCount: Int {
        switch self {
        case .equal: 0
        case .fields(let filter), .value(let filter): filter.patternSize > 0 ? filter.byteCount : 0
        }
    }

    /// The work of one match, for `WriteBudget.spend`.
    var unitCount: Int {
        switch self {
        case .equal: 2
        case .fields(let filter), .value(let filter): 1 + Int(filter.program.node_count)
        }
    }

    func matches(_ element: UnsafeRawBufferPointer) -> Bool {
        switch self {
        case .equal(let values): values.place(of: element) != nil
        case .fields(let filter): MessagePackReader(element).nextKind == .map && filter.matches(element)
        case .value(let filter): filter.matchesElement(element)
        }
    }
}

/// A filter of `$arrayFilters`, which the elements of `$[name]` match.
struct ElementFilter {
    let name: UnsafeRawBufferPointer
    let filter: CompiledFilter
    /// Whether a path of the update names it.
    var isUsed = false
}

/// Distinct values, sorted for binary search.
struct ValueSet {
    /// All values, in the order of the request.
    let values: [UnsafeRawBufferPointer]
    /// The first place of each distinct value, in the order of the values.
    private(set) var places: [Int32]
    private let collation: Collation

    /// The memory of a set while it is sorted, and of the marks of `$addToSet`.
    static func byteCount(ofValues count: Int) -> Int { 128 + 28 * count }

    init(_ list: [UnsafeRawBufferPointer], _ collation: Collation, _ budget: WriteBudget) throws(DocumentError) {
        (values, self.collation) = (list, collation)
        var places: [Int32] = Array(0..<Int32(list.count))
        try budget.sort(&places) { collation.compare(list[Int($0)], list[Int($1)]) < 0 }
        var count: Int = 0
        for index: Int in places.indices {
            try budget.spend()
            if count > 0, collation.equates(list[Int(places[count - 1])], list[Int(places[index])]) { continue }
            places[count] = places[index]
            count += 1
        }
        places.removeLast(places.count - count)
        self.places = places
    }

    /// The index of an equal value in `places`.
    func place(of value: UnsafeRawBufferPointer) -> Int? {
        var range = 0..<places.count
        while !range.isEmpty {
            let middle = range.lowerBound + range.count / 2
            let order = collation.compare(value, values[Int(places[middle])])
            if order == 0 { return middle }
            range = order < 0 ? range.lowerBound..<middle : middle + 1..<range.upperBound
        }
        return nil
    }
}
