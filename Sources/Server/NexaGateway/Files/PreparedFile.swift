import NIOCore
import NexaDocumentModel
import NexaQuery
import NexaTransfer
import NexaWire

/// The file of an export, in the node's temporary space. It is complete before its first byte is
/// sent, so a failure is an error status and never a short file.
///
/// The columns of a table are known only after its last row, and a second query would read another
/// snapshot. So its rows wait in a spool: chunks, each preceded by its length as a native `Int`.
///
/// Every method may wait for the disk, so none runs on an event loop. `@unchecked Sendable`: the
/// task of the request calls one at a time.
final class PreparedFile: @unchecked Sendable {
    /// `@unchecked Sendable`: used by the owner, and then only released.
    private final class Files: @unchecked Sendable {
        let text: SpillFile
        var spool: SpillFile?

        init(_ text: SpillFile) { self.text = text }
    }

    /// A browser holds the whole file before it saves it.
    static let byteCountMax: Int = 256 << 20
    /// The size of one write, and of one read for the client.
    private static let pieceByteCount: Int = 256 << 10

    private let format: TransferFormat
    private let files: Files
    private let buffer = OutputBytes()
    private var fields = FoundFields()
    /// Nil until the first row is written.
    private var encoder: FileEncoder?
    /// The offsets of the chunks in the spool that are not in the file yet.
    private var spooled: Range<Int> = 0..<0
    private(set) var byteCount: Int = 0
    private(set) var rowCount: Int = 0

    var notes: [String] { encoder?.notes ?? [] }

    init(_ format: TransferFormat, of database: String, memory: MemoryAccountant) throws(Problem) {
        let context = WorkContext(memory, .committed)
        context.database = database
        do throws(DocumentError) {
            let files = Files(try SpillFile(context))
            if format.isDelimited { files.spool = try SpillFile(context) }
            self.files = files
        } catch {
            throw Problem(error)
        }
        self.format = format
    }

    /// Freeing the blocks of a large file takes too long for an event loop.
    deinit {
        Task.detached { [files] in withExtendedLifetime(files) {} }
    }

    /// Takes the rows in a frame of the node's response.
    func add(_ payload: ByteBuffer) throws(Problem) {
        guard let spool = files.spool else { return try write(rowsOf: payload) }
        try payload.withMessagePack { (reader: inout MessagePackReader) throws(MessagePackError) in
            for _ in 0..<(try reader.readRowsHeader()) { try fields.add(try reader.readRawValue()) }
        }
        do throws(TransferError) { try fields.check() } catch { throw Problem(error) }
        withUnsafeBytes(of: payload.readableBytes) { buffer.append($0) }
        payload.withUnsafeReadableBytes { buffer.append($0) }
        spooled = 0..<spooled.upperBound + buffer.byteCount
        try flush(to: spool)
    }

    /// Call after the last `add`, until it returns true. Each call writes one spooled chunk at most.
    func finishStep() throws(Problem) -> Bool {
        if let spool = files.spool, !spooled.isEmpty {
            let lengthByteCount: Int = MemoryLayout<Int>.size
            let length: Int = try Self.read(spool, at: spooled.lowerBound, byteCount: lengthByteCount)
                .withUnsafeReadableBytes { $0.loadUnaligned(as: Int.self) }
            try write(rowsOf: try Self.read(spool, at: spooled.lowerBound + lengthByteCount, byteCount: length))
            spooled = spooled.dropFirst(lengthByteCount + length)
            return false
        }
        files.spool = nil
        beginIfNew()
        encoder?.end(buffer)
        try flushText()
        return true
    }

    /// The bytes of the finished file from `offset` on, or some of them.
    func piece(at offset: Int) throws(Problem) -> ByteBuffer {
        try Self.read(files.text, at: offset, byteCount: min(Self.pieceByteCount, byteCount - offset))
    }

    private func beginIfNew() {
        guard encoder == nil else { return }
        encoder = FileEncoder(format, columns: format.isDelimited ? fields.columns : [], into: buffer)
    }

    private func write(rowsOf payload: ByteBuffer) throws(Problem) {
        beginIfNew()
        var failure: Problem?
        try payload.withMessagePack { (reader: inout MessagePackReader) throws(MessagePackError) in
            for _ in 0..<(try reader.readRowsHeader()) {
                try encoder?.write(try reader.readRawValue(), into: buffer)
                rowCount += 1
                guard buffer.byteCount >= Self.pieceByteCount else { continue }
                do throws(Problem) { try flushText() } catch {
                    failure = error
                    return
                }
            }
        }
        if let failure { throw failure }
    }

    private func flushText() throws(Problem) {
        byteCount += buffer.byteCount
        guard byteCount <= Self.byteCountMax else {
            throw Problem(
                DocumentError(
                    .resultTooLarge, "The file would be larger than \(Self.byteCountMax >> 20) MiB: use nexadb export",
                    details: [.init("limit", .int(Int64(Self.byteCountMax)))]))
        }
        try flush(to: files.text)
    }

    private func flush(to file: SpillFile) throws(Problem) {
        do throws(DocumentError) {
            for start in stride(from: 0, to: buffer.byteCount, by: Self.pieceByteCount) {
                try file.write(UnsafeRawBufferPointer(rebasing: buffer.bytes[start...].prefix(Self.pieceByteCount)))
            }
        } catch {
            throw Problem(error)
        }
        buffer.removeAll()
    }

    private static func read(_ file: SpillFile, at offset: Int, byteCount: Int) throws(Problem) -> ByteBuffer {
        var bytes = ByteBuffer()
        var failure: DocumentError?
        bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: byteCount) { (room: UnsafeMutableRawBufferPointer) -> Int in
            let target = UnsafeMutableRawBufferPointer(rebasing: room[..<byteCount])
            do throws(DocumentError) { try file.read(into: target, at: UInt64(offset)) } catch { failure = error }
            return byteCount
        }
        if let failure { throw Problem(failure) }
        return bytes
    }
}
