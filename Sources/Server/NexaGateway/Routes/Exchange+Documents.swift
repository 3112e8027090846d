/// Operations on one document: create, read, replace, change, delete.

import HTTPTypes
import NIOCore
import NexaCommands
import NexaDocumentModel
import NexaDocuments
import NexaServer
import NexaWire

extension Exchange {
    // MARK: POST /collections/{c}

    func create(in target: Target) async throws(Problem) -> Answer {
        try checkTagless()
        let preference = Preference(request.headers[.prefer])
        if !parameters.isEmpty { try checkShape(isReturned: preference == .representation, by: "Prefer: return=representation") }
        let text = try await body()
        let create = try await work(on: text.readableBytes) { () throws(Problem) in try createFrame(target, text) }
        return try await created(try await ask(create, isWrite: true), target, preference)
    }

    private func createFrame(_ target: Target, _ text: ByteBuffer) throws(Problem) -> OutputBytes {
        var create = nodeRequest(.create, capacity: text.readableBytes + 256)
        create.add(target, self)
        try create.addDocument("data", text)
        create.addReturnsID()
        try create.addWriteOptions(self)
        return create.frame()
    }

    private func created(_ frame: LocalFrame, _ target: Target, _ preference: Preference?) async throws(Problem) -> Answer {
        let id: DocumentKey = try frame.payload.withMessagePack { (reader: inout MessagePackReader) throws(MessagePackError) in
            try reader.readKey()
        }
        var answer: Answer
        if preference == .minimal {
            answer = finish(Answer(status: 201), frame)
            answer.fields[.preferenceApplied] = Preference.minimal.applied
        } else if preference == .representation, let read = try? await document(target, id: id, status: 201) {
            answer = read
            answer.fields[.preferenceApplied] = Preference.representation.applied
        } else {
            // The document is stored, even if reading it back fails.
            answer = try self.id(of: frame, in: target, "Document inserted", status: 201)
        }
        answer.fields[.location] = Location.document(id, in: target, database: database)
        answer.revision = revision(writtenBy: frame, in: target)
        return answer
    }

    // MARK: GET

    @inline(__always)
    func read(_ target: Target, id: DocumentKey) async throws(Problem) -> Answer {
        guard request.headers.contains(.ifMatch) || request.headers.contains(.ifNoneMatch) else {
            return try await document(target, id: id, status: 200)
        }
        return try await readConditionally(target, id: id)
    }

    private func readConditionally(_ target: Target, id: DocumentKey) async throws(Problem) -> Answer {
        let (ifMatch, ifNoneMatch) = (try condition(.ifMatch), try condition(.ifNoneMatch))
        var answer = try await document(target, id: id, status: 200)
        guard let revision = answer.revision else { return answer }
        if let allowed = ifMatch?.revisions, !allowed.contains(revision) { throw Self.otherRevision }
        guard ifNoneMatch?.matches(revision) == true else { return answer }
        answer.status = 304
        answer.body = .none
        answer.type = nil
        return answer
    }

    /// Reads a document with its revision.
    func document(_ target: Target, id: DocumentKey, status: Int) async throws(Problem) -> Answer {
        let frame = try await ask(try readFrame(target, id))
        guard frame.type == .success else { throw Self.noDocument(id) }
        let isBare = try parameters.flag("bare") ?? false
        let showsRevision = try parameters.flag("rev") ?? false
        let (text, revision) = try await work(on: frame.payload.readableBytes) { () throws(Problem) in
            try json(of: frame, in: target, isBare: isBare, showsRevision: showsRevision)
        }
        var answer = finish(Answer(status: status, json: text), frame)
        answer.revision = revision
        return answer
    }

    private func json(
        of frame: LocalFrame, in target: Target, isBare: Bool, showsRevision: Bool
    ) throws(Problem) -> (text: OutputBytes, revision: UInt64?) {
        let body = jsonBody(capacity: frame.payload.readableBytes * 2 + 192)
        if !isBare {
            beginResult(in: target, body)
            body.append(",\"document\":")
        }
        let revision = try frame.payload.withMessagePack { (reader: inout MessagePackReader) throws(MessagePackError) in
            try body.appendDocument(&reader, showsRevision: showsRevision)
        }
        if !isBare { body.append("}") }
        return (body.output, revision)
    }

    /// `isWhole`: with the vector, whatever the parameters say.
    func readFrame(_ target: Target, _ id: DocumentKey, isWhole: Bool = false) throws(Problem) -> OutputBytes {
        let includesVector = try parameters.flag("include_vector") ?? true
        var read = nodeRequest(.read)
        read.add(target, self)
        read.add("key", id: id)
        read.add("rev", true)
        if !isWhole && !includesVector { read.add("include_vector", false) }
        try read.addReadOptions(self)
        return read.frame()
    }

    /// The answer to a write of one document that the gateway sends as a batch of one: the node's own answer describes a batch.
    func written(
        _ frame: LocalFrame, _ target: Target, _ id: DocumentKey, _ message: StaticString, status: Int
    ) throws(Problem) -> Answer {
        let body = jsonBody()
        beginResult(in: target, body)
        body.append(",\"document_id\":")
        body.append(id: id)
        body.append(message: message)
        if let revision = revision(writtenBy: frame, in: target) { body.append(string: ",\"_rev\":\(revision)") }
        body.append("}")
        var answer = finish(Answer(status: status, json: body.output), frame)
        if status == 201 { answer.fields[.location] = Location.document(id, in: target, database: database) }
        addTag(of: frame, in: target, to: &answer)
        return answer
    }

    /// Adds the document's new tag. The answer to a PUT has none, because the stored document has fields that the client did
    /// not send (RFC 9110, 9.3.4).
    private func addTag(of frame: LocalFrame, in target: Target, to answer: inout Answer) {
        if method != .put { answer.revision = revision(writtenBy: frame, in: target) }
    }

    /// That of the document which the response acknowledges.
    private func revision(writtenBy frame: LocalFrame, in target: Target) -> Revision? {
        guard let lsn: UInt64 = frame.token?.lsn else { return nil }
        let base: RevisionBase = node.store.catalog.revisionBase(
            of: (target.database ?? database).flatMap { $0.isEmpty ? nil : $0 } ?? CatalogView.defaultDatabase, at: lsn)
        return base.revision(at: lsn)
    }

    // MARK: PATCH, DELETE

    /// Updates a document: the body holds fields to replace, or update operators or a pipeline if its type says so.
    func update(_ target: Target, id: DocumentKey, _ text: ByteBuffer) async throws(Problem) -> Answer {
        let ifMatch = try writeCondition()
        let revision = try await revision(ifMatch, target, id)
        // With If-Match: * the document has to exist.
        let upserts = try parameters.flag("upsert") == true && ifMatch == nil
        let request = try await work(on: text.readableBytes) { () throws(Problem) in
            try updateFrame(target, id, ifMatch: revision, upserts: upserts, text)
        }
        let frame = try await write(request, id, ifMatch)
        var answer = try self.id(of: frame, in: target, "Document updated")
        addTag(of: frame, in: target, to: &answer)
        return answer
    }

    private func updateFrame(
        _ target: Target, _ id: DocumentKey, ifMatch: UInt64?, upserts: Bool, _ text: ByteBuffer
    ) throws(Problem) -> OutputBytes {
        var update = nodeRequest(.update, capacity: text.readableBytes + 256)
        update.add(target, self)
        update.add("key", id: id)
        let usesOperators = request.headers[.contentType].map(MediaType.essence) == MediaType.operators
        try update.add("updates") { output throws(Problem) in
            let start = output.byteCount
            if usesOperators, text.readableBytesView.first(where: { $0 > 0x20 }) == UInt8(ascii: "[") {
                return try RequestJSON.parse(text, into: output)
            }
            try NodeRequest.write(document: text, into: output)
            try Self.checkUpdates(UnsafeRawBufferPointer(rebasing: output.bytes[start...]), usesOperators)
        }
        if let ifMatch { update.add("if_match", ifMatch) }
        if upserts { update.add("upsert", true) }
        update.addReturnsID()
        try update.addWriteOptions(self)
        return update.frame()
    }

    /// Fields to replace and update operators have different media types. So a field name from untrusted input that begins with
    /// `$` never acts as an operator.
    private static func checkUpdates(_ updates: UnsafeRawBufferPointer, _ usesOperators: Bool) throws(Problem) {
        var reader = MessagePackReader(updates)
        guard let count = try? reader.readMapHeader(), count > 0, let name = try? reader.readStringBytes() else { return }
        if (name.first == UInt8(ascii: "$")) == usesOperators { return }
        let text = String(decoding: name.prefix(64), as: UTF8.self)
        throw Problem(
            .badUpdate,
            usesOperators
                ? "'\(text)' is not an update operator: send replacement fields as \(MediaType.json)"
                : "Update operators like '\(text)' must be sent as \(MediaType.operators)",
            details: [.init(usesOperators ? "path" : "operator", .string(text))])
    }

    func delete(_ target: Target, id: DocumentKey) async throws(Problem) -> Answer {
        let ifMatch = try writeCondition()
        var delete = nodeRequest(.delete)
        delete.add(target, self)
        delete.add("key", id: id)
        if let revision = try await revision(ifMatch, target, id) { delete.add("if_match", revision) }
        delete.addReturnsID()
        try delete.addWriteOptions(self)
        return try self.id(of: try await write(delete.frame(), id, ifMatch), in: target, "Document deleted")
    }

    private func write(_ request: OutputBytes, _ id: DocumentKey, _ ifMatch: EntityTag.Condition?) async throws(Problem)
        -> LocalFrame
    {
        let frame: LocalFrame
        do throws(Problem) {
            frame = try await ask(request, isWrite: true)
        } catch {
            throw Self.asPrecondition(error, ifMatch != nil)
        }
        guard frame.type == .success else {
            throw ifMatch == nil ? Self.noDocument(id) : Self.noSuchDocument
        }
        return frame
    }

    static func noDocument(_ id: DocumentKey) -> Problem {
        Problem(.notFound, "Document not found", details: [.init("document_id", id.value)])
    }
}

extension NodeRequest {
    /// Spares the node from copying the written document into its response.
    fileprivate mutating func addReturnsID() {
        add("return") { (output: OutputBytes) in output.writeString("id" as StaticString) }
    }

    /// Adds JSON text, which has to be an object.
    mutating func addDocument(_ field: StaticString, _ text: ByteBuffer) throws(Problem) {
        try add(field) { output throws(Problem) in try Self.write(document: text, into: output) }
    }

    static func write(document text: ByteBuffer, into output: OutputBytes) throws(Problem) {
        guard text.readableBytes > 0 else { throw Problem(.badPayload, "The body is missing: a JSON object") }
        let start = output.byteCount
        try RequestJSON.parse(text, into: output)
        guard MessagePackReader(output.bytes, position: start).nextKind == .map else {
            throw Problem(.badPayload, "The body must be a JSON object")
        }
    }
}

extension JSONBody {
    /// Appends a document that was requested with its revision, which is the last entry. Answers the revision.
    func appendDocument(_ reader: inout MessagePackReader, showsRevision: Bool) throws(MessagePackError) -> UInt64? {
        let (start, offset) = (reader, output.byteCount)
        let count = try reader.readMapHeader()
        try JSONText.writeEntries(max(0, count - 1), of: &reader, into: output, style: style)
        guard count > 0, try reader.readStringBytes().equals("_rev") else {
            reader = start
            output.truncate(to: offset)
            try JSONText.write(try reader.readRawValue(), into: output, style: style)
            return nil
        }
        let value: UnsafeRawBufferPointer = try reader.readRawValue()
        if showsRevision {
            // In place of the closing brace.
            output.truncate(to: output.byteCount - 1)
            append(count > 1 ? ",\"_rev\":" : "\"_rev\":")
            try JSONText.write(value, into: output, style: style)
            append("}")
        }
        var number = MessagePackReader(value)
        return try number.readUInt64()
    }
}

extension ByteBuffer {
    /// The string in the field `field` of a payload that is a map.
    func text(_ field: StaticString) throws(Problem) -> String? {
        try withMessagePack { (reader: inout MessagePackReader) throws(MessagePackError) in
            for _ in 0..<(try reader.readMapHeader()) {
                let name = try reader.readStringBytes()
                if name.equals(field) {
                    return reader.nextKind == .string ? try reader.readString() : nil
                }
                try reader.skipValue()
            }
            return nil
        }
    }
}
