// The tables of an open store in which a read, a compaction or the scrub has found damage. An entry stays until the store is
// closed; `Engine.damagedTables` leaves out the tables that the store no longer uses.

import Glibc
import NexaSystem
import Synchronization

/// What is known of the damage in one table.
package struct TableDamage: Equatable, Sendable {
    package let number: UInt64
    /// The first damage that was found.
    package let corruption: Corruption
    /// All unreadable keys lie between these two, both inclusive.
    package fileprivate(set) var smallestKey: [UInt8]
    package fileprivate(set) var largestKey: [UInt8]
}

/// Shared by all threads. Costs nothing until damage is found.
package final class DamagedTables: Sendable {
    private struct State {
        var tables: [UInt64: TableDamage] = [:]
        var observer: (@Sendable () -> Void)?
    }

    private let state = Mutex(State())

    package init() {}

    package var all: [TableDamage] { state.withLock { Array($0.tables.values) } }

    package func setObserver(_ observer: (@Sendable () -> Void)?) { state.withLock { $0.observer = observer } }

    /// Records `error` if it means that the table is damaged.
    package func note(_ error: StorageError, table number: UInt64, from smallestKey: [UInt8], through largestKey: [UInt8]) {
        guard let corruption = error.tableDamage else { return }
        let observer = state.withLock { state -> (@Sendable () -> Void)? in
            guard var known = state.tables[number] else {
                state.tables[number] = TableDamage(
                    number: number, corruption: corruption, smallestKey: smallestKey, largestKey: largestKey)
                return state.observer
            }
            if compareBytes(smallestKey, known.smallestKey) < 0 { known.smallestKey = smallestKey }
            if compareBytes(largestKey, known.largestKey) > 0 { known.largestKey = largestKey }
            state.tables[number] = known
            return nil
        }
        observer?()
    }
}

extension StorageError {
    /// Nil unless the file is at fault: wrong bytes, an unreadable sector, or no file. A shortage of descriptors or memory is
    /// no damage. File systems report failures of their own checksums as EIO or EBADMSG.
    var tableDamage: Corruption? {
        switch self {
        case .corruption(let corruption): corruption
        case .io(let operation, let path, let number) where [EIO, EBADMSG, ENOENT].contains(number):
            Corruption(file: path, offset: 0, reason: "\(operation) failed: \(describeErrno(number))", remedy: TableReader.remedy)
        default: nil
        }
    }
}

extension TableIndex {
    /// Bounds of the keys in a data block; `smallestKey` is that of the table.
    package func keyBounds(ofBlock ordinal: Int, smallestKey: [UInt8]) -> (lower: [UInt8], upper: [UInt8]) {
        (ordinal == 0 ? smallestKey : Array(separator(ordinal - 1).key), Array(separator(ordinal).key))
    }
}
