// The bounds of all tables of a version in one piece of memory, so that a point look-up passes the tables that cannot hold its
// key without touching an object: no reference is counted until a table's bounds and filter both say that the key may be there.

import CSupport
import NexaSystem

/// Bounds and handles by level. Immutable after `init`; it borrows the handles, so it must not outlive the version that owns
/// both.
final class TableBounds: @unchecked Sendable {
    struct Slot {
        /// Both inclusive. A range tombstone's exclusive end counts as inside: never too narrow.
        fileprivate(set) var smallest: UnsafeRawBufferPointer
        fileprivate(set) var largest: UnsafeRawBufferPointer
        /// `nexa_key_prefix` of each, which spares most comparisons of keys.
        fileprivate let smallestPrefix: UInt64
        fileprivate let largestPrefix: UInt64
        let table: Unmanaged<TableHandle>

        /// The key lies inside the bounds, and the filter, once the table is open, does not exclude it.
        @inline(__always)
        func mayContain(_ key: UnsafeRawBufferPointer, hash: UInt64) -> Bool { includes(key) && filterAllows(hash) }

        @inline(__always)
        func includes(_ key: UnsafeRawBufferPointer) -> Bool { compareKeys(key, smallest) >= 0 && compareKeys(key, largest) <= 0 }

        /// The key, which has this `nexa_key_prefix`, is not below the smallest.
        @inline(__always)
        func begins(atOrBefore key: UnsafeRawBufferPointer, prefix: UInt64) -> Bool {
            prefix == smallestPrefix ? compareKeys(key, smallest) >= 0 : prefix > smallestPrefix
        }

        /// False: no key with this `nexa_key_prefix` lies inside the bounds.
        @inline(__always)
        func spans(_ prefix: UInt64) -> Bool { smallestPrefix <= prefix && prefix <= largestPrefix }

        @inline(__always)
        func filterAllows(_ hash: UInt64) -> Bool { table._withUnsafeGuaranteedRef { $0.filterAllows(hash) } }
    }

    private let slots: UnsafeMutableBufferPointer<Slot>
    private let keys: UnsafeMutableRawBufferPointer
    /// Where each level's slots begin; one more than there are levels.
    private let starts: UnsafeMutablePointer<Int>
    /// The levels below L0, from the first that has a table. Levels fill from the bottom up.
    let lowerLevels: Range<Int>

    init(_ levels: [[TableHandle]]) {
        lowerLevels = (levels.dropFirst().firstIndex(where: { !$0.isEmpty }) ?? levels.count)..<levels.count
        slots = .allocate(capacity: levels.reduce(0) { $0 + $1.count })
        keys = .allocate(
            byteCount: levels.joined().reduce(0) { $0 + $1.file.smallestKey.count + $1.file.largestKey.count }, alignment: 8)
        starts = .allocate(capacity: levels.count + 1)
        var slot = 0
        var end = 0
        for (level, tables) in levels.enumerated() {
            (starts + level).initialize(to: slot)
            for table in tables {
                let smallest = place(table.file.smallestKey, &end)
                let largest = place(table.file.largestKey, &end)
                slots.initializeElement(
                    at: slot,
                    to: Slot(
                        smallest: smallest, largest: largest,
                        smallestPrefix: nexa_key_prefix(smallest.bytePointer, smallest.count),
                        largestPrefix: nexa_key_prefix(largest.bytePointer, largest.count), table: .passUnretained(table))
                )
                slot += 1
            }
        }
        (starts + levels.count).initialize(to: slot)
    }

    deinit {
        slots.deallocate()
        keys.deallocate()
        starts.deallocate()
    }

    private func place(_ key: [UInt8], _ end: inout Int) -> UnsafeRawBufferPointer {
        let target = UnsafeMutableRawBufferPointer(rebasing: keys[end..<end + key.count])
        target.copyBytes(from: key)
        end += key.count
        return UnsafeRawBufferPointer(target)
    }

    /// The slots of a level, in its order.
    @inline(__always)
    func level(_ level: Int) -> UnsafeBufferPointer<Slot> {
        UnsafeBufferPointer(rebasing: slots[starts[level]..<starts[level + 1]])
    }

    /// Index of the first slot of a level (not L0) whose largest key is not below `key`.
    @inline(__always)
    static func firstIndex(in slots: UnsafeBufferPointer<Slot>, notBelow key: UnsafeRawBufferPointer) -> Int {
        slots.isEmpty ? 0 : firstIndex(in: slots, notBelow: key, prefix: nexa_key_prefix(key.bytePointer, key.count))
    }

    /// The same with the key's `nexa_key_prefix`, which a look-up computes once for all levels.
    @inline(__always)
    static func firstIndex(in slots: UnsafeBufferPointer<Slot>, notBelow key: UnsafeRawBufferPointer, prefix: UInt64) -> Int {
        var low = 0
        var high = slots.count
        while low < high {
            let middle = (low + high) / 2
            let other = slots[middle].largestPrefix
            let isAbove = prefix == other ? compareKeys(key, slots[middle].largest) > 0 : prefix > other
            if isAbove { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
