import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaWire

/// Decides which changes a subscription reports, and as what. A pure function of the change and the
/// subscription's position.
package struct ChangeSelector {
    package enum Verdict {
        case skip
        case report(Change)
        /// A collection was renamed to the name of a live query, which has to read it.
        case rescan
    }

    package let scope: ChangeFilter
    package let isLive: Bool
    /// On documents.
    private let filter: CompiledFilter?
    /// On encoded events.
    let eventFilter: CompiledFilter?
    /// The operations that `filter` cannot judge without a before-image.
    package let needingImages: ChangeOperations

    package init(_ scope: ChangeFilter, filter: CompiledFilter? = nil, eventFilter: CompiledFilter? = nil, isLive: Bool = false) {
        (self.scope, self.isLive) = (scope, isLive)
        self.filter = filter?.matchesEverything == false ? filter : nil
        self.eventFilter = eventFilter?.matchesEverything == false ? eventFilter : nil
        let readsOnlyKey: Bool = self.filter.map { $0.fields?.allSatisfy { $0.elementsEqual("_id".utf8) } == true } ?? true
        needingImages = readsOnlyKey ? [] : scope.operations.intersection(isLive ? [.update, .delete] : .delete)
    }

    /// How many times the filters may read each byte of a document.
    var weight: Int {
        [filter, eventFilter].reduce(1) { sum, filter in
            sum + (filter.map { Int($0.program.node_count) + $0.patternSize + ($0.hasExpressions ? 64 : 0) } ?? 0)
        }
    }

    /// A superset of the changes that it reports or refuses.
    package var interest: ChangeInterest {
        let ofEvents: [RequiredEquality] = (eventFilter?.requiredEqualities ?? []).compactMap { equality in
            var equality: RequiredEquality = equality
            guard let prefix = ["fullDocument.", "documentKey."].first(where: { equality.path.starts(with: $0.utf8) }) else {
                return nil
            }
            equality.path.removeFirst(prefix.utf8.count)
            return equality
        }
        // A computed field and the zone of a time are not in the stored bytes, which the router sees.
        let equalities = ((filter?.requiredEqualities ?? []) + ofEvents).filter { equality in
            ComputedFields(path: equality.path.prefix { $0 != UInt8(ascii: ".") }).isEmpty
                && !equality.path.withUnsafeBytes(FilterSubject(times: .stored).holdsTime)
        }
        return ChangeInterest(scope: scope, equalities: equalities, needingImages: needingImages)
    }

    /// `change` is within the scope. While a live query is reading its collection, it skips the
    /// changes beyond `scanKey`, whose result the scan will find.
    package func select(_ change: Change, scanKey: [UInt8]?) throws(DocumentError) -> Verdict {
        if case .release = change.kind { return .skip }
        guard let operation = change.kind.operation else { return isLive ? selectLive(catalog: change) : .report(change) }
        if let scanKey, scanKey.lexicographicallyPrecedes(change.key) { return .skip }
        guard filter != nil else { return .report(change) }
        if change.before == nil, needingImages.contains(operation) {
            throw DocumentError(
                .badRequest,
                "The filter cannot judge a \(change.kind.rawValue) that was written while '\(change.database).\(change.collection ?? "")' "
                    + "had no 'before_images': set them, read the data again and start a new stream",
                details: [.init("field", "filters")])
        }
        let isMatch: Bool = try matches(change.document ?? change.before, key: change.key)
        guard isLive, change.kind == .update, try matches(change.before, key: change.key) != isMatch else {
            return isMatch ? .report(change) : .skip
        }
        var crossing: Change = change
        (crossing.microseconds, crossing.note, crossing.cause) = (change.time, .none, .update)
        if isMatch {
            (crossing.kind, crossing.before) = (.insert, nil)
        } else {
            (crossing.kind, crossing.document) = (.delete, nil)
        }
        return .report(crossing)
    }

    private func selectLive(catalog change: Change) -> Verdict {
        guard let newName = change.newName else { return .report(change) }
        if scope.matches(newName) { return .rescan }
        var drop: Change = change
        (drop.kind, drop.newName) = (.dropCollection, nil)
        return .report(drop)
    }

    private func matches(_ document: DocumentView?, key: UnsafeRawBufferPointer) throws(DocumentError) -> Bool {
        guard let filter else { return true }
        if let document { return try filter.evaluate(document) }
        let stub = OutputBytes(capacity: 32 + key.count)
        defer { withExtendedLifetime(stub) {} }
        stub.writeStub(key: key)
        return try filter.evaluate(DocumentView(key: key, bytes: stub.bytes, flags: [], lsn: 0))
    }

    static func missingImages(_ name: CollectionName, exists: Bool, isLive: Bool) -> DocumentError {
        let need: String =
            isLive
            ? "A live query needs the old document of each update and delete"
            : "To apply 'filters' to a delete, a change stream needs the old document"
        return DocumentError(
            .badRequest,
            "\(need): "
                + (exists ? "set 'before_images' on the collection" : "create with 'before_images' the missing collection")
                + " '\(name.database).\(name.collection)'"
                + (isLive ? "" : ", or leave \"delete\" out of 'operations'"), details: [.init("field", "filters")])
    }
}

extension OutputBytes {
    /// All that is known of a deleted document without its before-image.
    func writeStub(key: UnsafeRawBufferPointer) {
        writeMapHeader(1)
        writeString("_id")
        writeID(key: key)
    }
}
