/// Stores documents that arrive as lines, in their order. While the node stores one batch, the next one is read and parsed. The
/// results of a batch are reported as soon as the node has answered, because the client may wait for them before it sends more.
///
///     body ─► LineBatches (batch n + 1) ─► BATCH_WRITE (batch n), not atomic ─► outcomes

import NIOCore
import NexaCommands
import NexaResources
import NexaServer
import NexaWire

struct BulkLoad {
    /// The result of one line; lines are counted from 0.
    enum Outcome {
        case stored(line: Int, id: DocumentKey)
        case failed(line: Int, code: String, error: String)
    }

    /// The results of a batch of lines.
    struct Batch {
        var outcomes: [Outcome]
        var token: PositionToken?
        var isSlowDown = false
    }

    private let exchange: Exchange
    private let target: Target
    private let batches: LineBatches
    private let upload: ChannelUpload?

    init(_ exchange: Exchange, _ target: Target, through upload: ChannelUpload? = nil) throws(Problem) {
        (self.exchange, self.target, self.upload) = (exchange, target, upload)
        batches = try LineBatches(exchange, upload)
    }

    /// Stores all lines and calls `took` after each batch. Answers the error that ended it early; nil: all lines were
    /// processed.
    func run<Failure: Error>(
        _ took: (Batch) async throws(Failure) -> Void
    ) async throws(Failure) -> Problem? {
        var coming = await batches.next()
        while true {
            switch coming {
            case .failure(let problem): return problem
            case .success(nil): return nil
            case .success(let batch?):
                async let following = batches.next()
                let stored: Batch
                do throws(Problem) { stored = try await exchange.store(batch, in: target, through: upload) } catch {
                    // The rest of the body is not read any more.
                    var problem = error
                    problem.closesConnection = true
                    return problem
                }
                try await took(stored)
                coming = await following
            }
        }
    }
}

extension Exchange {
    /// Writes the documents of `batch`, and returns the outcome of each of its lines.
    func store(_ batch: LineBatches.Batch, in target: Target, through upload: ChannelUpload?) async throws(Problem)
        -> BulkLoad.Batch
    {
        // The next batch may be waiting for this room.
        defer { batch.claim?.release() }
        guard !batch.places.isEmpty || upload != nil else { return BulkLoad.Batch(outcomes: batch.outcomes) }
        var write: NodeRequest = try insertion(of: batch, in: target, through: upload)
        write.add("documents") { output in
            output.writeArrayHeader(batch.places.count)
            output.append(batch.documents.bytes)
        }
        let frame: LocalFrame
        do throws(Problem) { frame = try await ask(write.frame(), isWrite: true) } catch {
            throw Self.numberingLine(in: error, of: batch)
        }
        defer { state.hold(response: nil) }
        let answer = frame.payload.withUnsafeReadableBytes { try? MessagePackValue(decoding: $0) }
        // A channel returns no ids.
        guard let ids = upload == nil ? answer?["ids"]?.arrayValue : [] else { throw JSONBody.unreadable }
        var failures: [Int: MessagePackValue] = [:]
        for failure in answer?["errors"]?.arrayValue ?? [] { failures[Int(failure["index"]?.intValue ?? -1)] = failure }
        var outcomes = batch.outcomes
        var stored = ids.makeIterator()
        for (index, place) in batch.places.enumerated() {
            guard case .stored(let line, _) = outcomes[place] else { continue }
            if let failure = failures[index] {
                outcomes[place] = .failed(
                    line: line, code: failure["code"]?.stringValue ?? "", error: failure["error"]?.stringValue ?? "")
            } else {
                outcomes[place] = .stored(line: line, id: stored.next().flatMap { DocumentKey($0) } ?? "")
            }
        }
        return BulkLoad.Batch(outcomes: outcomes, token: frame.token, isSlowDown: frame.isSlowDown)
    }

    private func insertion(of batch: LineBatches.Batch, in target: Target, through upload: ChannelUpload?) throws(Problem)
        -> NodeRequest
    {
        if let upload { return try upload.request(for: batch) }
        var write = NodeRequest(.batchWrite, capacity: batch.documents.byteCount + 256)
        write.add(target, self)
        write.add("atomic", false)
        write.add("ordered", false)
        // Each batch is a separate write with its own operation id.
        try write.addWriteOptions(self, part: batch.number)
        return write
    }

    /// An atomic batch fails with the `index` of its item, which the client knows by its line.
    private static func numberingLine(in problem: Problem, of batch: LineBatches.Batch) -> Problem {
        var problem: Problem = problem
        problem.details = problem.details.map { detail in
            guard detail.key == "index", let index = detail.value.intValue, batch.places.indices.contains(Int(index)),
                case .stored(let line, _) = batch.outcomes[batch.places[Int(index)]]
            else { return detail }
            return .init("index", .int(Int64(line)))
        }
        return problem
    }
}
