import NexaWire

/// The index that would let a query examine far fewer documents, by the equality, sort, range rule:
/// the fields that the filter compares for equality, then those of the sort, or else one that has a
/// range. A heuristic that knows no statistics; the planner still decides whether to use the index.
package struct IndexAdvice: Hashable, Sendable {
    /// Fields with 1 or -1.
    package let keys: [Key]
    /// The first keys are equalities, whose order and direction do not matter.
    private let equalityCount: Int

    package struct Key: Hashable, Sendable {
        package let path: String
        package let isDescending: Bool

        package init(_ path: String, isDescending: Bool = false) {
            self.path = path
            self.isDescending = isDescending
        }
    }

    private static let keyCountMax = 8
    private static let equalities: Set = ["$eq", "$in", "$all"]
    private static let bounds: Set = ["$gt", "$gte", "$lt", "$lte"]

    /// Nil: no condition or order that an index could serve. `sort` as in a request.
    package init?(filter: MessagePackValue?, sort: MessagePackValue?) {
        var (equal, bounded): ([Key], [Key]) = ([], [])
        Self.collect(filter, &equal, &bounded)
        let order = Self.keys(of: sort)
        var keys: [Key] = []
        for key in equal + (order.isEmpty ? Array(bounded.prefix(1)) : order) where !keys.contains(where: { $0.path == key.path })
        {
            keys.append(key)
        }
        // The key of a document orders the collection itself.
        guard let first = keys.first, first.path != "_id" else { return nil }
        self.keys = Array(keys.prefix(Self.keyCountMax))
        equalityCount = self.keys.count { key in equal.contains { $0.path == key.path } }
    }

    /// An index lookup costs about ten times as much as a document of a scan. `needed` is the
    /// number of documents that the query would read with an ideal index.
    package static func wouldHelp(examined: Int, needed: Int) -> Bool { examined >= 100 && needed <= examined / 10 }

    /// Whether an index with these keys is as good as the advised one.
    package func isServed(by index: [Key]) -> Bool {
        guard index.count >= keys.count,
            Set(index.prefix(equalityCount).map(\.path)) == Set(keys.prefix(equalityCount).map(\.path))
        else { return false }
        let ordered: [(Key, Key)] = Array(zip(keys, index).dropFirst(equalityCount))
        // An index can be read backward.
        return ordered.allSatisfy { $0.path == $1.path } && Set(ordered.map { $0.isDescending == $1.isDescending }).count <= 1
    }

    /// As CREATE_INDEX takes it.
    package var encoded: MessagePackValue { .map(keys.map { .init($0.path, $0.isDescending ? -1 : 1) }) }

    private static func collect(_ filter: MessagePackValue?, _ equal: inout [Key], _ bounded: inout [Key]) {
        for condition in filter?.mapValue ?? [] {
            guard let name = condition.key.stringValue else { continue }
            if name == "$and" {
                for part in condition.value.arrayValue ?? [] { collect(part, &equal, &bounded) }
            } else if !name.hasPrefix("$") {
                let operators = (condition.value.mapValue ?? []).compactMap(\.key.stringValue).filter { $0.hasPrefix("$") }
                if operators.isEmpty || !equalities.isDisjoint(with: operators) {
                    equal.append(Key(name))
                } else if !bounds.isDisjoint(with: operators) {
                    bounded.append(Key(name))
                }
            }
        }
    }

    /// `"a"`, `"-a"`, `{a: 1, b: -1}` or `[["a", 1]]`.
    private static func keys(of sort: MessagePackValue?) -> [Key] {
        func key(_ path: String?, _ direction: MessagePackValue?) -> Key? {
            path.map { Key($0, isDescending: direction?.intValue == -1 || direction?.stringValue == "desc") }
        }
        if let name = sort?.stringValue {
            return name.hasPrefix("-") ? [Key(String(name.dropFirst()), isDescending: true)] : [Key(name)]
        }
        if let entries = sort?.mapValue { return entries.compactMap { key($0.key.stringValue, $0.value) } }
        return (sort?.arrayValue ?? []).flatMap { element in
            element.arrayValue.map { pair in key(pair.first?.stringValue, pair.last).map { [$0] } ?? [] } ?? keys(of: element)
        }
    }

    /// The name that the index has unless it is given another.
    package var name: String { keys.map { $0.path + ($0.isDescending ? "_-1" : "_1") }.joined(separator: "_") }

    /// As the shell takes it: `{city: 1, 'address.zip': -1}`.
    package var text: String {
        let fields = keys.map { key in
            let isPlain = key.path.utf8.allSatisfy {
                (0x61...0x7A).contains($0 | 0x20) || (0x30...0x39).contains($0) || $0 == 0x5F
            }
            return (isPlain ? key.path : "'\(key.path)'") + (key.isDescending ? ": -1" : ": 1")
        }
        return "{" + fields.joined(separator: ", ") + "}"
    }
}
