// Checks that an edit keeps the order of a `Version`, before the manifest records it. Only what the
// edit changes is checked, so the tables that a store was opened with cannot stop a node.

import NexaSystem
import NexaTable

extension Version {
    /// The invariant that `edit` would violate, or nil. Takes a binary search per table and level.
    func violation(by edit: VersionEdit) -> String? {
        let removed = Set(edit.removed.map(\.number))
        func remaining(inLevel level: Int, overlapping file: TableFile) -> TableFile? {
            tables(inLevel: level, lowerBound: file.smallestKey, upperBound: file.largestKey)
                .first { !removed.contains($0.file.number) && isBelow(file.smallestKey, $0.file.largestKey) }?.file
        }
        var previous: TableFile?
        for file in edit.added where file.level > 0 {
            let sibling = previous.flatMap { isBelow(file.smallestKey, $0.largestKey) ? $0 : nil }
            if let other = sibling ?? remaining(inLevel: file.level, overlapping: file) {
                return "the tables of a level are disjoint, but \(file.number) overlaps \(other.number) in L\(file.level)"
            }
            previous = file
        }
        guard let output = previous?.level else { return nil }
        for level in 0..<output {
            for table in levels[level] where removed.contains(table.file.number) {
                for passed in level + 1..<output {
                    guard let older = remaining(inLevel: passed, overlapping: table.file) else { continue }
                    return
                        "newer entries stay above older ones, but table \(table.file.number) passes \(older.number) in L\(passed)"
                }
            }
        }
        return nil
    }
}
