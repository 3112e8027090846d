import CSupport
import NexaWire

/// What the filter of a request asks of the elements of one array: `$` in a path of an update or projection
/// stands for the first that meets it.
///
///     filter {"kind": 1, "items.sku": "a"}                      path "items.$.count"    elements that match {"sku": "a"}
///     filter {"items": {"$elemMatch": {"sku": "a", "n": 0}}}    path "items.$.count"    elements that match {"sku": "a", "n": 0}
///     filter {"marks": {"$gte": 5}}                             path "marks.$"          elements that meet {"$gte": 5}
///
/// Where the filter has several conditions on the array, one element has to meet them all. Conditions within `$or` and `$nor` do
/// not count: they may not be what made the document match.
package struct PositionalCondition {
    /// The elements that can meet a condition.
    private enum Kinds {
        case any, maps, mapsAndArrays

        func contains(_ element: UnsafeRawBufferPointer) -> Bool {
            let kind = MessagePackReader(element).nextKind
            return self == .any || kind == .map || (self == .mapsAndArrays && kind == .array)
        }
    }

    /// How many `$and` within each other are looked through.
    private static let depthMax = 16

    /// Each is evaluated on the element itself. A filter looks one level into an array, so unlike in
    /// `$pull` an element that is an array does not stand for its own elements.
    private var conditions: [(filter: CompiledFilter, kinds: Kinds)] = []
    private let collation: Collation

    /// Nil if the filter has no condition on elements of the array at `path`.
    package init?(_ filter: UnsafeRawBufferPointer, onElementsAt path: UnsafeRawBufferPointer, _ collation: Collation)
        throws(DocumentError)
    {
        self.collation = collation
        try collect(filter, path, depth: 0)
        if conditions.isEmpty { return nil }
    }

    /// The number of instructions of its regular expressions.
    var patternSize: Int { conditions.reduce(0) { $0 + $1.filter.patternSize } }

    /// The work of a search for each byte of the array, at worst.
    package var weight: Int { conditions.reduce(0) { $0 + Int($1.filter.program.node_count) + 4 * $1.filter.patternSize } }

    /// The memory of the compiled conditions.
    package var byteCount: Int { conditions.reduce(0) { $0 + $1.filter.byteCount } }

    /// The index of the first element that meets the conditions.
    func firstMatch(in array: UnsafeRawBufferPointer) -> Int? { firstElement(in: array)?.index }

    package func firstElement(in array: UnsafeRawBufferPointer) -> (index: Int, value: UnsafeRawBufferPointer)? {
        var reader = MessagePackReader(array)
        for index in 0..<((try? reader.readArrayHeader()) ?? 0) {
            guard let element = try? reader.readRawValue() else { return nil }
            if conditions.allSatisfy({ $0.kinds.contains(element) && $0.filter.matches(element) }) { return (index, element) }
        }
        return nil
    }

    private mutating func collect(
        _ filter: UnsafeRawBufferPointer, _ path: UnsafeRawBufferPointer, depth: Int
    ) throws(DocumentError) {
        guard depth < Self.depthMax, var walk = FieldWalk(filter) else { return }
        while walk.next() {
            if walk.isNamed("$and") {
                for part in ArrayAddition.elements(of: walk.value) ?? [] { try collect(part, path, depth: depth + 1) }
            } else if areEqual(walk.name, path) {
                try addCondition(walk.value, path)
            } else if walk.name.count > path.count + 1, walk.name.starts(with: path), walk.name[path.count] == UInt8(ascii: ".") {
                let rest = UnsafeRawBufferPointer(rebasing: walk.name[(path.count + 1)...])
                // A path with an index is a condition on one certain element, not on any.
                if rest[0] >= UInt8(ascii: "0"), rest[0] <= UInt8(ascii: "9") { continue }
                let fields = OutputBytes(capacity: 64)
                fields.writeMapHeader(1)
                fields.writeString(bytes: rest)
                fields.append(walk.value)
                conditions.append((try CompiledFilter.compile(fields.bytes, collation: collation), .maps))
            }
        }
    }

    /// The condition on the array itself: a value that an element equals, or operators.
    private mutating func addCondition(
        _ condition: UnsafeRawBufferPointer, _ path: UnsafeRawBufferPointer
    ) throws(DocumentError) {
        guard var walk = FieldWalk(condition), walk.next(), walk.name.isOperatorName else {
            conditions.append((try CompiledFilter.compile(condition: condition, path: path, collation: collation), .any))
            return
        }
        let ofElement = OutputBytes(capacity: 64)
        var count = 0
        repeat {
            if walk.isNamed("$elemMatch") {
                switch try ElementCondition(walk.value, .pull, path, collation, WriteBudget()) {
                case .fields(let filter): conditions.append((filter, .mapsAndArrays))
                case .value(let filter): conditions.append((filter, .any))
                case .equal: throw DocumentError(.badFilter, "Bad filter: '$elemMatch' of '\(path.text)' needs an object")
                }
            } else if walk.isNamed("$all") {
                for member in ArrayAddition.elements(of: walk.value) ?? [] { try addCondition(member, path) }
            } else if !walk.isNamed("$size") {
                ofElement.append(walk.entry)
                count += 1
            }
        } while walk.next()
        if count == 0 { return }
        let operators = OutputBytes(capacity: ofElement.byteCount + 5)
        operators.writeMapHeader(count)
        operators.append(ofElement.bytes)
        conditions.append((try CompiledFilter.compile(condition: operators.bytes, path: path, collation: collation), .any))
    }
}
