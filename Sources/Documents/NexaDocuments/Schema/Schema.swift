import CSupport
import NexaDocumentModel
import NexaWire

/// A compiled JSON Schema (draft 4 with `bsonType`, as in MongoDB), evaluated on MessagePack bytes.
///
/// A schema or subschema is a range of `rules`, which all must hold. Rules refer to other things by
/// index, so evaluation neither allocates nor counts references; the one exception is `uniqueItems`
/// on a long array. Each rule that is evaluated is charged to the write's budget.
///
/// `@unchecked Sendable`: the memory is written in `init` and never again.
final class Schema: @unchecked Sendable {
    /// A range of `rules`.
    typealias Node = Range<Int>
    /// A range of `pool`.
    typealias Slice = Range<Int>

    /// A rule about one type holds for the values of all other types.
    enum Rule {
        case never
        case type(ValueTypes)
        /// A MessagePack array.
        case oneOfValues(Slice)
        /// Violated by a number that compares with the limit as `beyond`, which is -1 or 1.
        case limit(Slice, beyond: Int32, isExclusive: Bool)
        case multipleOf(SchemaNumber)
        case size(of: MessagePackKind, ClosedRange<Int>)
        case pattern(condition: Int)
        case required(Slice)
        /// The node applies to an object that has the field.
        case dependency(Slice, Node)
        /// Ranges of `properties` and of `patterns`, and the node for all other fields.
        case fields(named: Range<Int>, matched: Range<Int>, other: Node)
        /// A range of `nodes` for the first elements, and the node for the rest.
        case elements(first: Range<Int>, other: Node)
        case uniqueElements
        case all(Node)
        /// The number of matching nodes, in a range of `nodes`, must be within the bounds.
        case some(Range<Int>, ClosedRange<Int>)
    }

    struct Program {
        var rules: [Rule] = []
        /// For each rule: its keyword, and what it demands of a value.
        var explanations: [(keyword: String, demand: String)] = []
        var nodes: [Node] = []
        /// Those of one rule are sorted by the length of the name, then by its bytes.
        var properties: [(name: Slice, node: Node)] = []
        var patterns: [(condition: Int, node: Node)] = []
        var conditions: [CompiledFilter] = []
        var pool: [UInt8] = []
    }

    struct Violation {
        let rule: Int
        let value: UnsafeRawPointer
    }

    let explanations: [(keyword: String, demand: String)]
    private let root: Node
    private let rules: UnsafeBufferPointer<Rule>
    private let nodes: UnsafeBufferPointer<Node>
    private let properties: UnsafeBufferPointer<(name: Slice, node: Node)>
    private let patterns: UnsafeBufferPointer<(condition: Int, node: Node)>
    private let pool: UnsafeBufferPointer<UInt8>
    /// Patterns are conditions of the filter language. `filters` owns their memory.
    private let conditions: UnsafeBufferPointer<nexa_filter>
    private let filters: [CompiledFilter]
    private let patternSizes: [Int]

    init(_ program: Program, root: Node) {
        func copy<Element>(_ elements: [Element]) -> UnsafeBufferPointer<Element> {
            let memory: UnsafeMutableBufferPointer<Element> = .allocate(capacity: elements.count)
            _ = memory.initialize(from: elements)
            return UnsafeBufferPointer(memory)
        }
        (self.root, explanations, filters) = (root, program.explanations, program.conditions)
        (rules, nodes, pool) = (copy(program.rules), copy(program.nodes), copy(program.pool))
        (properties, patterns) = (copy(program.properties), copy(program.patterns))
        conditions = copy(program.conditions.map(\.program))
        patternSizes = program.conditions.map(\.patternSize)
    }

    deinit {
        rules.deallocate()
        nodes.deallocate()
        properties.deallocate()
        patterns.deallocate()
        pool.deallocate()
        conditions.deallocate()
    }

    /// `document` is a stored document, whose first fields are the server's.
    func firstViolation(in document: UnsafeRawBufferPointer, _ budget: WriteBudget) throws(DocumentError) -> Violation? {
        try check(root, document, isRoot: true, budget)
    }

    /// The field whose absence is the violation.
    func missingField(of violation: Violation) -> String? {
        if case .required(let name) = rules[violation.rule] { bytes(name).text } else { nil }
    }

    private func check(
        _ node: Node, _ value: UnsafeRawBufferPointer, isRoot: Bool = false, _ budget: WriteBudget
    ) throws(DocumentError) -> Violation? {
        let kind: MessagePackKind? = value.kind
        for index: Int in node {
            try budget.spend(1 + value.count >> 10)
            var inner: Violation?
            var holds: Bool = true
            switch rules[index] {
            case .never: holds = false
            case .type(let types): holds = types.includes(value)
            case .oneOfValues(let list): holds = try SchemaEquality.contains(bytes(list), value, budget)
            case .limit(let limit, let beyond, let isExclusive):
                guard isNumber(value, kind) else { continue }
                let order: Int32 = compareValues(value, bytes(limit)).signum()
                holds = order != beyond && !(order == 0 && isExclusive) && !SchemaNumber.isNaN(value)
            case .multipleOf(let divisor): holds = !isNumber(value, kind) || SchemaNumber(value)?.isMultiple(of: divisor) == true
            case .size(let sized, let bounds): holds = kind != sized || bounds.contains(Self.size(value, isRoot: isRoot))
            case .pattern(let condition): if kind == .string { holds = try matches(pattern: condition, value, budget) }
            case .required(let name): holds = kind != .map || has(name, value)
            case .dependency(let name, let node):
                if kind == .map, has(name, value) { inner = try check(node, value, isRoot: isRoot, budget) }
            case .fields(let named, let matched, let other):
                inner = try checkFields(value, named, matched, other, isRoot: isRoot, budget)
            case .elements(let first, let other): inner = try checkElements(value, first, other, budget)
            case .uniqueElements: if kind == .array { holds = try SchemaEquality.areDistinct(value, budget) }
            case .all(let node): inner = try check(node, value, isRoot: isRoot, budget)
            case .some(let choices, let bounds):
                var count: Int = 0
                for choice: Int in choices where try check(nodes[choice], value, isRoot: isRoot, budget) == nil {
                    count += 1
                    if count > bounds.upperBound || bounds.upperBound == .max { break }
                }
                holds = bounds.contains(count)
            }
            if let inner { return inner }
            if !holds { return Violation(rule: index, value: value.baseAddress!) }
        }
        return nil
    }

    /// A field that the server adds to a document is checked only if `properties` names it. `_id`
    /// is also subject to `patternProperties`.
    private func checkFields(
        _ map: UnsafeRawBufferPointer, _ named: Range<Int>, _ matched: Range<Int>, _ other: Node, isRoot: Bool,
        _ budget: WriteBudget
    ) throws(DocumentError) -> Violation? {
        guard var walk = FieldWalk(map) else { return nil }
        var place: Int = 0
        while walk.next() {
            defer { place += 1 }
            try budget.spend(1 + matched.count)
            var isCovered: Bool = isRoot && place < 3
            if let node = property(walk.name, among: named) {
                if let violation = try check(node, walk.value, budget) { return violation }
                isCovered = true
            }
            if isRoot, place == 1 || place == 2 { continue }
            let name = UnsafeRawBufferPointer(rebasing: walk.entry.dropLast(walk.value.count))
            for index: Int in matched where try matches(pattern: patterns[index].condition, name, budget) {
                if let violation = try check(patterns[index].node, walk.value, budget) { return violation }
                isCovered = true
            }
            if isCovered || other.isEmpty { continue }
            if let violation = try check(other, walk.value, budget) { return violation }
        }
        return nil
    }

    private func checkElements(
        _ array: UnsafeRawBufferPointer, _ first: Range<Int>, _ other: Node, _ budget: WriteBudget
    ) throws(DocumentError) -> Violation? {
        var reader = MessagePackReader(array)
        guard reader.nextKind == .array, let count = try? reader.readArrayHeader() else { return nil }
        for place: Int in 0..<(other.isEmpty ? min(count, first.count) : count) {
            guard let element = try? reader.readRawValue() else { break }
            let node: Node = place < first.count ? nodes[first.lowerBound + place] : other
            if let violation = try check(node, element, budget) { return violation }
        }
        return nil
    }

    /// A binary search.
    private func property(_ name: UnsafeRawBufferPointer, among named: Range<Int>) -> Node? {
        var (low, high): (Int, Int) = (named.lowerBound, named.upperBound)
        while low < high {
            let middle: Int = (low + high) / 2
            let known: UnsafeRawBufferPointer = bytes(properties[middle].name)
            if areEqual(known, name) { return properties[middle].node }
            if known.count == name.count ? isBelow(known, name) : known.count < name.count {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return nil
    }

    /// Code points, elements or fields. The timestamps of a document do not count.
    private static func size(_ value: UnsafeRawBufferPointer, isRoot: Bool) -> Int {
        var reader = MessagePackReader(value)
        switch reader.nextKind {
        case .string: return value.textBytes?.count { $0 & 0xC0 != 0x80 } ?? 0
        case .array: return (try? reader.readArrayHeader()) ?? 0
        default: return ((try? reader.readMapHeader()) ?? 0) - (isRoot ? 2 : 0)
        }
    }

    private func isNumber(_ value: UnsafeRawBufferPointer, _ kind: MessagePackKind?) -> Bool {
        kind == .int || kind == .float || (kind == .ext && ValueTypes.number.includes(value))
    }

    private func has(_ name: Slice, _ map: UnsafeRawBufferPointer) -> Bool {
        nexa_mp_map_find(map.baseAddress, map.count, pool.baseAddress! + name.lowerBound, name.count).ptr != nil
    }

    private func matches(pattern: Int, _ text: UnsafeRawBufferPointer, _ budget: WriteBudget) throws(DocumentError) -> Bool {
        guard patternSizes[pattern] * text.count <= FilterLimits.patternWorkMax else {
            throw DocumentError(
                .tooLarge, "A text of \(text.count) bytes is too long for a pattern of the collection's validator")
        }
        try budget.spend(patternSize: patternSizes[pattern], byteCount: text.count)
        return matches(pattern, text)
    }

    private func matches(_ condition: Int, _ value: UnsafeRawBufferPointer) -> Bool {
        nexa_filter_matches_field(conditions.baseAddress! + condition, value.baseAddress, value.count)
    }

    private func bytes(_ slice: Slice) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: pool.baseAddress! + slice.lowerBound, count: slice.count)
    }
}
