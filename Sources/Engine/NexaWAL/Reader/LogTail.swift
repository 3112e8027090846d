import NexaSystem

/// Reads the log behind its writer, from any LSN that is still there, record by record, across segments: the source of
/// replication. Confined to one thread; any number of tails can follow one log, and none of them holds the writer up.
///
/// It reads what is durable, or is being synced (`Engine.syncingLSN`): a caller that reads the latter has to wait for the sync
/// before the records count as durable. Old segments can be given up and reused under it at any time; every record is checked
/// against its segment's id, so a reused file reads as "gone", never as wrong data.
package final class LogTail {
    package enum Progress: Equatable, Sendable {
        /// Nothing durable is left to read.
        case caughtUp
        /// The byte limit was reached; there is more.
        case more
        /// The next record is not in the log any more; the log begins with `oldest`.
        case gone(oldest: LSN)
    }

    static let windowByteCount = 128 << 10

    let segments: LogSegments
    /// The record that is read next.
    package private(set) var nextLSN: LSN
    /// The chain of everything in front of `nextLSN`; nil until the first read has found its place.
    package private(set) var chain: UInt64?
    /// Records in front of the next one are passed by their headers alone, so that none is loaded
    /// for which the caller has not reserved memory.
    private var skipsPayloads = false
    private var current: (segment: LogSegments.Segment, scanner: LogScanner)?

    package init(segments: LogSegments, from lsn: LSN) {
        precondition(lsn > 0, "records are numbered from 1")
        self.segments = segments
        nextLSN = lsn
    }

    deinit { current?.scanner.file.closeOrLog() }

    /// Passes the records up to `durable` to `visit`, in order, until their stored bytes reach `byteCountMax`: at least one if
    /// there is one.
    package func read(
        upTo durable: LSN, byteCountMax: Int, _ visit: (LogRecord) throws(StorageError) -> Void
    ) throws(StorageError) -> Progress {
        var byteCount = 0
        refresh()
        while nextLSN <= durable {
            guard byteCount < byteCountMax else { return .more }
            switch try next() {
            case .gone(let oldest): return .gone(oldest: oldest)
            case .record(let record):
                try visit(record)
                byteCount += record.header.recordByteCount
                advance(over: record.header)
            }
        }
        return .caughtUp
    }

    /// The chain of everything in front of `nextLSN`, which must be durable; nil when the log does not hold that place any more.
    package func chainInFront() throws(StorageError) -> UInt64? {
        refresh()
        return try scannerAtNext() == nil ? nil : chain
    }

    /// The header of the next record, which must be durable; nil if the log no longer has it. The
    /// payload is not loaded.
    package func nextHeader() throws(StorageError) -> RecordHeader? {
        skipsPayloads = true
        refresh()
        while let scanner = try scannerAtNext(), let header = try scanner.peekHeader() {
            if header.type?.consumesLSN == true { return header }
            scanner.move(to: scanner.offset + UInt64(header.recordByteCount))
        }
        guard case .record(let record) = try next() else { return nil }
        return record.header
    }

    /// After `nextHeader`: passes that record to `visit`, and moves on if it returns true. Returns
    /// false if the log no longer has the record.
    package func visitNext(_ visit: (LogRecord) throws(StorageError) -> Bool) throws(StorageError) -> Bool {
        guard case .record(let record) = try next() else { return false }
        if try visit(record) { advance(over: record.header) }
        return true
    }

    /// Moves forward to `lsn`, at most the one after the durable end, reading only headers.
    package func skip(to lsn: LSN) throws(StorageError) {
        precondition(lsn >= nextLSN, "a tail moves forward")
        let from: LSN = exchange(&nextLSN, with: lsn)
        guard lsn > from, let (segment, scanner) = current else { return }
        skipsPayloads = true
        refresh()
        let isNear: Bool = (segments.mark(upTo: lsn - 1, inSegment: segment.id)?.lsn ?? 0) < from
        if isNear, segments.segment(holding: lsn)?.id == segment.id, try seek(scanner, from: from) { return }
        scanner.file.closeOrLog()
        current = nil
    }

    // MARK: - Steps

    enum Step {
        case record(LogRecord)
        case gone(oldest: LSN)
    }

    /// Bytes that were final at the last call stay in the window, and only what came since is read.
    func refresh() {
        guard let current else { return }
        let written = segments.writtenEnd
        let end = segments.segment(id: current.segment.id)?.end?.offset
        current.scanner.refresh(finalEnd: end ?? (written.segmentID == current.segment.id ? written.offset : nil))
    }

    /// The record `nextLSN`, which must be durable. Does not move.
    func next() throws(StorageError) -> Step {
        while true {
            guard let scanner = try scannerAtNext() else { return .gone(oldest: segments.oldestLSN(after: nextLSN)) }
            let (decoded, bytes) = try scanner.peek()
            guard case .record(let header) = decoded else {
                guard segments.segment(id: scanner.fileID) != nil else {
                    return .gone(oldest: segments.oldestLSN(after: nextLSN))
                }
                throw damage(scanner, "the durable record with LSN \(nextLSN) cannot be read: \(decoded)")
            }
            guard header.type?.consumesLSN == true else {
                scanner.move(to: scanner.offset + UInt64(header.recordByteCount))
                continue
            }
            guard header.lsn == nextLSN else { throw damage(scanner, "got LSN \(header.lsn), expected LSN \(nextLSN)") }
            return .record(LogRecord(header: header, segmentID: scanner.fileID, offset: scanner.offset, bytes: bytes))
        }
    }

    /// Moves behind the record that `next` gave, whose bytes are invalid afterwards.
    func advance(over header: RecordHeader) {
        let scanner = current!.scanner
        scanner.move(to: scanner.offset + UInt64(header.recordByteCount))
        scanner.shrinkWindow()
        nextLSN = header.lsn + 1
        chain = LogChain.advanced(chain!, by: header.recordHash)
    }

    /// The scanner in front of the next record or a note before it; nil when no segment holds that record.
    private func scannerAtNext() throws(StorageError) -> LogScanner? {
        guard let segment = segments.segment(holding: nextLSN), segment.end.map({ nextLSN <= $0.lsn }) ?? true else { return nil }
        if let current, current.segment.id == segment.id { return current.scanner }
        current?.scanner.file.closeOrLog()
        current = nil
        let file: any File
        do throws(StorageError) {
            file = try segments.fileSystem.open(segments.path(of: segment.id), .read)
        } catch {
            if segments.segment(id: segment.id) == nil { return nil }
            throw error
        }
        let mark = segments.mark(upTo: nextLSN - 1, inSegment: segment.id)
        let scanner = LogScanner(
            file: file, fileID: segment.id, from: mark?.offset ?? UInt64(LogFileHeader.blockByteCount),
            limit: try file.byteCount(), windowByteCount: LogTail.windowByteCount)
        current = (segment, scanner)
        chain = mark?.chain ?? segment.startChain
        refresh()
        return try seek(scanner, from: mark.map { $0.lsn + 1 } ?? segment.firstLSN) ? scanner : nil
    }

    private func headerToPass(_ scanner: LogScanner) throws(StorageError) -> RecordHeader? {
        if skipsPayloads { return try scanner.peekHeader() }
        if case .record(let header) = try scanner.peek().record { return header }
        return nil
    }

    /// Steps over the records before the next one. False when the segment was given up meanwhile.
    private func seek(_ scanner: LogScanner, from firstLSN: LSN) throws(StorageError) -> Bool {
        var lsn = firstLSN
        while lsn < nextLSN {
            guard let header = try headerToPass(scanner) else {
                if segments.segment(id: scanner.fileID) == nil { return false }
                throw damage(scanner, "the record with LSN \(lsn) cannot be read")
            }
            scanner.move(to: scanner.offset + UInt64(header.recordByteCount))
            guard header.type?.consumesLSN == true else { continue }
            guard header.lsn == lsn else { throw damage(scanner, "got LSN \(header.lsn), expected LSN \(lsn)") }
            chain = LogChain.advanced(chain!, by: header.recordHash)
            lsn += 1
        }
        return true
    }

    private func damage(_ scanner: LogScanner, _ reason: String) -> StorageError {
        .corruption(
            Corruption(
                file: scanner.file.path, offset: scanner.offset, lsn: nextLSN - 1, reason: reason,
                remedy: LogRecovery.remedy(segments.directory)))
    }
}

extension LogSegments {
    /// The first LSN behind `lsn` at which a reader can begin.
    fileprivate func oldestLSN(after lsn: LSN) -> LSN {
        let starts = all.map(\.firstLSN)
        return starts.first { $0 > lsn } ?? starts.last ?? lsn
    }
}
