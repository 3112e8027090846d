import Glibc
import NexaStorage
import NexaSystem
import NexaWAL

/// The WAL files of a node, which may be running: read without a lock, and never changed.
package struct LocalLog: Sendable {
    private struct Segment: Sendable {
        var id: UInt64
        var header: LogFileHeader
    }

    package let directory: String
    private let fileSystem: any FileSystem
    private var segments: [Segment] = []
    /// The first and the last record when it was opened; `last` is below `first` if there is none.
    package private(set) var first: LSN = 1
    package private(set) var last: LSN = 0
    /// Why the records after `last` cannot be read; nil if the log ends there.
    private(set) var damage: String?

    /// - Parameter path: a data directory, or a copy of its `wal`.
    package init(_ path: String, fileSystem: any FileSystem) throws(BackupError) {
        let inner: String = StoreLayout(directory: path).logDirectory
        var names: [String] = []
        var directory: String = path
        do throws(StorageError) {
            if try fileSystem.exists(inner) { directory = inner }
            names = try fileSystem.list(directory)
        } catch .io(_, _, ENOENT), .io(_, _, ENOTDIR), .io(_, _, EACCES) {
            // Reported below.
        } catch {
            throw .storage(error)
        }
        self.directory = directory
        self.fileSystem = fileSystem
        let ids: [UInt64] = names.compactMap(LogFileName.segmentID).sorted()
        for id in ids { if let header = try header(id) { segments.append(Segment(id: id, header: header)) } }
        guard let newest = segments.last else { throw .missing("\(path) has no WAL files that this user can read") }
        (first, last) = (segments[0].header.firstLSN, newest.header.firstLSN - 1)
        var end: LSN = last
        damage = try scan(newest) { record in
            end = record.header.lsn
            return true
        }
        last = end
    }

    private func path(_ id: UInt64) -> String { Path.join(directory, LogFileName.segment(id)) }

    /// Nil for a file that is being prepared or recycled.
    private func header(_ id: UInt64) throws(BackupError) -> LogFileHeader? {
        try BackupError.storing { () throws(StorageError) in
            guard try fileSystem.exists(path(id)) else { return nil }
            let file: any File = try fileSystem.open(path(id), .read)
            defer { file.closeOrLog() }
            guard case .header(let header) = try LogFileHeader.read(from: file, kind: .segment, fileID: id) else { return nil }
            return header
        }
    }

    /// Passes the records of `range` to `visit`, with the hash chain before each, until it returns false.
    func read(
        _ range: ClosedRange<LSN>, _ visit: (ReplicatedRecord, UInt64) throws(BackupError) -> Bool
    ) throws(BackupError) -> Bool {
        var (next, wantsMore): (LSN, Bool) = (range.lowerBound, true)
        for (index, segment) in segments.enumerated() where wantsMore && next <= range.upperBound {
            // A file may have records that its successor has replaced.
            let end: LSN = min(range.upperBound, index + 1 < segments.count ? segments[index + 1].header.firstLSN - 1 : .max)
            guard next <= end else { continue }
            var chain: UInt64 = segment.header.previous.chain
            _ = try scan(segment) { record throws(BackupError) in
                defer { chain = LogChain.advanced(chain, by: record.header.recordHash) }
                guard record.header.lsn == next else { return record.header.lsn < next }
                wantsMore = try visit(record, chain)
                next += 1
                return wantsMore && next <= end
            }
            guard next > end || !wantsMore else {
                throw .damaged(
                    "\(path(segment.id)) lacks the record with LSN \(next): it is damaged, or the node has recycled it")
            }
        }
        return wantsMore
    }

    /// Returns the damage at which the file's records end, if there is any.
    private func scan(_ segment: Segment, _ visit: (ReplicatedRecord) throws(BackupError) -> Bool) throws(BackupError) -> String?
    {
        guard try BackupError.storing({ () throws(StorageError) in try fileSystem.exists(path(segment.id)) }) else { return nil }
        let scanner: LogScanner = try BackupError.storing { () throws(StorageError) in
            let file: any File = try fileSystem.open(path(segment.id), .read)
            return LogScanner(
                file: file, fileID: segment.id, from: UInt64(LogFileHeader.blockByteCount), limit: try file.byteCount())
        }
        defer { scanner.file.closeOrLog() }
        while scanner.offset < scanner.limit {
            let (decoded, bytes): (DecodedRecord, UnsafeRawBufferPointer) = try BackupError.storing {
                () throws(StorageError) in try scanner.peek()
            }
            guard case .record(let header) = decoded else { return try damage(at: scanner) }
            if header.type == .end { break }
            if header.type?.consumesLSN == true {
                var cursor = ReplicatedRecordCursor(
                    UnsafeRawBufferPointer(rebasing: bytes[RecordHeader.portableOffset...]))
                guard let record = try? cursor.next(), try visit(record) else { break }
            }
            scanner.move(to: scanner.offset + UInt64(header.recordByteCount))
        }
        return nil
    }

    /// A bad record is the end of the log unless records follow it. Those of a running node may have
    /// been written after it was read, so it is read again.
    private func damage(at scanner: LogScanner) throws(BackupError) -> String? {
        try BackupError.storing { () throws(StorageError) in
            let offset: UInt64 = scanner.offset
            guard try scanner.nextHeader(from: offset + UInt64(RecordHeader.alignment)) != nil else { return nil }
            let again = LogScanner(file: scanner.file, fileID: scanner.fileID, from: offset, limit: scanner.limit)
            if case .record = try again.peek().record { return nil }
            return "\(scanner.file.path) is damaged at offset \(offset)"
        }
    }
}
