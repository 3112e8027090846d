import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTable

/// What the cursors of one scan share.
struct EntrySource {
    let reader: Reader
    let lsn: LSN
    let collection: Collection
    /// Holds the first entries of an interval, which are read without an iterator.
    let copies = ShortRange()
}

/// Reads the entries of an `IndexRun` in its order, a batch at a time.
///
/// The position is the unread part of the current interval; the iterator is only a cache of it. An
/// entry that violates a residual bound makes the cursor seek to the next one that could pass, as
/// in the multi-dimensional access method (Leslie et al., VLDB 1995).
struct EntryCursor {
    let run: IndexRun
    /// The entries that were read and lay outside the bounds.
    private(set) var rejectedCount = 0
    private(set) var seekCount = 0

    private var begunCount = 0
    /// The unread part of the current interval.
    private(set) var window: KeyInterval?
    /// A group of ties that did not end within a batch. It is read before `window`, in the opposite
    /// direction.
    private var ties: KeyInterval?
    private var iterator: EngineIterator?
    /// The iterator's place relative to the unread entries; nil: it has to seek.
    private var place: Place?
    /// The next read of `window` is tried without an iterator, as its first one is.
    private var mayCopy = false
    /// Seeking costs several steps. The cursor seeks once two rejected entries in a row allow the
    /// same seek, and then expects the next few to pay too.
    private var eagerSeekCount = 0
    private var lastMiss: UInt64 = 0
    /// Only the first entry of each group of a skip scan is returned.
    private let skipsGroups: Bool
    /// Their entries are returned, but stand for no group.
    private let exclusions: Exclusions?
    /// The beginning of the keys in the group of the last entry; empty: it is not skipped.
    private var group: [UInt8] = []
    /// Likewise for its ties, which are not skipped (`IndexPath.tiedFieldCount`); empty: none.
    private var tie: [UInt8] = []
    /// After a step that has not left its group, this many groups are left by a seek at once.
    private var groupSeekCount = 0

    private enum Place { case atFirstUnread, atLastRead }

    var isAtEnd: Bool { window == nil && ties == nil && begunCount == run.intervals.count }

    init(_ run: IndexRun, skipsGroups: Bool = false, _ exclusions: Exclusions? = nil) {
        (self.run, ties, self.skipsGroups, self.exclusions) = (run, run.ties, skipsGroups, exclusions)
    }

    /// Appends up to `countMax` entries in bounded time, so possibly none before the end.
    mutating func fill(_ batch: inout IndexBatch, countMax: Int, _ source: EntrySource) throws(StorageError) {
        let (end, rejectedEnd) = (batch.count + countMax, rejectedCount + IndexBatch.countMax)
        for _ in 0..<32 where batch.count < end && rejectedCount < rejectedEnd && !isAtEnd {
            let (start, isTie) = (batch.count, ties != nil)
            try read(countMax: end - start, source) { [isPrimary = run.index.index == nil] key, value in
                if isPrimary { batch.append(.init(document: key)) }
                return isPrimary || batch.append(key, value, in: source.collection)
            }
            guard !isTie, let fieldCount = run.path.order.tieFieldCount, batch.count > start else { continue }
            try deferTies(of: &batch, from: start, fieldCount)
            batch.reverseTies(from: start) { run.index.byteCount(of: fieldCount, in: $0) }
        }
    }

    /// Passes up to `countMax` entries and returns their number. The run must not reverse ties.
    mutating func pass(countMax: Int, _ source: EntrySource) throws(StorageError) -> Int {
        var count = 0
        try read(countMax: countMax, source) { _, _ in
            count += 1
            return true
        }
        return count
    }

    /// Skips the unread entries of `group`, which has the entry that was returned last.
    mutating func skip(_ group: KeyInterval) {
        if ties?.intersection(group) != nil { (ties, iterator) = (nil, nil) }
        guard window?.intersection(group) != nil else { return }
        window = window?.remainder(after: group, isBackward: run.path.order.isBackward)
        if ties == nil { place = nil }
    }

    mutating func park() { iterator = nil }

    /// The next batch is small and likely the last, so it is not worth a new iterator.
    mutating func expectShortRead() { if iterator == nil, run.index.index != nil { mayCopy = true } }

    // MARK: Reading

    /// Reads from one interval. `take` returns false for an entry that it cannot decode.
    @inline(__always)
    private mutating func read(
        countMax: Int, _ source: EntrySource, _ take: (UnsafeRawBufferPointer, UnsafeRawBufferPointer) -> Bool
    ) throws(StorageError) {
        let isBackward = run.path.order.isBackward
        if let interval = ties {
            ties = try iterate(interval, isBackward: !isBackward, countMax: countMax, source, take)
            if ties == nil { iterator = nil }
            return
        }
        if window == nil {
            guard begunCount < run.intervals.count else { return }
            window = run.intervals[isBackward ? run.intervals.count - 1 - begunCount : begunCount]
            (begunCount, iterator, mayCopy) = (begunCount + 1, nil, true)
        }
        if try !readWithoutIterator(countMax: countMax, source, take) {
            window = try iterate(window!, isBackward: isBackward, countMax: countMax, source, take)
        }
        mayCopy = false
    }

    /// Making an iterator would be most of the work for a short interval.
    @inline(__always)
    private mutating func readWithoutIterator(
        countMax: Int, _ source: EntrySource, _ take: (UnsafeRawBufferPointer, UnsafeRawBufferPointer) -> Bool
    ) throws(StorageError) -> Bool {
        guard mayCopy, run.isDense, !skipsGroups, let (lower, upper) = window.map({ ($0.lower, $0.upper) }) else { return false }
        let isWhole: Bool
        if run.isLookup {
            isWhole = try lower.span.withUnsafeBytes { key throws(StorageError) in
                try source.reader.get(key, hash: DocumentWorker.hash(key), at: source.lsn).map { take(key, $0.bytes) } ?? true
            }
            window = nil
        } else if run.index.index == nil, upper.last == 0, upper.dropLast().elementsEqual(lower) {
            // One id. The fetch tells whether it exists.
            isWhole = lower.withUnsafeBytes { take($0, .none) }
            window = nil
        } else {
            guard !run.path.order.isBackward, run.path.order.tieFieldCount == nil else { return false }
            let copies = source.copies
            let isRead = try lower.span.withUnsafeBytes { lower throws(StorageError) in
                try upper.span.withUnsafeBytes { upper throws(StorageError) in
                    try source.reader.copy(
                        from: lower, below: upper, countMax: min(countMax, IndexBatch.countMax) + 1, at: source.lsn, to: copies)
                }
            }
            guard isRead else { return false }
            isWhole = (0..<min(copies.count, countMax)).allSatisfy { take(copies.key($0), copies.value($0)) }
            let rest = copies.count > countMax ? copies.key(countMax) : copies.rest
            window = rest.map { KeyInterval(lower: Array($0), upper: upper) }
        }
        guard isWhole else { throw damage() }
        return true
    }

    /// Returns the unread part of `interval`.
    @inline(__always)
    private mutating func iterate(
        _ interval: KeyInterval, isBackward: Bool, countMax: Int, _ source: EntrySource,
        _ take: (UnsafeRawBufferPointer, UnsafeRawBufferPointer) -> Bool
    ) throws(StorageError) -> KeyInterval? {
        let entries = try positioned(in: interval, isBackward: isBackward, source)
        let (isDense, rejectedEnd) = (run.isDense, rejectedCount + IndexBatch.countMax)
        var count = 0
        // All entries but the last of a plain range need none of the tests below.
        while isDense, !skipsGroups, count + 1 < countMax, entries.isValid {
            guard take(entries.key, entries.value) else { throw damage() }
            count += 1
            if isBackward { try entries.prev() } else { try entries.next() }
        }
        while entries.isValid {
            if begins(entries, with: group), !begins(entries, with: tie) {
                (rejectedCount, groupSeekCount) = (rejectedCount + 1, 16)
                try leaveGroup(entries, isBackward: isBackward)
                continue
            }
            let verdict = isDense ? .accept : try judge(entries, isBackward: isBackward)
            switch verdict {
            case .accept:
                guard take(entries.key, entries.value) else { throw damage() }
                count += 1
                if skipsGroups { noteGroup(entries) }
            case .reject: break
            case .seek(let key):
                let passed = KeyInterval(lower: key, upper: key)
                guard let rest = interval.remainder(after: passed, isBackward: isBackward) else { return nil }
                place = nil
                if rejectedCount >= rejectedEnd { return rest }
                _ = try positioned(in: rest, isBackward: isBackward, source)
                continue
            }
            if count == countMax || rejectedCount >= rejectedEnd {
                // The step is left to the next call: it may have to pass many deletions.
                place = .atLastRead
                let key = Array(entries.key)
                return interval.remainder(after: KeyInterval(lower: key, upper: key + [0]), isBackward: isBackward)
            }
            if groupSeekCount > 0, !group.isEmpty, tie.isEmpty {
                groupSeekCount -= 1
                try leaveGroup(entries, isBackward: isBackward)
            } else if isBackward {
                try entries.prev()
            } else {
                try entries.next()
            }
        }
        return nil
    }

    private mutating func noteGroup(_ entries: EngineIterator) {
        if let exclusions, IndexEntry.documentKey(entries.key, entries.value).map(exclusions.contains) == true {
            if !begins(entries, with: group) { group.removeAll(keepingCapacity: true) }
            return
        }
        group.removeAll(keepingCapacity: true)
        guard let values = IndexEntry.values(entries.key, entries.value), run.skipsGroup(of: values) else { return }
        let byteCount = IndexEntry.prefixByteCount + run.index.byteCount(of: run.path.groupFieldCount, in: values)
        group.append(contentsOf: UnsafeRawBufferPointer(rebasing: entries.key[..<byteCount]))
        guard run.path.tiedFieldCount > 0 else { return }
        tie.removeAll(keepingCapacity: true)
        let tieByteCount = IndexEntry.prefixByteCount + run.index.byteCount(of: run.path.tiedFieldCount, in: values)
        tie.append(contentsOf: UnsafeRawBufferPointer(rebasing: entries.key[..<tieByteCount]))
    }

    /// False for an empty prefix.
    @inline(__always)
    private func begins(_ entries: EngineIterator, with prefix: [UInt8]) -> Bool {
        !prefix.isEmpty && prefix.withUnsafeBytes { areEqual(.init(rebasing: entries.key.prefix($0.count)), $0) }
    }

    /// Seeks past `group`, and forgets it.
    private mutating func leaveGroup(_ entries: EngineIterator, isBackward: Bool) throws(StorageError) {
        seekCount += 1
        if !isBackward { group.removeLast(group.count - group.withUnsafeMutableBytes { KeySpace.makeUpperBound($0) }) }
        try group.span.withUnsafeBytes { key throws(StorageError) in
            if isBackward { try entries.seek(below: key) } else { try entries.seek(to: key) }
        }
        group.removeAll(keepingCapacity: true)
    }

    /// The iterator, at the first entry of `interval` in this direction.
    private mutating func positioned(in interval: KeyInterval, isBackward: Bool, _ source: EntrySource) throws(StorageError)
        -> EngineIterator
    {
        if iterator == nil {
            iterator = source.reader.makeIterator(lowerBound: interval.lower, upperBound: interval.upper, at: source.lsn)
            place = nil
        }
        let entries = iterator!
        switch place {
        case .atFirstUnread: break
        case .atLastRead: if isBackward { try entries.prev() } else { try entries.next() }
        case nil:
            seekCount += 1
            let key = isBackward ? interval.upper : interval.lower
            try key.span.withUnsafeBytes { key throws(StorageError) in
                if isBackward { try entries.seek(below: key) } else { try entries.seek(to: key) }
            }
        }
        place = .atFirstUnread
        return entries
    }

    /// Moves the last ties of the batch to `ties` unless all of them were read.
    private mutating func deferTies(of batch: inout IndexBatch, from start: Int, _ fieldCount: Int) throws(StorageError) {
        guard let unread = window, let entries = iterator else { return }
        let isBackward = run.path.order.isBackward
        let group = run.group(batch.lastValues, fieldCount: fieldCount)
        if place == .atLastRead {
            if isBackward { try entries.prev() } else { try entries.next() }
            place = .atFirstUnread
        }
        // Without a place the iterator is still at a rejected entry, which may be a tie.
        guard entries.isValid, entries.key.starts(with: group.lower) else { return }
        batch.removeLast(from: start, beginningWith: group.lower.dropFirst(IndexEntry.prefixByteCount))
        ties = run.intervals[isBackward ? run.intervals.count - begunCount : begunCount - 1].intersection(group)
        (window, iterator) = (unread.remainder(after: group, isBackward: isBackward), nil)
    }

    // MARK: Residual bounds

    private enum Verdict {
        case accept, reject
        /// Rejected, as are all entries up to this key.
        case seek([UInt8])
    }

    private mutating func judge(_ entries: EngineIterator, isBackward: Bool) throws(StorageError) -> Verdict {
        guard let values = IndexEntry.values(entries.key, entries.value),
            let key = IndexEntry.documentKey(entries.key, entries.value)
        else { throw damage() }
        guard let (residual, offset, range) = run.firstMiss(in: values) else {
            if run.keyRange.contains(key) { return .accept }
            rejectedCount += 1
            return .reject
        }
        rejectedCount += 1
        let miss = nexa_xxh3(values.baseAddress, offset, UInt64(range))
        if miss == lastMiss { eagerSeekCount = 16 }
        lastMiss = miss
        guard eagerSeekCount > 0 else { return .reject }
        eagerSeekCount -= 1
        let (prefix, ranges) = (Array(values[..<offset]), run.residual[residual].ranges)
        let cut: ValueCut =
            if isBackward {
                range > 0 ? ranges[range - 1].behind(prefix).upper : ValueCut(before: prefix)
            } else {
                range < ranges.count ? ranges[range].behind(prefix).lower : ValueCut(behind: prefix)
            }
        return .seek(cut.key(in: run.index.index!))
    }

    private func damage() -> StorageError {
        .corruption(
            Corruption(
                file: "index '\(run.index.name)'", offset: 0, reason: "an entry is damaged", remedy: "run `nexadb check`"))
    }
}
