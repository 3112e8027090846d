/// READ and MULTI_READ. They run on the event loop if the documents are in memory.

import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaWire

struct ReadCommands: RequestHandler {
    let executor: Executor

    /// More items than this do not run on an event loop.
    static let inlineItemCountMax = 64

    /// Copying a larger response would delay the other connections of an event loop.
    private static let inlineResponseByteCountMax: Int = 1 << 20

    func read(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        let lsn = try readPosition(&call)
        let key = try fields.requiredKey("Missing 'collection' or 'key' field")
        if call.transaction == nil, let collectionID = lastCollectionID(session) {
            executor.collectionID = collectionID
            guard let document = try worker.read(collectionID, key: key, at: lsn, mayBlock: mayBlock, transaction: nil) else {
                respondNotFound(call, lsn: lsn, output)
                return .responded(hold: 0, commitCount: 0)
            }
            if document.bytes.count > Self.inlineResponseByteCountMax { try admitLargeResponse() }
            call.narrowRead(to: document.lsn)
            let mark = begin(.success, call, lsn: lsn, output)
            document.append(to: output, shape: try fields.shape(session))
            try checkDocumentSize(mark, session, output)
            end(mark, session, output)
            return .responded(hold: 0, commitCount: 0)
        }
        guard let collection = try collection(call, session, create: false, missing: "Missing 'collection' or 'key' field"),
            let document = try worker.read(collection, key: key, at: lsn, mayBlock: mayBlock, transaction: call.transaction)
        else {
            respondNotFound(call, lsn: lsn, output)
            return .responded(hold: 0, commitCount: 0)
        }
        if document.bytes.count > Self.inlineResponseByteCountMax { try admitLargeResponse() }
        call.narrowRead(to: document.lsn)
        let mark = begin(.success, call, lsn: lsn, output)
        document.append(to: output, shape: try fields.shape(session))
        try checkDocumentSize(mark, session, output)
        end(mark, session, output)
        return .responded(hold: 0, commitCount: 0)
    }

    /// The response is not counted until it is complete, so only a few threads may build one.
    private func admitLargeResponse() throws(DocumentError) {
        guard mayBlock else { throw .mustOffload }
        DiskWait.admitLargeBlock()
    }

    func multiRead(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        let lsn = try readPosition(&call)
        guard let keys = try RequestFields.reading({ () throws(WireError) in try fields.array(.keys) }) else {
            throw DocumentError(.badRequest, "Missing 'collection' or 'keys' field", details: [.init("field", "keys")])
        }
        var reader = MessagePackReader(keys)
        let keyCount = (try? reader.readArrayHeader()) ?? 0
        if !mayBlock && keyCount > Self.inlineItemCountMax { throw .mustOffload }
        let found = try collection(call, session, create: false, missing: "Missing 'collection' or 'keys' field")
        let mark = begin(.success, call, lsn: lsn, output)
        if let found {
            let limit = policy.frameByteCountMax
            do throws(DocumentError) {
                _ = try worker.multiRead(
                    found, keys: keys, at: lsn, shape: try fields.shape(session), mayBlock: mayBlock,
                    byteCountMax: mayBlock ? limit : min(limit, Self.inlineResponseByteCountMax),
                    into: output, transaction: call.transaction)
            } catch {
                guard error.code == .resultTooLarge else { throw error }
                if !mayBlock { throw .mustOffload }
                throw DocumentError(
                    .resultTooLarge, "The documents exceed \(limit) bytes: request fewer keys at a time (max-frame)",
                    details: [.init("limit", .int(Int64(limit)))])
            }
        } else {
            output.writeArrayHeader(keyCount)
            for _ in 0..<keyCount { output.writeNil() }
        }
        try checkSize(mark, output)
        end(mark, session, output)
        return .responded(hold: 0, commitCount: 0)
    }

    /// The id of the collection of a request that names it alone, by text, if the request before named the same one.
    @inline(__always)
    private func lastCollectionID(_ session: Session) -> UInt32? {
        // A revision needs the collection's base.
        guard !fields.has(.database), !fields.has(.rev), let value = fields.raw(.collection), value[0] & 0xE0 == 0xA0 else {
            return nil
        }
        let name = Bytes(rebasing: value[1...])
        if session.database.isEmpty { return worker.lastCollectionID(database: Bytes(start: nil, count: 0), name: name) }
        return session.database.span.withUnsafeBytes { worker.lastCollectionID(database: $0, name: name) }
    }
}
