// What readers tell the engine of the deletions and old versions that they skip.

import NexaSystem
import NexaTable
import Synchronization

/// Shared by all iterators of one engine.
final class SkippedEntries: Sendable {
    /// The reads of one collection or index that skipped far more than they returned.
    struct Account: Sendable {
        /// Both inclusive.
        var smallestKey: [UInt8]
        var largestKey: [UInt8]
        /// Entries that all of them skipped, and the last of them.
        var count: Int
        var lastCount: Int
    }

    private static let accountCountMax: Int = 64
    /// Keys are shortened to this.
    private static let keyByteCountMax: Int = 64

    let emptyRanges: EmptyRanges
    private let accounts: Mutex<[UInt32: Account]> = Mutex([:])

    init(_ pipeline: CommitPipeline, _ snapshots: SnapshotList) { emptyRanges = EmptyRanges(pipeline, snapshots) }

    /// One read skipped `count` entries between these keys. The smallest account makes room.
    func note(_ count: Int, from first: [UInt8], through last: UnsafeRawBufferPointer) {
        let smallest: [UInt8] = Array(first.prefix(Self.keyByteCountMax))
        var largest: [UInt8] = Array(last.prefix(Self.keyByteCountMax))
        if last.count > largest.count { largest.append(.max) }
        guard !isBelow(largest, smallest) else { return }
        accounts.withLock { accounts in
            let prefix: UInt32 = keyPrefix(smallest)
            var account: Account = accounts[prefix] ?? Account(smallestKey: smallest, largestKey: largest, count: 0, lastCount: 0)
            if isBelow(smallest, account.smallestKey) { account.smallestKey = smallest }
            if isBelow(account.largestKey, largest) { account.largestKey = largest }
            account.count += count
            account.lastCount = count
            if accounts[prefix] == nil, accounts.count == Self.accountCountMax {
                accounts[accounts.min { $0.value.count < $1.value.count }!.key] = nil
            }
            accounts[prefix] = account
        }
    }

    /// The largest first.
    var all: [Account] { accounts.withLock { $0.sorted { ($0.value.count, $0.key) > ($1.value.count, $1.key) }.map(\.value) } }

    func close(_ account: Account) { accounts.withLock { $0[keyPrefix(account.smallestKey)] = nil } }
}
