import NexaWire

/// The result of an update or a replacement by filter.
public struct UpdateResult: Sendable, Hashable {
    /// Documents that matched the filter.
    public let matched: Int
    /// Documents that the update really changed.
    public let modified: Int
    /// The key of the document that an upsert created.
    public let upsertedIDValue: DocumentValue?
    /// That key as text, such as `Long('7')` if it is not a string.
    public var upsertedID: String? { upsertedIDValue?.keyText }
}

/// Which version of the document a find-and-change answers.
public enum ReturnedDocument: String, Sendable {
    case before, after
}

/// The progress of a change of many documents, summed over all of its requests. Pure.
package struct ChangeProgress {
    package private(set) var matched = 0
    package private(set) var modified = 0
    package private(set) var upsertedID: DocumentValue?
    /// All documents up to this key are done; nil: none yet.
    package private(set) var next: DocumentValue?

    package init(startAfter: DocumentValue?) { next = startAfter }

    /// Adds the counts of an answer, or of the details of an error.
    package mutating func count(_ answer: Document) throws(NexaError) {
        guard let modified = (answer["deleted"] ?? answer["modified"])?.intValue else {
            throw NexaError(.protocolViolation, "The response lacks a document count")
        }
        matched += answer["matched"]?.intValue ?? modified
        self.modified += modified
        upsertedID = answer["upserted_id"].flatMap { $0.isNull ? Optional.none : Optional.some($0) }
        if let key = answer["next"], key.keyText != nil { next = key }
    }

    /// Adds the counts of an answer. True: all documents are done; false: the next request has to continue after `next`.
    package mutating func take(_ answer: Document) throws(NexaError) -> Bool {
        try count(answer)
        if answer["done"]?.boolValue == true { return true }
        guard answer["next"]?.keyText != nil else {
            throw NexaError(.protocolViolation, "The node stopped a write without returning its position")
        }
        return false
    }

    package var result: UpdateResult { UpdateResult(matched: matched, modified: modified, upsertedIDValue: upsertedID) }

    /// The error for the caller when a request failed: `error` itself if no document was changed before it.
    /// A request that may have been applied keeps the kind of its error, and gets no `next`:
    /// resuming there would change its documents twice.
    package func ended(by error: NexaError) -> NexaError {
        var progress = self
        // If a document refuses the update, the node's error holds the counts from before it.
        if let details = error.details, details["next"] != nil { try? progress.count(details) }
        guard progress.matched > 0, let next = progress.next else { return error }
        var details: Document = ["matched": .int(Int64(progress.matched)), "modified": .int(Int64(progress.modified))]
        let isInDoubt: Bool = [.unknownOutcome, .cancelled, .writeConcern].contains(error.kind)
        if !isInDoubt { details["next"] = next }
        return NexaError(
            isInDoubt ? error.kind : .incompleteWrite,
            "\(progress.matched) documents were processed, up to the key '\(next.keyText ?? "")', before this error: \(error.message)",
            code: error.code, isTimeout: error.isTimeout, details: details)
    }
}
