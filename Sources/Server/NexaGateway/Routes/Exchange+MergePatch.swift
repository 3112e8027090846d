/// PATCH with `application/merge-patch+json`: reads the document, merges the patch and writes the result if the document has
/// not changed meanwhile; otherwise tries again. With `upsert` a missing document is created from the patch.
///
/// A retry reads another document and so writes other data. The node therefore recognizes it by a digest of the patch, the id
/// and whether the write inserts, and answers as it did the first time.

import CSupport
import HTTPTypes
import NIOCore
import NexaServer
import NexaWire

/// A merge patch for one document.
private struct DocumentPatch: Sendable {
    let target: Target
    let id: DocumentKey
    let changes: MessagePackValue
    /// A hash of the id and the changes.
    let hash: UInt64

    /// The operation that replaces `document` at `revision` by the patched one, or inserts it.
    func operation(on stored: (document: MessagePackValue, revision: UInt64)?) -> MessagePackValue {
        // The node recognizes a write-back by these fields, so it gets only those that the patch has.
        let fields: [MessagePackValue.Entry] = (stored?.document.mapValue ?? [])
            .filter { $0.key != "_id" && $0.key != "_created_at" && $0.key != "_updated_at" }
        let merged: MessagePackValue = MergePatch.apply(changes, to: .map(fields))
        let entries: [MessagePackValue.Entry] = [
            .init("op", stored == nil ? "create" : "put"), .init("collection", .string(target.collection)),
            .init("key", id.value), .init("data", merged),
        ]
        return .map(entries + (stored.map { [.init("if_match", .uint($0.revision))] } ?? []))
    }
}

extension Exchange {
    private static let attemptCountMax = 16

    func mergePatch(_ target: Target, id: DocumentKey, _ text: ByteBuffer) async throws(Problem) -> Answer {
        let patch: DocumentPatch = try await work(on: text.readableBytes) { () throws(Problem) in
            let bytes: [UInt8] = try RequestJSON.parse(text)
            guard let changes = bytes.withUnsafeBytes({ try? MessagePackValue(decoding: $0) }), changes.mapValue != nil else {
                throw Problem(.badPayload, "A merge patch for a document must be a JSON object")
            }
            if let given = changes["_id"], DocumentKey(given) != id {
                throw Problem(.badUpdate, "A merge patch cannot change '_id'", details: [.init("path", "_id")])
            }
            let seed: UInt64 = id.bytes.withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, 0) }
            let hash: UInt64 = bytes.withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, seed) }
            return DocumentPatch(target: target, id: id, changes: changes, hash: hash)
        }
        do throws(Problem) { return try await apply(patch, byteCount: text.readableBytes) } catch {
            let isApplied: Bool = try await isAppliedHere(despite: error, target)
            let mayBeRetry: Bool = isApplied || error.status == 404 || error.status == 412 || error.isOfOtherRequest
            guard mayBeRetry, request.headers.contains(.idempotencyKey), let first = try await firstAnswer(to: patch) else {
                throw error
            }
            return first
        }
    }

    private func apply(_ patch: DocumentPatch, byteCount: Int) async throws(Problem) -> Answer {
        let ifMatch = try writeCondition()
        let allowed = ifMatch?.revisions
        // With If-Match the document has to exist.
        let upserts = try parameters.flag("upsert") == true && ifMatch == nil
        for _ in 0..<Self.attemptCountMax {
            let read = try await ask(try readFrame(patch.target, patch.id, isWhole: true))
            let isNew = read.type != .success
            if isNew && !upserts { throw ifMatch == nil ? Self.noDocument(patch.id) : Self.noSuchDocument }
            let frame = try await work(on: byteCount + read.payload.readableBytes) { () throws(Problem) in
                try batchFrame([patch.operation(on: isNew ? nil : try Self.stored(in: read, allowed))], of: patch, inserts: isNew)
            }
            do throws(Problem) { return try patched(try await ask(frame, isWrite: true), patch, isNew: isNew) } catch {
                guard error.isOfState else { throw error }
            }
        }
        throw Problem(.overloaded, "Too many concurrent updates of this document: try again later")
    }

    /// The answer to an earlier attempt, or nil if there was none. An empty batch can only repeat a write.
    private func firstAnswer(to patch: DocumentPatch) async throws(Problem) -> Answer? {
        for inserts in [false, true] {
            do throws(Problem) {
                let response: LocalFrame = try await ask(try batchFrame([], of: patch, inserts: inserts), isWrite: true)
                return try response.payload.number("count") == 1 ? try patched(response, patch, isNew: inserts) : nil
            } catch {
                guard error.isOfOtherRequest, !inserts else { throw error }
            }
        }
        return nil
    }

    private func patched(_ response: LocalFrame, _ patch: DocumentPatch, isNew: Bool) throws(Problem) -> Answer {
        try written(response, patch.target, patch.id, isNew ? "Document inserted" : "Document updated", status: isNew ? 201 : 200)
    }

    /// The document in the response to a READ, if its revision is `allowed`.
    private static func stored(in read: LocalFrame, _ allowed: [UInt64]?) throws(Problem) -> (
        document: MessagePackValue, revision: UInt64
    ) {
        let value = read.payload.withUnsafeReadableBytes { try? MessagePackValue(decoding: $0) }
        guard case .map(var entries)? = value, let last = entries.popLast(), let number = last.value.intValue,
            let revision = UInt64(exactly: number)
        else { throw JSONBody.unreadable }
        if let allowed, !allowed.contains(revision) { throw otherRevision }
        return (.map(entries), revision)
    }

    private func batchFrame(_ operations: [MessagePackValue], of patch: DocumentPatch, inserts: Bool) throws(Problem)
        -> OutputBytes
    {
        let list: [UInt8] = MessagePackValue.array(operations).encoded()
        var batch = nodeRequest(.batchWrite, capacity: list.count + 256)
        if request.headers.contains(.idempotencyKey) {
            // A batch creates the collection that it names, which that of `firstAnswer` must not.
            batch.add("database", optional: patch.target.database ?? database)
        } else {
            batch.add(patch.target, self)
        }
        list.withUnsafeBytes { batch.add("operations", raw: $0) }
        try batch.addWriteOptions(self, digest: patch.hash &+ (inserts ? 1 : 0))
        return batch.frame()
    }
}
