import CSupport
import NexaSystem
import NexaTable

/// What a reader at an LSN sees: one entry a key, deletes and range deletes applied, within bounds, in either order.
///
/// Long runs of deleted keys are reported to `skipping`, and passed with one seek once they are known there.
///
/// Going forward, the source stands on the entry that is shown, and only keys are copied. In reverse
/// it has to pass a key to know its newest version, so the value is copied too, as in Pebble.
/// Confined to one thread. After a thrown error the iterator is invalid until the next seek.
package final class UserIterator {
    private let source: InternalIterator
    /// The current entry: the source's, or `copied`. It changes only with a seek.
    private(set) var entry: UnsafeMutablePointer<nexa_entry>
    /// In reverse: `savedKey` and `savedValue`. Allocated by the first such seek.
    private var copied: UnsafeMutablePointer<nexa_entry>?
    private var savedValue = ByteBuffer()
    var isReverse: Bool { entry == copied }
    private let lsnLimit: LSN
    private let tombstones: VisibleTombstones?
    private let lowerBound: [UInt8]?
    private let upperBound: [UInt8]?
    /// A copy of `upperBound` that is read without reference counting.
    private var upperBytes = ByteBuffer()
    /// The iterator is at an entry.
    package private(set) var isValid = false
    /// Deleted keys that were passed over so far.
    package private(set) var deletedCount = 0
    /// The key whose further versions are passed over.
    private var savedKey = ByteBuffer()
    var skipping: SkippedEntries?
    /// The source has all writes up to the iterator's LSN.
    var isSettled: Bool = false
    /// Where the current run of deleted keys begins: at this key, or next to it.
    private var runStart = ByteBuffer()
    private var shownCount: Int = 0
    /// Deletions and old versions that were read in vain, and about where they begin.
    private var skippedCount: Int = 0
    private var firstSkipped: [UInt8]?
    private var reportedRunCount: Int = 0

    /// What was skipped between two visible keys.
    private struct Run {
        /// In entries.
        var cost: Int = 0
        var keyCount: Int = 0
        /// The `keyCount` at which the empty ranges are asked next, and the distance to the time after that.
        var nextLookUp: Int = 2
        var lookUpDistance: Int = 1
    }

    /// Versions of one key passed one by one before a seek takes the rest at once.
    private static let stepsBeforeSeek = 16
    /// Hidden entries between two tries to skip a range tombstone as a whole.
    private static let stepsBetweenSkips = 64
    /// What a seek costs, in entries.
    private static let seekCost: Int = 4
    /// A run is reported from this cost on. After the first few of an iterator only long ones are:
    /// a scan must not push out the ranges that other readers need.
    private static let reportedCostMin: Int = 16
    private static let shortRunCountMax: Int = 8
    private static let longRunCost: Int = 1024

    /// - Parameters:
    ///   - source: the entries of everything that is read; usually a `MergingIterator`.
    ///   - tombstones: the range tombstones of the same memtables and tables.
    ///   - lsn: entries above it do not exist for this reader.
    ///   - lowerBound: inclusive.
    ///   - upperBound: exclusive.
    package init(
        source: InternalIterator, tombstones: [RangeTombstoneSet], at lsn: LSN, lowerBound: [UInt8]? = nil,
        upperBound: [UInt8]? = nil
    ) {
        self.source = source
        entry = source.entry
        self.lsnLimit = lsn
        self.tombstones = VisibleTombstones(tombstones, at: lsn, lowerBound: lowerBound, upperBound: upperBound)
        self.lowerBound = lowerBound
        self.upperBound = upperBound
        upperBound?.withUnsafeBytes { upperBytes.set($0) }
    }

    deinit {
        if let firstSkipped, skippedCount >= max(256, 4 * shownCount) {
            let ends: [[UInt8]] = [firstSkipped, Array(savedKey.bytes)].sorted(by: isBelow)
            ends[1].withUnsafeBytes { skipping?.note(skippedCount, from: ends[0], through: $0) }
        }
        copied?.deallocate()
    }

    /// Key of the entry; valid until the iterator moves.
    package var key: UnsafeRawBufferPointer { .init(start: entry.pointee.key, count: Int(entry.pointee.key_len)) }

    /// Value of the entry; valid until the iterator moves.
    package var value: UnsafeRawBufferPointer { .init(start: entry.pointee.value, count: Int(entry.pointee.value_len)) }

    /// LSN of the write that made the entry.
    package var lsn: LSN { entry.pointee.lsn }

    /// To the first visible key within the bounds.
    package func seekToFirst() throws(StorageError) {
        (isValid, entry) = (false, source.entry)
        if let lowerBound {
            try lowerBound.withBytes { (bytes) throws(StorageError) in
                try source.seek(bytes, .max)
                try showNext(from: bytes)
            }
        } else {
            try source.seekToFirst()
            try showNext(from: UnsafeRawBufferPointer(start: nil, count: 0))
        }
    }

    /// To the first visible key at or after `key`.
    package func seek(to key: UnsafeRawBufferPointer) throws(StorageError) {
        if let lowerBound, isBelow(key, lowerBound) { return try seekToFirst() }
        (isValid, entry) = (false, source.entry)
        try source.seek(key, .max)
        try showNext(from: key)
    }

    /// To the next visible key; the iterator must be valid. After an error it is invalid.
    package func next() throws(StorageError) {
        precondition(isValid, "next() on an iterator that stands nowhere")
        isValid = false
        savedKey.set(source.key)
        shownCount &+= 1
        try source.next()
        if isPlainlyVisible { isValid = true } else { try showNext(from: nil) }
    }

    /// The common case of `showNext` after a step: the source stands on a put of another key, within the bounds.
    @inline(__always)
    private var isPlainlyVisible: Bool {
        guard source.isValid, source.kind == .put, source.lsn <= lsnLimit, tombstones == nil else { return false }
        let (key, last, upper) = (source.key, savedKey.bytes, upperBytes.bytes)
        // Neighboring keys mostly differ in their last byte.
        guard key.count != last.count || key.last != last.last || compareKeys(key, last) != 0 else { return false }
        guard upper.count > 0 else { return upperBound == nil }
        let common: Int = nexa_common_prefix(key.bytePointer, key.count, upper.bytePointer, upper.count)
        return common < upper.count && (common == key.count || key[common] < upper[common])
    }

    /// From where the source stands to the first visible entry. `sought`: the key of a seek; nil: the
    /// source has moved on from `savedKey`, whose further entries do not count.
    private func showNext(from sought: UnsafeRawBufferPointer?) throws(StorageError) {
        var passing: Bool = sought == nil
        var run = Run()
        var steps = 0
        var hidden = 0
        while source.isValid {
            let key = source.key
            if let upperBound, !isBelow(key, upperBound) { break }
            if passing, compareKeys(key, savedKey.bytes) == 0 {
                steps += 1
                run.cost &+= 1
                if steps < UserIterator.stepsBeforeSeek { try source.next() } else { try source.seek(savedKey.bytes, 0) }
                continue
            }
            if source.lsn > lsnLimit {
                steps += 1
                if steps < UserIterator.stepsBeforeSeek {
                    try source.next()
                } else {
                    savedKey.set(key)
                    passing = false
                    try source.seek(savedKey.bytes, lsnLimit)
                    steps = 0
                }
                continue
            }
            let isHidden = tombstones?.hides(key, source.lsn) ?? false
            if !isHidden, source.kind == .put {
                isValid = true
                break
            }
            if run.keyCount == 0 { runStart.set(sought ?? savedKey.bytes) }
            run.keyCount &+= 1
            run.cost &+= 1
            savedKey.set(key)
            passing = true
            steps = 0
            deletedCount &+= 1
            if run.keyCount == run.nextLookUp, let end = emptyRangeEnd(from: key, &run) {
                if let upperBound, !isBelow(end, upperBound) { break }
                try end.withBytes { (end) throws(StorageError) in try source.seek(end, .max) }
                continue
            }
            if isHidden {
                hidden += 1
                if hidden % UserIterator.stepsBetweenSkips == 1, try skipRange() {
                    hidden = 0
                    continue
                }
            }
            try source.next()
        }
        if run.cost > 0 { report(run, includesStart: sought != nil) }
    }

    // MARK: Reverse

    /// To the last visible key below `key`. Only `prev` may follow.
    package func seek(below key: UnsafeRawBufferPointer) throws(StorageError) {
        if upperBound != nil, compareKeys(key, upperBytes.bytes) > 0 { return try seek(below: upperBytes.bytes) }
        if copied == nil { copied = .allocate(capacity: 1) }
        (isValid, entry) = (false, copied!)
        savedKey.set(key)
        try source.seek(below: savedKey.bytes)
        try showPrevious()
    }

    /// To the previous visible key; the iterator must be valid. After an error it is invalid.
    package func prev() throws(StorageError) {
        precondition(isValid && isReverse, "prev() on an iterator that is not positioned in reverse")
        isValid = false
        shownCount &+= 1
        try showPrevious()
    }

    /// The source stands on its last entry below `savedKey`.
    private func showPrevious() throws(StorageError) {
        var run = Run()
        var hidden = 0
        runStart.set(savedKey.bytes)
        while source.isValid {
            if let lowerBound, isBelow(source.key, lowerBound) { break }
            guard let newest = try passKey(&run) else { continue }
            let key = savedKey.bytes
            let isHidden = tombstones?.hides(key, newest.lsn) ?? false
            if !isHidden, newest.kind == .put {
                let value = savedValue.bytes
                entry.pointee = nexa_entry(
                    key: key.bytePointer, value: value.bytePointer, key_len: UInt32(key.count), value_len: UInt32(value.count),
                    lsn: newest.lsn, kind: OpKind.put.rawValue, valid: true)
                isValid = true
                break
            }
            run.keyCount &+= 1
            run.cost &+= 1
            deletedCount &+= 1
            if run.keyCount == run.nextLookUp, let start = emptyRangeEnd(from: key, &run) {
                if let lowerBound, !isBelow(lowerBound, start) { break }
                try start.withBytes { (start) throws(StorageError) in try source.seek(below: start) }
            } else if isHidden, let fragment = tombstones?.current, source.isValid, !isBelow(source.key, fragment.start) {
                hidden += 1
                guard hidden % UserIterator.stepsBetweenSkips == 1 else { continue }
                try fragment.start.withBytes { (start) throws(StorageError) in
                    if try source.skipHidden(below: start, by: fragment.lsn) { hidden = 0 }
                }
            }
        }
        if run.cost > 0 { report(run, includesStart: false) }
    }

    /// Moves the source back over all versions of its key, and saves the key and the newest version
    /// that this reader sees, if there is one.
    private func passKey(_ run: inout Run) throws(StorageError) -> (kind: OpKind, lsn: LSN)? {
        var newest: (kind: OpKind, lsn: LSN)?
        savedKey.set(source.key)
        var isAtKey: Bool { source.isValid && compareKeys(source.key, savedKey.bytes) == 0 }
        func save() {
            guard source.lsn <= lsnLimit else { return }
            newest = (source.kind, source.lsn)
            savedValue.set(source.value)
        }
        for _ in 0..<UserIterator.stepsBeforeSeek {
            save()
            try source.prev()
            guard isAtKey else { return newest }
            run.cost &+= 1
        }
        try source.seek(savedKey.bytes, lsnLimit)
        if isAtKey { save() }
        try source.seek(below: savedKey.bytes)
        return newest
    }

    // MARK: Runs of deleted keys

    /// The far end of a known empty range at `key`. Asks less and less often while the answer is nil.
    private func emptyRangeEnd(from key: UnsafeRawBufferPointer, _ run: inout Run) -> [UInt8]? {
        let ranges: EmptyRanges? = skipping?.emptyRanges
        let end: [UInt8]? = isReverse ? ranges?.start(before: Array(key), at: lsnLimit) : ranges?.end(from: key, at: lsnLimit)
        run.lookUpDistance = end == nil ? min(run.lookUpDistance + 1, 64) : 1
        run.nextLookUp += run.lookUpDistance
        if end != nil { run.cost += Self.seekCost }
        return end
    }

    @inline(never)
    private func report(_ run: Run, includesStart: Bool) {
        skippedCount += run.cost
        if skippedCount >= 64, firstSkipped == nil { firstSkipped = Array(run.keyCount > 0 ? runStart.bytes : savedKey.bytes) }
        guard run.cost >= (reportedRunCount < Self.shortRunCountMax ? Self.reportedCostMin : Self.longRunCost),
            run.keyCount > 0, isSettled, let skipping
        else { return }
        reportedRunCount += 1
        guard !isReverse else {
            let lower: [UInt8] = isValid ? Array(savedKey.bytes) + [0] : lowerBound ?? Array(savedKey.bytes)
            return skipping.emptyRanges.note(from: lower, below: Array(runStart.bytes), at: lsnLimit)
        }
        let lower: [UInt8] = Array(runStart.bytes) + (includesStart ? [] : [0])
        let upper: [UInt8] = isValid ? Array(source.key) : upperBound ?? Array(savedKey.bytes) + [0]
        skipping.emptyRanges.note(from: lower, below: upper, at: lsnLimit)
    }

    /// Moves the source past what the range tombstone at its key hides, as far as the source can do that. False: it did not move.
    private func skipRange() throws(StorageError) -> Bool {
        guard let fragment = tombstones?.current else { return false }
        return try fragment.end.withBytes { (end) throws(StorageError) in try source.skipHidden(to: end, by: fragment.lsn) }
    }
}
