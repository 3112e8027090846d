import CSupport
import NexaSystem
import NexaTable

/// What a reader at an LSN sees: one entry a key, deletes and range deletes applied, within bounds, in either order.
///
/// Going forward, the source stands on the entry that is shown. In reverse it has to pass a key to
/// know its newest version; the value is copied only if the source does not keep it for that long.
/// Confined to one thread. After a thrown error the iterator is invalid until the next seek.
package final class UserIterator {
    private let source: InternalIterator
    /// The current entry: the source's, or `copied`. It changes only with a seek.
    private(set) var entry: UnsafeMutablePointer<nexa_entry>
    /// In reverse; its key is `savedKey`. Allocated by the first such seek.
    private var copied: UnsafeMutablePointer<nexa_entry>?
    private var savedValue = ByteBuffer()
    var isReverse: Bool { entry == copied }
    private let lsnLimit: LSN
    private let tombstones: VisibleTombstones?
    private let lowerBound: [UInt8]?
    private let upperBound: [UInt8]?
    /// Copies of the bounds that are read without reference counting; the lower one only in
    /// reverse.
    private var lowerBytes = ByteBuffer()
    private var upperBytes = ByteBuffer()
    /// The iterator is at an entry.
    package private(set) var isValid = false
    /// Deleted keys that were passed over so far.
    package var deletedCount: Int { runs.deletedCount }
    /// The key whose further versions are passed over.
    private var savedKey = ByteBuffer()
    var runs = DeletedRuns()
    /// Where the current run of deleted keys begins: at this key, or next to it.
    private var runStart = ByteBuffer()

    /// Versions of one key passed one by one before a seek takes the rest at once.
    private static let stepsBeforeSeek = 16
    /// Hidden entries between two tries to skip a range tombstone as a whole.
    private static let stepsBetweenSkips = 64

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
        runs.close(at: savedKey.bytes)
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
        runs.shownCount &+= 1
        try source.next()
        if isPlainlyVisible { isValid = true } else { try showNext(from: nil) }
    }

    /// The common case of `showNext` after a step: the source stands on a put of another key, within the bounds.
    @inline(__always)
    private var isPlainlyVisible: Bool {
        guard source.isValid, source.kind == .put, source.lsn <= lsnLimit, tombstones == nil else { return false }
        guard !isAtSavedKey else { return false }
        let (key, upper) = (source.key, upperBytes.bytes)
        guard upper.count > 0 else { return upperBound == nil }
        let common: Int = nexa_common_prefix(key.bytePointer, key.count, upper.bytePointer, upper.count)
        return common < upper.count && (common == key.count || key[common] < upper[common])
    }

    /// From where the source stands to the first visible entry. `sought`: the key of a seek; nil: the
    /// source has moved on from `savedKey`, whose further entries do not count.
    private func showNext(from sought: UnsafeRawBufferPointer?) throws(StorageError) {
        var passing: Bool = sought == nil
        var run = DeletedRuns.Run()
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
            savedKey.set(key)
            passing = true
            steps = 0
            if let end = runs.pass(key, isReverse: false, &run) {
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
        if copied == nil {
            copied = .allocate(capacity: 1)
            lowerBound?.withUnsafeBytes { lowerBytes.set($0) }
        }
        (isValid, entry) = (false, copied!)
        savedKey.set(key)
        try source.seek(below: savedKey.bytes)
        try showPrevious()
    }

    /// To the previous visible key; the iterator must be valid. After an error it is invalid.
    package func prev() throws(StorageError) {
        precondition(isValid && isReverse, "prev() on an iterator that is not positioned in reverse")
        isValid = false
        runs.shownCount &+= 1
        try showPrevious()
    }

    /// The source stands on its last entry below `savedKey`.
    private func showPrevious() throws(StorageError) {
        var run = DeletedRuns.Run()
        var hidden = 0
        swap(&runStart, &savedKey)
        while source.isValid, isAtOrAboveLowerBound {
            guard try passKey(&run) else { continue }
            let key = savedKey.bytes
            let isHidden = tombstones?.hides(key, entry.pointee.lsn) ?? false
            if !isHidden, entry.pointee.kind == OpKind.put.rawValue {
                entry.pointee.key = key.bytePointer
                isValid = true
                break
            }
            if let start = runs.pass(key, isReverse: true, &run) {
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

    @inline(__always)
    private var isAtOrAboveLowerBound: Bool {
        let (key, lower) = (source.key, lowerBytes.bytes)
        guard lower.count > 0 else { return true }
        let common = nexa_common_prefix(key.bytePointer, key.count, lower.bytePointer, lower.count)
        return common == lower.count || (common < key.count && key[common] > lower[common])
    }

    /// Moves the source back over all versions of its key. Saves the key, and in `entry` the newest
    /// version that this reader sees. False: there is none.
    @inline(__always)
    private func passKey(_ run: inout DeletedRuns.Run) throws(StorageError) -> Bool {
        var (isFound, isBorrowed) = (false, false)
        savedKey.set(source.key)
        for _ in 0..<UserIterator.stepsBeforeSeek {
            if source.lsn <= lsnLimit {
                entry.pointee = source.entry.pointee
                (isFound, isBorrowed) = (true, source.keepsValueOnPrev)
                if !isBorrowed { copyValue() }
            } else if isBorrowed {
                copyValue()
                isBorrowed = false
            }
            try source.prev()
            guard source.isValid, isAtSavedKey else { return isFound }
            run.cost &+= 1
        }
        try source.seek(savedKey.bytes, lsnLimit)
        isFound = source.isValid && isAtSavedKey
        if isFound {
            entry.pointee = source.entry.pointee
            copyValue()
        }
        try source.seek(below: savedKey.bytes)
        return isFound
    }

    @inline(__always)
    private var isAtSavedKey: Bool {
        let (key, saved) = (source.key, savedKey.bytes)
        // Neighboring keys mostly differ in their last byte.
        return key.count == saved.count && key.last == saved.last && compareKeys(key, saved) == 0
    }

    private func copyValue() {
        savedValue.set(value)
        entry.pointee.value = savedValue.bytes.bytePointer
    }

    // MARK: Runs of deleted keys

    @inline(never)
    private func report(_ run: DeletedRuns.Run, includesStart: Bool) {
        guard runs.end(run, from: run.keyCount > 0 ? runStart.bytes : savedKey.bytes) else { return }
        let (start, last) = (Array(runStart.bytes), Array(savedKey.bytes))
        if isReverse {
            runs.report(from: isValid ? last + [0] : lowerBound ?? last, below: start)
        } else {
            runs.report(from: includesStart ? start : start + [0], below: isValid ? Array(source.key) : upperBound ?? last + [0])
        }
    }

    /// Moves the source past what the range tombstone at its key hides, as far as the source can do that. False: it did not move.
    private func skipRange() throws(StorageError) -> Bool {
        guard let fragment = tombstones?.current else { return false }
        return try fragment.end.withBytes { (end) throws(StorageError) in try source.skipHidden(to: end, by: fragment.lsn) }
    }
}
