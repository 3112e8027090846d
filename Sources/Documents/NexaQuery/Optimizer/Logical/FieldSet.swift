import NexaDocumentModel
import NexaWire

/// Top-level fields of a row.
struct FieldSet {
    /// Nil: the whole row.
    private(set) var names: Set<PathText>?

    static var all: FieldSet { FieldSet(names: nil) }
    static var none: FieldSet { FieldSet(names: []) }

    private init(names: Set<PathText>?) { self.names = names }

    /// At least the fields that the expressions within `value` read.
    init(readBy value: Bytes) {
        names = []
        insertReferences(in: value)
    }

    func contains(_ name: PathText) -> Bool { names?.contains(name) ?? true }

    mutating func insert(_ path: some Collection<UInt8>) { names?.insert(path.topLevel) }

    mutating func formUnion(_ other: FieldSet) {
        if let others = other.names { names?.formUnion(others) } else { names = nil }
    }

    private mutating func insertReferences(in value: Bytes) {
        if let path = value.fieldReference { return insert(path) }
        if value.isRowVariable { names = nil }
        value.forEachElement { insertReferences(in: $0) }
        value.forEachField { field in
            // These name fields without a `$`.
            if field.isNamed("$getField") { names = nil }
            if field.isNamed("sortBy"), let sort = try? SortSpec(field.value) { for key in sort.keys { insert(key.path.text) } }
            if !field.isNamed("$literal") { insertReferences(in: field.value) }
        }
    }
}
