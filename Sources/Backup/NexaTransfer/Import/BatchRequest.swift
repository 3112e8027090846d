import NexaWire

/// Encodes the items of a batch, in parts that are much smaller than the largest frame. Used by one
/// thread.
struct BatchRequest {
    /// The limit of a part, unless it consists of one document.
    static let partByteCount = 2 << 20

    /// That of `NameRules`.
    private static let keyByteCountMax: Int = 1_024

    /// A part whose content is in `documents`.
    struct Part {
        /// The index in the batch of each document's record.
        var records: ContiguousArray<UInt32> = []
        /// The hashes of the ids that its records bring.
        var ids: [UInt64] = []
        /// In a dry run, the index in the batch of the record of each of `ids`.
        var idRecords: [Int] = []
        /// Its records whose ids have a counterpart of a type that `prepare` was given.
        var candidates: [IDMatching.Candidate] = []
        /// The index of the first record for the next part.
        var next: Int
    }

    private let plan: ImportPlan
    private let isDryRun: Bool
    private let encoder: RecordEncoder
    /// The elements of the list to send, without its header.
    private let documents = OutputBytes(capacity: 128 << 10)
    private let scratch = OutputBytes()

    init(_ plan: ImportPlan, columns: [String], importID: ImportID, isDryRun: Bool = false) {
        self.isDryRun = isDryRun
        self.plan = plan
        encoder = RecordEncoder(
            plan.input, columns: columns, idField: plan.idField, importID: plan.mode == .insert ? importID : nil,
            depthMax: plan.mode.documentDepthMax)
    }

    /// Prepares the part after `last` and rejects invalid records. A part without documents is the last one and is not sent.
    /// `checksIDs`: the collection has keys of format 2.
    func prepare(
        _ batch: RecordBatch, after last: Part?, documentByteCountMax: Int, matching types: IDTypes = [], checksIDs: Bool = false
    ) -> Part {
        var part = Part(next: last?.next ?? 0)
        documents.removeAll()
        let partByteCountMax = min(Self.partByteCount, documentByteCountMax)
        while part.next < batch.records.count {
            let index = part.next
            part.next += 1
            let record = batch.record(index)
            if encoder.isBlank(record) { continue }
            if !batch.notes.isEmpty, let note = batch.notes[index] {
                if case .refused(let reason) = note { batch.reject(index, reason) }
                continue
            }
            let start = documents.byteCount
            do throws(RecordProblem) {
                let id = try append(index, of: batch)
                if documents.byteCount > partByteCountMax && !part.records.isEmpty {
                    documents.truncate(to: start)
                    part.next = index
                    return part
                }
                guard documents.byteCount <= documentByteCountMax else {
                    documents.truncate(to: start)
                    throw RecordProblem("the document exceeds the node's size limit")
                }
                let document: UnsafeRawBufferPointer =
                    plan.mode == .insert ? UnsafeRawBufferPointer(rebasing: documents.bytes[start...]) : scratch.bytes
                if checksIDs, id != nil {
                    do throws(RecordProblem) { try encoder.checkIDType(of: document) } catch {
                        documents.truncate(to: start)
                        throw error
                    }
                }
                // Otherwise the node checks the key.
                if isDryRun && id != nil {
                    let length: Int = RecordEncoder.key(of: document)?.bytes.count ?? 0
                    guard (1...Self.keyByteCountMax).contains(length) else {
                        documents.truncate(to: start)
                        throw RecordProblem("its _id has \(length) bytes, and an id has 1 to \(Self.keyByteCountMax)")
                    }
                    part.idRecords.append(index)
                }
                encoder.count(index, of: batch)
                guard batch.firstRecord + UInt64(index) >= batch.committedEnd else {
                    documents.truncate(to: start)
                    batch.outcome.written += 1
                    continue
                }
                part.records.append(UInt32(index))
                guard let id else { continue }
                part.ids.append(id)
                if let candidate = IDMatching.candidate(index, document: document, among: types) {
                    part.candidates.append(candidate)
                }
            } catch {
                encoder.reject(index, of: batch, error)
            }
        }
        batch.outcome.findings.dateColumns = encoder.dateColumns
        batch.outcome.findings.matchedIDCount = batch.matchedIDs.count
        return part
    }

    /// The sorted hashes of the ids in a batch whose first part is `first`, and its candidates. The
    /// records of further parts, which few batches have, are parsed once more for this.
    func ids(of batch: RecordBatch, first: Part, matching types: IDTypes = []) -> (
        hashes: [UInt64], candidates: [IDMatching.Candidate]
    ) {
        var (ids, candidates) = (first.ids, first.candidates)
        for index in first.next..<batch.records.count where !encoder.isBlank(batch.record(index)) {
            scratch.removeAll()
            guard let id = try? encode(index, of: batch, into: scratch) else { continue }
            ids.append(id)
            if batch.notes[index] == nil, let candidate = IDMatching.candidate(index, document: scratch.bytes, among: types) {
                candidates.append(candidate)
            }
        }
        ids.sort()
        return (ids, candidates)
    }

    /// Returns the hash of the record's own id.
    private func encode(_ index: Int, of batch: RecordBatch, into output: OutputBytes) throws(RecordProblem) -> UInt64? {
        try encoder.encode(
            batch.record(index), number: batch.firstRecord + UInt64(index),
            matchedID: batch.matchedIDs.isEmpty ? nil : batch.matchedIDs[index], into: output)
    }

    /// Returns the hash of the record's own id.
    private func append(_ index: Int, of batch: RecordBatch) throws(RecordProblem) -> UInt64? {
        if plan.mode == .insert { return try encode(index, of: batch, into: documents) }
        scratch.removeAll()
        let id = try encode(index, of: batch, into: scratch)
        if plan.mode == .replace {
            documents.writeMapHeader(2)
            documents.writeString("op")
            documents.writeString("put")
            documents.writeString("data")
        } else {
            guard let key = RecordEncoder.find("_id", in: scratch.bytes) else { throw RecordProblem("it has no _id") }
            documents.writeMapHeader(4)
            documents.writeString("op")
            documents.writeString("update")
            documents.writeString("key")
            documents.writeRaw(key)
            documents.writeString("upsert")
            documents.writeBool(true)
            documents.writeString("updates")
            if plan.input.cells.hasPaths {
                documents.writeMapHeader(1)
                documents.writeString("$set")
            }
        }
        documents.writeRaw(scratch.bytes)
        return id
    }

    /// The items of the part that `prepare` has just made.
    var items: UnsafeRawBufferPointer { documents.bytes }

    /// The document of a record.
    func document(_ index: Int, of batch: RecordBatch) -> MessagePackValue? {
        scratch.removeAll()
        // After an error `scratch` is empty, which is no value.
        _ = try? encode(index, of: batch, into: scratch)
        return try? MessagePackValue(decoding: scratch.bytes)
    }
}
