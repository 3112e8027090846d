import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// Turns the rows of a `$merge` into the operations of a batch.
///
/// A document is read without a latch. Its operation is conditional on the revision that was read,
/// or on its absence, so a write in between makes the operation fail and is never lost.
struct MergeOperations {
    private let destination: Destination
    private let merge: Destination.Merge
    private let store: DocumentStore
    /// The unique index on the fields of `on` is sparse, and so does not identify null.
    private let isSparse: Bool
    private let filter: RowBuffer
    private let work: WorkClock

    /// `collection`: nil if it does not exist yet.
    init(_ destination: Destination, _ collection: Collection?, _ store: DocumentStore, _ work: WorkClock) throws(DocumentError) {
        (self.destination, merge, self.store, self.work) = (destination, destination.merge!, store, work)
        filter = RowBuffer(work.context)
        let on: [FieldPath] = merge.on
        let unique: [IndexDefinition] = (collection?.secondaryIndexes ?? []).filter { $0.state == .ready }.map(\.definition)
            .filter {
                $0.isUnique && $0.filter == nil && $0.keys.count == on.count && $0.keys.allSatisfy { on.contains($0.path) }
                    && $0.collation.agrees(with: work.collation)
            }
        guard on.isEmpty || !unique.isEmpty else {
            throw destination.refuse(
                "needs a unique index of '\(destination.collection)' on exactly the fields of 'on', with the pipeline's collation"
            )
        }
        isSparse = unique.allSatisfy(\.isSparse)
    }

    /// Appends the operation for a row; false if there is none. Reads at `lsn` or later.
    func append(_ row: ValueBytes, in collection: Collection, at lsn: LSN, to batch: RowBuffer) throws(DocumentError) -> Bool {
        let hasID: Bool = DocumentKey.withKey(of: findValue("_id", in: row) ?? .none) { $0 != nil }
        if merge.on.isEmpty, hasID, merge.whenMatched == .replace, merge.whenNotMatched == .insert {
            try write("put", row, key: nil, revision: nil, to: batch)
            return true
        }
        var isWritten: Bool?
        if !merge.on.isEmpty || hasID {
            var request = MatchRequest()
            request.atLeast = lsn
            let scan: MatchScan = try MatchScan(store, collection, try identifier(of: row), request)
            var clock = StepClock(StepBudget(nanoseconds: .max), deadline: work.deadline)
            _ = try scan.each(&clock, work.context) { stored throws(DocumentError) in
                isWritten = try append(row, matching: stored, to: batch)
                return .done
            }
        }
        if let isWritten { return isWritten }
        if merge.whenNotMatched == .fail {
            throw failure(.conflict, "finds no document for a row, and 'whenNotMatched' is \"fail\"")
        }
        if merge.whenNotMatched == .insert { try write("create", row, key: nil, revision: nil, to: batch) }
        return merge.whenNotMatched == .insert
    }

    private func append(_ row: ValueBytes, matching stored: DocumentView, to batch: RowBuffer) throws(DocumentError) -> Bool {
        if merge.whenMatched == .keepExisting { return false }
        if merge.whenMatched == .fail {
            throw failure(.duplicate, "finds document '\(stored.key.idText)', and 'whenMatched' is \"fail\"")
        }
        let document: ValueBytes = try merge.update?.apply(to: stored, row) ?? row
        if let id = findValue("_id", in: document), !DocumentKey.isKey(stored.key, of: id) {
            throw destination.refuse(
                "would change the '_id' of document '\(stored.key.idText)': remove '_id' from the rows with $unset")
        }
        try write("put", document, key: stored.key, revision: stored.revision, to: batch)
        return true
    }

    /// The filter that finds the document of a row.
    private func identifier(of row: ValueBytes) throws(DocumentError) -> CompiledFilter {
        filter.release()
        filter.output.writeMapHeader(max(1, merge.on.count))
        if merge.on.isEmpty {
            filter.output.writeString("_id")
            try filter.append(findValue("_id", in: row)!)
        }
        for path in merge.on {
            var value: ValueBytes = row
            for index in 0..<path.segmentCount where !value.isArray {
                value = path.text[path.segmentRange(index)].withUnsafeBytes { ExpressionProgram.field(value, $0) }
            }
            guard !value.isArray, !(isSparse && value.isNullOrMissing) else {
                throw destination.refuse(
                    "cannot identify a document by a value of type \(value.typeName) in '\(String(decoding: path.text, as: UTF8.self))'"
                )
            }
            try filter.reserve(path.text.count + value.count)
            path.text.withUnsafeBytes { filter.output.writeString(bytes: $0) }
            filter.output.writeMapHeader(1)
            filter.output.writeString("$eq")
            if value.isEmpty { filter.output.writeNil() } else { filter.output.append(value) }
        }
        var subject = FilterSubject(times: .stored)
        subject.collation = merge.on.isEmpty ? .binary : work.collation
        return try CompiledFilter.compile(filter.bytes, on: subject, limits: .storedValues)
    }

    private func write(
        _ operation: StaticString, _ document: ValueBytes, key: ValueBytes?, revision: Revision?, to batch: RowBuffer
    )
        throws(DocumentError)
    {
        try batch.reserve(document.count + (key?.count ?? 0))
        let output: OutputBytes = batch.output
        output.writeMapHeader(2 + (key == nil ? 0 : 1) + (revision == nil ? 0 : 1))
        output.writeString("op")
        output.writeString(operation)
        output.writeString("data")
        output.append(document)
        if let key {
            output.writeString("key")
            output.writeID(key: key)
        }
        if let revision {
            output.writeString("if_match")
            output.writeUInt(revision)
        }
    }

    private func failure(_ code: ErrorCode, _ what: String) -> DocumentError {
        let error: DocumentError = destination.refuse(what)
        return DocumentError(code, error.message, details: error.details)
    }
}
