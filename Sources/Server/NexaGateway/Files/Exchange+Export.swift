/// POST /collections/{c}/export: the result of a query or a pipeline as a file.

import HTTPTypes
import Logging
import NIOCore
import NexaCommands
import NexaDocuments
import NexaServer
import NexaTransfer
import NexaWire

extension Exchange {
    /// Proxies allow a few KiB for all headers of a response.
    private static let noteByteCountMax: Int = 400

    func exportFile(_ target: Target) async throws(Problem) -> Answer {
        guard let format = TransferFormat(rawValue: parameters.text("format") ?? "jsonl"), let type = MediaType.of(format) else {
            throw QueryParameters.bad("format", "must be jsonl, json, csv or tsv")
        }
        let frame: OutputBytes = try exportFrame(target, try await optionalMap() ?? RequestMap())
        let stream: NodeStream = try await access.openStream(frame, state, traceparent: request.traceparent)
        let owner: String = target.database ?? database ?? "default"
        let file: PreparedFile = try await workOffLoop { () throws(Problem) in
            try PreparedFile(format, of: owner, memory: node.store.memory)
        }
        var next: LocalFrame? = stream.first
        while let current = next {
            try await workOffLoop { () throws(Problem) in try file.add(current.payload) }
            next = try await stream.next(after: current)
        }
        while try await workOffLoop({ () throws(Problem) in try !file.finishStep() }) {}
        var answer: Answer = finish(Answer(status: 200, type: type), stream.first)
        answer.fields[.contentDisposition] =
            "attachment; filename=\"\(PercentCoding.encode(target.collection)).\(format.rawValue)\""
        answer.fields[.nexaCount] = String(file.rowCount)
        for note in file.notes { answer.fields.append(HTTPField(name: .nexaNote, value: Self.headerText(note))) }
        answer.body = .sized(byteCount: file.byteCount) { writer in try await self.send(file, to: writer) }
        return answer
    }

    private func exportFrame(_ target: Target, _ map: RequestMap) throws(Problem) -> OutputBytes {
        let isPipeline: Bool = map.value("pipeline") != nil
        var read = NodeRequest(isPipeline ? .aggregate : .query)
        read.add(target, self)
        if isPipeline {
            read.add(try applied(map, on: .action(target, .aggregate)))
        } else {
            let query = try QueryDescription(try applied(map, on: .action(target, .query)), parameters)
            query.add(to: &read, limit: query.limit)
        }
        read.add("stream", true)
        try read.addReadOptions(self)
        return read.frame()
    }

    /// A note has the names of users' fields. It has no comma, so that joined headers can be split.
    private static func headerText(_ note: String) -> String {
        let isCut: Bool = note.utf8.count > noteByteCountMax
        let text: String = String(decoding: note.utf8.prefix(noteByteCountMax), as: UTF8.self) + (isCut ? "..." : "")
        return PercentCoding.encode(text, keeping: " ':;=()")
    }

    private func send(_ file: PreparedFile, to writer: AnswerWriter) async throws -> Answer.Ending {
        var offset: Int = 0
        while offset < file.byteCount {
            let piece: ByteBuffer
            do throws(Problem) { piece = try await workOffLoop { () throws(Problem) in try file.piece(at: offset) } } catch {
                if channel.isActive { node.logger.warning("An export was cut short", metadata: ["error": "\(error.detail)"]) }
                return .failed
            }
            try await writer.write(piece)
            offset += piece.readableBytes
        }
        return .complete
    }
}
