import CSupport
import NIOCore
import NexaServer
import NexaWire

/// How far a body of lines has been read: the offset of its channel, as `LINES:HASH`. The hash
/// chains all those lines, so another file is not mistaken for a repeat.
struct UploadPosition: Equatable {
    private(set) var lineCount: Int = 0
    private var hash: UInt64 = 0

    init() {}

    init?(offset: String) {
        let parts: [Substring] = offset.split(separator: ":", omittingEmptySubsequences: false)
        guard parts.count == 2, let count = Int(parts[0]), count >= 0, let hash = UInt64(parts[1], radix: 16) else { return nil }
        (lineCount, self.hash) = (count, hash)
    }

    var offset: String { "\(lineCount):\(String(hash, radix: 16))" }

    mutating func add(_ line: ByteBuffer) {
        hash = line.withUnsafeReadableBytes { bytes in
            // An editor may add or remove a byte order mark.
            let text = UnsafeRawBufferPointer(
                rebasing: bytes.dropFirst(lineCount == 0 && bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0))
            return nexa_xxh3(text.baseAddress, text.count, hash)
        }
        lineCount += 1
    }
}

/// A body of lines that is stored through an ingest channel. A repeat of the request, or one whose
/// body has grown, skips the lines that are committed.
struct ChannelUpload {
    let name: String
    let committed: UploadPosition
    /// How many of the committed lines are dead letters.
    let rejectedCount: Int
    private let owner: UInt64
    private let deadLetters: String?
    private let exchange: Exchange
    private let target: Target

    /// Opens the channel that the request names; nil if it names none.
    static func open(_ exchange: Exchange, _ target: Target) async throws(Problem) -> ChannelUpload? {
        guard let name = exchange.parameters.text("channel") else { return nil }
        let response = try await exchange.ask(try exchange.channelRequest(.openChannel, name, of: target).frame(), isWrite: true)
        let opened: MessagePackValue? = response.payload.withUnsafeReadableBytes { try? MessagePackValue(decoding: $0) }
        guard let owner = opened?["owner"]?.intValue else { throw JSONBody.unreadable }
        guard let committed = opened?["source_offset"]?.stringValue.map(UploadPosition.init(offset:)) ?? UploadPosition() else {
            throw conflict("The offset of channel '\(name)' is not that of an upload: use another channel")
        }
        return ChannelUpload(
            name: name, committed: committed, rejectedCount: Int(opened?["rejected"]?.intValue ?? 0), owner: UInt64(owner),
            deadLetters: exchange.parameters.text("dead_letters"),
            exchange: exchange, target: target)
    }

    /// For a body that does not begin with the committed lines.
    var mismatch: Problem {
        Self.conflict(
            "The body does not begin with the \(committed.lineCount) lines that channel '\(name)' has committed: "
                + "use another channel for other data")
    }

    /// Without dead letters, a line that cannot be parsed ends the upload before its batch.
    func request(for batch: LineBatches.Batch) throws(Problem) -> NodeRequest {
        if deadLetters == nil, let first = batch.rejected.first { throw Self.problem(first.problem, ofLine: first.line) }
        var write: NodeRequest = try exchange.channelRequest(
            .channelWrite, name, of: target, capacity: batch.documents.byteCount + 512)
        write.add("owner", owner)
        write.add("sequence", batch.number)
        write.add("source_offset", batch.end.offset)
        write.add("dead_letters", optional: deadLetters)
        guard !batch.rejected.isEmpty else { return write }
        write.add("rejected") { output in
            output.writeArrayHeader(batch.rejected.count)
            for each in batch.rejected {
                let bytes = Array(buffer: each.text)
                let record: MessagePackValue = String(validating: bytes, as: UTF8.self).map { .string($0) } ?? .binary(bytes)
                MessagePackValue.map([.init("record", record), .init("error", .string(each.problem.detail))]).encode(into: output)
            }
        }
        return write
    }

    static func problem(_ cause: Problem, ofLine index: Int, isUnfinished: Bool = false) -> Problem {
        var problem: Problem = cause
        let state: String = isUnfinished ? "is incomplete or lacks its line break" : "is rejected"
        problem.detail = "Line \(index + 1), not counting blank ones, \(state). \(cause.detail)"
        problem.details = [.init("index", .int(Int64(index)))]
        return problem
    }

    private static func conflict(_ detail: String) -> Problem {
        var problem = Problem(.conflict, detail)
        problem.closesConnection = true
        return problem
    }
}
