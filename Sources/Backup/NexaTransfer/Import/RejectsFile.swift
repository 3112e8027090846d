import Glibc
import NexaSystem
import NexaWire

/// Stores rejected records without changes, so that they can be corrected and imported again. A second file with the ending
/// ".reasons" has one JSON object for each of them, with its number, its position and the reason. Guarded by the lock of
/// `ImportExchange`.
package final class RejectsFile {
    /// Identifies the files and their lengths. A resumed run truncates these files, and no others, to these lengths.
    package struct Mark: Equatable, Sendable {
        package struct Part: Equatable, Sendable {
            package var inode: UInt64
            package var byteCount: UInt64

            package init(inode: UInt64, byteCount: UInt64) {
                self.inode = inode
                self.byteCount = byteCount
            }
        }

        /// The absolute path without symbolic links.
        package var path: String
        package var records: Part
        package var reasons: Part

        package init(path: String, records: Part, reasons: Part) {
            self.path = path
            self.records = records
            self.reasons = reasons
        }
    }

    private let path: String
    private let records: AppendFile
    private let reasons: AppendFile
    private let format: TransferFormat
    private let isSheet: Bool
    private let columnCount: Int
    /// Written before the first reject if the format has a header row.
    private let headerRow: [UInt8]

    /// Opens the files and truncates those of `earlier`; other files must be empty or missing. None of them may be one of
    /// `taken`.
    init(
        path: String, input: InputPlan, columns: [String], taken: [FileIdentity], earlier: Mark?
    ) throws(TransferError) {
        format = input.format
        isSheet = input.kind == .xlsx
        columnCount = columns.count
        headerRow =
            format.isDelimited && (input.columns.isEmpty || input.headerLine != nil) ? Self.headerRow(columns, input) : []
        records = try AppendFile(path: path, taken: taken)
        reasons = try AppendFile(path: path + ".reasons", taken: taken)
        self.path = try Self.realPath(path)
        if let earlier, earlier.path == self.path, earlier.records.inode == records.inode, earlier.reasons.inode == reasons.inode
        {
            try records.expect(earlier.records.byteCount)
            try reasons.expect(earlier.reasons.byteCount)
            try records.cut(to: earlier.records.byteCount)
            try reasons.cut(to: earlier.reasons.byteCount)
        } else if records.byteCount > 0 || reasons.byteCount > 0 {
            throw .unusable(
                "\(path) holds other data than this import's rejects: name another file, or remove it and \(path).reasons"
            )
        }
        // Makes the names of new files durable, because their contents will be synced too.
        try LockedFile.syncName(path)
    }

    var mark: Mark { Mark(path: path, records: records.mark, reasons: reasons.mark) }

    func append(_ rejects: [Reject]) throws(TransferError) {
        guard !rejects.isEmpty else { return }
        var text = records.byteCount == 0 ? headerRow : []
        var why: [UInt8] = []
        for reject in rejects {
            text += isSheet ? reject.bytes.map(SheetText.restored) : reject.bytes
            if isSheet { text += SheetEncoder.padding(of: reject.bytes, columnCount: columnCount) }
            if format != .msgpack { text.append(UInt8(ascii: "\n")) }
            let reason: MessagePackValue = [
                "record": .int(Int64(reject.record)), "line": reject.line.map { .int(Int64($0)) } ?? .null,
                "offset": .int(Int64(reject.offset)), "reason": .string(reject.reason),
            ]
            why += Array(JSONText.write(reason).utf8)
            why.append(UInt8(ascii: "\n"))
        }
        try records.append(text)
        try reasons.append(why)
    }

    func sync() throws(TransferError) {
        try records.sync()
        try reasons.sync()
    }

    private static func realPath(_ path: String) throws(TransferError) -> String {
        guard let real = realpath(path, nil) else { throw .system("cannot find \(path): \(describeErrno(errno))") }
        defer { free(real) }
        return String(cString: real)
    }

    private static func headerRow(_ columns: [String], _ input: InputPlan) -> [UInt8] {
        let row = OutputBytes()
        for (index, column) in columns.enumerated() {
            if index > 0 { row.appendU8(input.delimiter) }
            // The rejected rows keep their spaces, so the header row needs them too.
            if index > 0 && input.skipsSpaces { row.appendU8(0x20) }
            DelimitedText.write(Array(column.utf8), delimiter: input.delimiter, isQuoted: false, into: row)
        }
        row.appendU8(UInt8(ascii: "\n"))
        return [UInt8](row.bytes)
    }
}

/// A file to which one process at a time appends. After a failed write the content on disk is unknown, so no further write or
/// sync is accepted.
private final class AppendFile {
    private let descriptor: Int32
    private let path: String
    let inode: UInt64
    private(set) var byteCount: UInt64 = 0
    private var isDirty = false
    private var failure: TransferError?

    init(path: String, taken: [FileIdentity]) throws(TransferError) {
        self.path = path
        descriptor = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_APPEND, 0o644)
        guard descriptor >= 0 else { throw .system("cannot write \(path): \(describeErrno(errno))") }
        var status = stat()
        let isFile = fstat(descriptor, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
        inode = FileIdentity(status).inode
        guard !taken.contains(FileIdentity(status)) else {
            throw .unusable("\(path) is the input, or keeps the position: --rejects names another file")
        }
        guard !isFile || flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
            throw .unusable("another import is using \(path)")
        }
        byteCount = UInt64(max(0, lseek(descriptor, 0, SEEK_END)))
    }

    deinit { close(descriptor) }

    var mark: RejectsFile.Mark.Part { RejectsFile.Mark.Part(inode: inode, byteCount: byteCount) }

    /// Checks that the file has not become shorter.
    func expect(_ length: UInt64) throws(TransferError) {
        guard byteCount >= length else {
            throw .unusable("\(path) is shorter than it was: it belongs to an import that is not done yet")
        }
    }

    func cut(to length: UInt64) throws(TransferError) {
        guard length < byteCount else { return }
        guard ftruncate(descriptor, off_t(length)) == 0 else { throw .system("cannot truncate \(path): \(describeErrno(errno))") }
        byteCount = length
    }

    func append(_ bytes: [UInt8]) throws(TransferError) {
        if let failure { throw failure }
        var done = 0
        while done < bytes.count {
            let count = bytes.withUnsafeBytes { write(descriptor, $0.baseAddress! + done, $0.count - done) }
            if count < 0 && errno == EINTR { continue }
            guard count >= 0 else { throw fail() }
            done += count
        }
        byteCount += UInt64(bytes.count)
        isDirty = true
    }

    func sync() throws(TransferError) {
        if let failure { throw failure }
        guard isDirty else { return }
        guard fdatasync(descriptor) == 0 else { throw fail() }
        isDirty = false
    }

    private func fail() -> TransferError {
        let failure = TransferError.system("cannot write \(path): \(describeErrno(errno))")
        self.failure = failure
        return failure
    }
}
