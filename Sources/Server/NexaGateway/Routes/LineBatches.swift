/// Splits the body of a request into batches of lines and parses each line. The batches depend only on the content of the body,
/// not on how it arrives: a repeated request gives the same batches. Only one batch is in memory, however long the body is.
///
/// `@unchecked Sendable`: only one task reads at a time, that of `BulkLoad` or its child task that reads ahead.

import NIOCore
import NexaCommands
import NexaResources
import NexaWire

final class LineBatches: @unchecked Sendable {
    /// `@unchecked Sendable`: used only by the task that received it.
    struct Batch: @unchecked Sendable {
        /// Counted from 1.
        var number: Int
        /// The result of each line so far: whether it could be parsed.
        var outcomes: [BulkLoad.Outcome] = []
        /// The parsed lines as MessagePack.
        var documents = OutputBytes(capacity: 0)
        /// The indices of the parsed lines in `outcomes`.
        var places: [Int] = []
        /// For a channel: the lines that could not be parsed, cut to `byteCountMax`, and the
        /// position after the batch.
        var rejected: [(line: Int, text: ByteBuffer, problem: Problem)] = []
        var end = UploadPosition()
        /// Its room in the node's buffers.
        var claim: BufferClaim?
    }

    /// A batch ends with the line that reaches one of these two limits. A line that alone has more than `byteCountMax` bytes is
    /// a batch of its own.
    private static let lineCountMax = 1_000
    private let byteCountMax: Int
    /// Limit for the MessagePack of a batch, so that the whole request fits in a frame.
    private let documentByteCountMax: Int

    private let exchange: Exchange
    private let clock: BodyClock
    private let inflater: BodyInflater?
    private let upload: ChannelUpload?
    /// Kept only for a channel.
    private var position = UploadPosition()
    private var lines = LineSplitter()
    /// A line that did not fit in the last batch.
    private var heldLine: ByteBuffer?
    /// Room for a line that is longer than a batch, claimed for `max-frame` because its length is not known.
    private var lineClaim: BufferClaim?
    private var isAtEnd = false
    /// The last line that was read ends with the body.
    private var lacksLineBreak = false
    /// Ends an upload after the batch before that line.
    private var unfinishedLine: Problem?
    private var lineCount = 0
    private var batchCount = 0

    init(_ exchange: Exchange, _ upload: ChannelUpload?) throws(Problem) {
        (self.exchange, self.upload, inflater) = (exchange, upload, try BodyInflater.make(for: exchange))
        // MessagePack has at most three times the length of its JSON (`-0`), and a batch has less than twice `byteCountMax`.
        byteCountMax = min(256 << 10, exchange.node.limits.frameByteCountMax / 8)
        documentByteCountMax = exchange.node.limits.frameByteCountMax - 1_024
        clock = BodyClock(exchange.channel, milliseconds: exchange.node.limits.frameMilliseconds)
    }

    /// The next batch; nil after the last one. The client has the time limit of a request for each batch.
    func next() async -> Result<Batch?, Problem> {
        do throws(Problem) { return .success(try await read()) } catch {
            lineClaim = nil
            return .failure(error)
        }
    }

    private func read() async throws(Problem) -> Batch? {
        if let unfinishedLine { throw unfinishedLine }
        clock.restart()
        defer { clock.stop() }
        if let upload, batchCount == 0 { try await skipCommittedLines(of: upload) }
        // The lines are copied, so that they do not keep the buffers in memory in which they arrived.
        var text = ByteBuffer()
        var ends: [Int] = []
        while ends.count < Self.lineCountMax, text.readableBytes < byteCountMax {
            guard let line = try await nextLine() else { break }
            guard ends.isEmpty || line.readableBytes <= byteCountMax else {
                heldLine = line
                break
            }
            text.writeImmutableBuffer(line)
            ends.append(text.readableBytes)
        }
        guard !ends.isEmpty else { return nil }
        batchCount += 1
        let (number, first) = (batchCount, lineCount)
        lineCount += ends.count
        var claim: BufferClaim?
        if lineClaim != nil, heldLine != nil {
            // That claim is for the next batch, and waiting while holding it could deadlock.
            claim = exchange.node.buffers.force(text.readableBytes * Exchange.bodyWeight, for: .input)
        } else if let held = lineClaim.take() {
            held.resize(to: text.readableBytes * Exchange.bodyWeight)
            claim = held
        } else if text.readableBytes > BufferBudget.smallByteCount {
            claim = try await exchange.claim(body: text.readableBytes, pausing: clock)
        }
        var batch = try await exchange.work(on: text.readableBytes) { () throws(Problem) in
            parse(text, ends, number: number, firstLine: first)
        }
        batch.claim = claim
        return batch
    }

    private func skipCommittedLines(of upload: ChannelUpload) async throws(Problem) {
        var byteCount: Int = 0
        while position.lineCount < upload.committed.lineCount, let line = try await nextLine() {
            position.add(line)
            lineClaim = nil
            byteCount += line.readableBytes
            guard byteCount >= byteCountMax else { continue }
            byteCount = 0
            clock.restart()
        }
        guard position == upload.committed else { throw upload.mismatch }
        lineCount = position.lineCount
    }

    private func parse(_ text: ByteBuffer, _ ends: [Int], number: Int, firstLine: Int) -> Batch {
        var batch = Batch(number: number, documents: OutputBytes(capacity: text.readableBytes + 64))
        var start = 0
        for (index, end) in ends.enumerated() {
            let line = text.getSlice(at: text.readerIndex + start, length: end - start) ?? ByteBuffer()
            start = end
            let byteCount = batch.documents.byteCount
            do throws(Problem) {
                try NodeRequest.write(document: line, into: batch.documents)
                try check(batch.documents, from: byteCount)
                batch.places.append(index)
                batch.outcomes.append(.stored(line: firstLine + index, id: ""))
            } catch {
                batch.documents.truncate(to: byteCount)
                // Its rest may not be written yet. Once committed, no later body would match it.
                if upload != nil, index == ends.count - 1, lacksLineBreak, heldLine == nil {
                    unfinishedLine = ChannelUpload.problem(error, ofLine: firstLine + index, isUnfinished: true)
                    break
                }
                batch.outcomes.append(.failed(line: firstLine + index, code: error.code, error: error.detail))
                if upload != nil {
                    batch.rejected.append(
                        (firstLine + index, line.getSlice(at: line.readerIndex, length: byteCountMax) ?? line, error))
                }
            }
            if upload != nil { position.add(line) }
        }
        batch.end = position
        return batch
    }

    /// Refuses a document that would make the node refuse its whole batch.
    private func check(_ documents: OutputBytes, from start: Int) throws(Problem) {
        guard documents.byteCount <= documentByteCountMax else {
            throw Problem(.tooLarge, "The document has more than \(documentByteCountMax) bytes (max-frame)")
        }
        let depthMax: Int = nestingDepthMax - 2
        guard documents.byteCount - start > depthMax else { return }
        guard payloadIsValid(UnsafeRawBufferPointer(rebasing: documents.bytes[start...]), depthMax: depthMax) else {
            throw Problem(.badPayload, "The document is nested deeper than \(depthMax) levels")
        }
    }

    private func nextLine() async throws(Problem) -> ByteBuffer? {
        if let line = heldLine.take() { return line }
        defer { if lineClaim != nil { exchange.expectBody(holding: nil) } }
        while true {
            if let line = lines.next() {
                lacksLineBreak = isAtEnd
                return line
            }
            if isAtEnd { return nil }
            guard lines.partByteCount <= exchange.node.limits.frameByteCountMax else {
                var problem = Problem(
                    .tooLarge, "A line must not exceed \(exchange.node.limits.frameByteCountMax) bytes (max-frame)")
                problem.closesConnection = true
                throw problem
            }
            if lineClaim == nil, lines.partByteCount > max(byteCountMax, BufferBudget.smallByteCount) {
                lineClaim = try await exchange.claim(body: exchange.node.limits.frameByteCountMax, pausing: clock)
                exchange.expectBody(holding: lineClaim)
            }
            do {
                if let part = inflater == nil ? try await exchange.request.body.nextBytes() : try await inflater?.nextBytes() {
                    lines.append(part)
                } else {
                    isAtEnd = true
                    lines.finish()
                }
            } catch let problem as Problem {
                throw problem
            } catch {
                throw BodyReader.broken(error, isLate: clock.isOver)
            }
        }
    }
}
