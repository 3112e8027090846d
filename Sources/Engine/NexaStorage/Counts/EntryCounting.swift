import NexaSystem

/// How the engine counts keys: for each prefix of four bytes it knows their number without reading them.
///
/// It counts the operations of batches, and does not read what is stored. A put adds a key, unless its value begins with a byte
/// that has one of `replacingBits`; a delete takes one away; a range delete of a whole prefix takes all. So writers have to mark
/// values that replace a stored one, and may delete only keys that exist. Prefix 0 is not counted, and neither are shorter keys,
/// nor those that `isCounted` refuses: each put of these says that it replaces.
package struct EntryCounting: Sendable {
    static let prefixByteCount = 4

    package var replacingBits: UInt8
    /// Called for each key of the tables when these are counted, if the key is long enough.
    let isCounted: @Sendable (_ key: UnsafeRawBufferPointer) -> Bool

    package init(replacingBits: UInt8, isCounted: @escaping @Sendable (_ key: UnsafeRawBufferPointer) -> Bool = { _ in true }) {
        self.replacingBits = replacingBits
        self.isCounted = isCounted
    }

    @inline(__always)
    static func prefix(of key: UnsafeRawBufferPointer) -> UInt32? {
        key.count < prefixByteCount ? nil : UInt32(bigEndian: key.loadUnaligned(as: UInt32.self))
    }
}

/// What some writes do to the number of keys under a prefix.
struct CountChange: Equatable, Sendable {
    /// Everything that was there before them is gone.
    var replaces = false
    /// Keys that they added, less those that they deleted.
    var count = 0

    /// This change, and then `next`.
    func followed(by next: CountChange) -> CountChange {
        next.replaces ? next : CountChange(replaces: replaces, count: count + next.count)
    }
}

/// Counts the operations of one batch on their way into a memtable. Runs of operations on one prefix are summed up before they
/// are noted, so that no reader counts half of a batch that fills one collection.
struct BatchCounter {
    private var prefix: UInt32 = 0
    private var change = CountChange()
    private var isOneChange = true
    /// The sums of earlier runs. Documents alternate with their index entries.
    private var earlier: InlineArray<8, (prefix: UInt32, change: CountChange)> = .init(repeating: (0, CountChange()))

    /// The tally is passed with each call, because a property would count a reference for each batch.
    @inline(__always)
    mutating func take(_ operation: BatchOperation, _ tally: EntryTally) {
        guard let prefix = EntryCounting.prefix(of: operation.key), prefix != 0 else { return }
        if prefix != self.prefix {
            if self.prefix != 0 {
                endRun(tally)
                isOneChange = false
            }
            self.prefix = prefix
            change = CountChange()
        }
        switch operation.kind {
        case .put: if operation.value.isEmpty || operation.value[0] & tally.counting.replacingBits == 0 { change.count += 1 }
        case .delete: if tally.counting.isCounted(operation.key) { change.count -= 1 }
        case .rangeDelete: if Self.isWhole(operation) { change = CountChange(replaces: true) }
        }
    }

    private mutating func endRun(_ tally: EntryTally) {
        for index: Int in earlier.indices where earlier[index].prefix == prefix || earlier[index].prefix == 0 {
            earlier[index] = (prefix, earlier[index].change.followed(by: change))
            return
        }
        tally.note(change, under: prefix)
    }

    /// After the last operation of the batch with this LSN.
    func finish(_ lsn: LSN, _ tally: EntryTally) {
        if !isOneChange {
            for index: Int in earlier.indices where earlier[index].prefix != 0 {
                tally.note(earlier[index].change, under: earlier[index].prefix)
            }
        }
        if change != CountChange() { tally.note(change, under: prefix) }
        tally.recent.note(isOneChange && !change.replaces ? (prefix, change.count) : nil, at: lsn)
    }

    /// A range delete from a prefix to the next one.
    private static func isWhole(_ operation: BatchOperation) -> Bool {
        operation.key.count == EntryCounting.prefixByteCount && operation.value.count == EntryCounting.prefixByteCount
            && EntryCounting.prefix(of: operation.value) == EntryCounting.prefix(of: operation.key).map { $0 &+ 1 }
    }
}
