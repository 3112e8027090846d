import NexaDocumentModel
import NexaWire

/// Top-level fields of a row, and the paths that are read within them.
struct FieldSet {
    private static let pathCountMax = 32

    /// Nil: the whole row.
    private(set) var names: Set<PathText>?
    /// Each with the loosest source that its readers cannot tell from it; nil: there are too many.
    private var paths: [PathText: Lineage.Fidelity]? = [:]

    static var all: FieldSet { FieldSet(names: nil) }
    static var none: FieldSet { FieldSet(names: []) }

    private init(names: Set<PathText>?) { self.names = names }

    /// At least the fields that the expressions within `value` read.
    init(readBy value: Bytes) {
        names = []
        insertReferences(in: value)
    }

    func contains(_ name: PathText) -> Bool { names?.contains(name) ?? true }

    /// The names that are read within the object at `name`; nil: all.
    func names(within name: PathText) -> [PathText]? {
        guard names != nil, let paths, paths[name] == nil else { return nil }
        return Array(Set(paths.keys.filter { $0.topLevel == name }.map { $0.dropFirst(name.count + 1).topLevel }))
    }

    /// Whether the readers may notice what a node with this lineage writes into the field `name`.
    func observes(_ name: PathText, _ lineage: Lineage) -> Bool {
        guard names != nil, let paths else { return contains(name) }
        return paths.contains { path, tolerance in
            path.topLevel == name && lineage.source(of: path).map { $0.path != path || $0.fidelity > tolerance } ?? true
        }
    }

    mutating func insert(_ path: some Collection<UInt8>, tolerating tolerance: Lineage.Fidelity = .same) {
        let path = PathText(path)
        names?.insert(path.contains(.dot) ? path.topLevel : path)
        add(path, tolerance)
    }

    private mutating func add(_ path: PathText, _ tolerance: Lineage.Fidelity) {
        if let earlier = paths?.updateValue(tolerance, forKey: path), earlier < tolerance { paths?[path] = earlier }
        if paths?.count ?? 0 > Self.pathCountMax { paths = nil }
    }

    mutating func remove(_ name: PathText) {
        names?.remove(name)
        paths = paths?.filter { $0.key.topLevel != name }
    }

    mutating func formUnion(_ other: FieldSet) {
        if let others = other.names { names?.formUnion(others) } else { names = nil }
        if let others = other.paths {
            for (path, tolerance) in others { add(path, tolerance) }
        } else {
            paths = nil
        }
    }

    private mutating func insertReferences(in value: Bytes) {
        if let path = value.fieldReference { return insert(path, tolerating: .addsMissing) }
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
