/// A persistent hash map: a copy shares its nodes with the original, and a change copies only the
/// nodes on the path to its key. That costs O(log n), where a shared `Dictionary` is copied whole.
///
/// A branch selects its child by the next four bits of the hash. Branches are not merged again, so
/// the size follows the largest number of entries that the map has had.
struct HashTrie<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    private struct Entry {
        let hash: Int
        let key: Key
        let value: Value
    }

    /// A leaf while it has no children.
    private struct Node {
        var children: ContiguousArray<Node> = []
        var entries: ContiguousArray<Entry> = []

        func find(_ key: Key, _ hash: Int, shift: Int) -> Value? {
            if !children.isEmpty { return children[(hash >> shift) & 15].find(key, hash, shift: shift + 4) }
            for place in entries.indices where entries[place].hash == hash && entries[place].key == key {
                return entries[place].value
            }
            return nil
        }

        /// Returns the change in the number of entries.
        mutating func set(_ key: Key, _ hash: Int, to value: Value?, shift: Int) -> Int {
            if !children.isEmpty { return children[(hash >> shift) & 15].set(key, hash, to: value, shift: shift + 4) }
            let before: Int = entries.count
            entries.removeAll { $0.hash == hash && $0.key == key }
            if let value { entries.append(Entry(hash: hash, key: key, value: value)) }
            let change: Int = entries.count - before
            if entries.count > 16, shift < Int.bitWidth {
                children = ContiguousArray(repeating: Node(), count: 16)
                for entry in entries { children[(entry.hash >> shift) & 15].entries.append(entry) }
                entries = []
            }
            return change
        }

        func forEachEntry(_ body: (Entry) -> Void) {
            for entry in entries { body(entry) }
            for child in children { child.forEachEntry(body) }
        }
    }

    private var root = Node()
    private(set) var count: Int = 0

    subscript(key: Key) -> Value? {
        get { root.find(key, key.hashValue, shift: 0) }
        set {
            count += root.set(key, key.hashValue, to: newValue, shift: 0)
            if count == 0 { root = Node() }
        }
    }

    /// In no particular order.
    var keys: [Key] { collect { $0.key } }
    /// In no particular order.
    var values: [Value] { collect { $0.value } }

    private func collect<Element>(_ part: (Entry) -> Element) -> [Element] {
        var all: [Element] = []
        all.reserveCapacity(count)
        root.forEachEntry { all.append(part($0)) }
        return all
    }
}
