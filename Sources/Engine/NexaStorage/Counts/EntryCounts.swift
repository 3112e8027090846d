/// The numbers of keys in the tables of one moment, by prefix. Changes with each flush; compactions leave them as they are.
struct EntryCounts: Sendable {
    /// False in a store that was written by a program that did not count: then `changes` has only what came since `countTables`
    /// began.
    private(set) var isComplete: Bool
    private var changes: [UInt32: CountChange] = [:]

    /// Nil: the keys were not counted.
    init(_ stored: [UInt32: Int]?) {
        isComplete = stored != nil
        changes = (stored ?? [:]).mapValues { CountChange(replaces: true, count: $0) }
    }

    /// Keys under a prefix. Complete counts only.
    func count(under prefix: UInt32) -> Int { changes[prefix]?.count ?? 0 }

    /// All that are not 0, as the manifest keeps them; nil: they are not known.
    var stored: [UInt32: Int]? { isComplete ? changes.mapValues(\.count).filter { $0.value != 0 } : nil }

    /// Takes the changes of a memtable in; the older of two comes first. Answers the new numbers of the prefixes that changed, 0
    /// for those that are empty; nil: they are not known.
    mutating func take(_ tally: EntryTally?) -> [UInt32: Int]? {
        var changed: [UInt32: Int] = [:]
        for (prefix, change) in tally?.changes ?? [] {
            let all = (changes[prefix] ?? CountChange(replaces: isComplete)).followed(by: change)
            changes[prefix] = isComplete && all.count == 0 ? nil : all
            changed[prefix] = all.count
        }
        return isComplete ? changed : nil
    }

    /// Complete counts: `found` is what the tables held when this value was empty.
    func completed(from found: [UInt32: Int]) -> EntryCounts {
        var all = EntryCounts(found)
        for (prefix, change) in changes {
            let sum = (all.changes[prefix] ?? CountChange(replaces: true)).followed(by: change)
            all.changes[prefix] = sum.count == 0 ? nil : sum
        }
        return all
    }
}
