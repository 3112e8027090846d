import NIOCore
import NexaWire

// Changes to the documents that match a filter, carried out by the node. An empty filter matches all documents. Operators and
// plain fields are those of `update`.

extension NexaCollection {
    // MARK: The first document that matches, in the order of `sort`

    /// Changes the first document that matches. With `upsert`, if none matches, a new document is made from the equality
    /// conditions of the filter and the updates. `anyOrder` takes any match instead of the first by key, which
    /// can spare reading the others.
    @discardableResult
    public func updateOne(
        _ filter: Document, _ updates: Document, sort: [QueryOptions.Order] = [], upsert: Bool = false, hint: String? = nil,
        collation: Collation? = nil, anyOrder: Bool = false
    ) async throws(NexaError) -> UpdateResult {
        let request = Request.updateByFilter(
            database: database, collection: name, filters: filter, sort: sort.value, upsert: upsert.trueOrNil, hint: hint,
            updates: .document(updates), anyOrder: anyOrder.trueOrNil
        ).collated(collation)
        return try await changeOne(keyed(request, upsert: upsert))
    }

    /// Replaces the first document that matches by a whole document, which keeps the key.
    @discardableResult
    public func replaceOne(
        _ filter: Document, _ element: Element, sort: [QueryOptions.Order] = [], upsert: Bool = false, hint: String? = nil,
        collation: Collation? = nil, anyOrder: Bool = false
    ) async throws(NexaError) -> UpdateResult {
        let request = Request.updateByFilter(
            database: database, collection: name, filters: filter, sort: sort.value, upsert: upsert.trueOrNil, hint: hint,
            data: try encode(element), anyOrder: anyOrder.trueOrNil
        ).collated(collation)
        return try await changeOne(keyed(request, upsert: upsert))
    }

    /// Deletes the first document that matches. Answers whether there was one.
    @discardableResult
    public func deleteOne(
        _ filter: Document, sort: [QueryOptions.Order] = [], hint: String? = nil, collation: Collation? = nil,
        anyOrder: Bool = false
    ) async throws(NexaError) -> Bool {
        try await changeOne(
            .deleteByFilter(
                database: database, collection: name, filters: filter, sort: sort.value, hint: hint, anyOrder: anyOrder.trueOrNil
            ).collated(collation)
        )
        .matched > 0
    }

    /// Does what `updateOne` does, and answers the document from before or after the change; nil if there was none.
    @discardableResult
    public func findOneAndUpdate(
        _ filter: Document, _ updates: Document, returning: ReturnedDocument = .before, sort: [QueryOptions.Order] = [],
        projection: QueryOptions.Projection? = nil, upsert: Bool = false, hint: String? = nil, collation: Collation? = nil,
        anyOrder: Bool = false
    ) async throws(NexaError) -> Element? {
        let request = Request.updateByFilter(
            database: database, collection: name, filters: filter, sort: sort.value, upsert: upsert.trueOrNil, hint: hint,
            updates: .document(updates), returning: returning.rawValue, projection: projection?.value,
            anyOrder: anyOrder.trueOrNil
        ).collated(collation)
        return try await findAndChange(keyed(request, upsert: upsert))
    }

    /// Does what `replaceOne` does, and answers the document from before or after the change; nil if there was none.
    @discardableResult
    public func findOneAndReplace(
        _ filter: Document, _ element: Element, returning: ReturnedDocument = .before, sort: [QueryOptions.Order] = [],
        projection: QueryOptions.Projection? = nil, upsert: Bool = false, hint: String? = nil, collation: Collation? = nil,
        anyOrder: Bool = false
    ) async throws(NexaError) -> Element? {
        let request = Request.updateByFilter(
            database: database, collection: name, filters: filter, sort: sort.value, upsert: upsert.trueOrNil, hint: hint,
            data: try encode(element), returning: returning.rawValue, projection: projection?.value, anyOrder: anyOrder.trueOrNil
        ).collated(collation)
        return try await findAndChange(keyed(request, upsert: upsert))
    }

    /// Deletes the first document that matches, and answers it; nil where there was none.
    @discardableResult
    public func findOneAndDelete(
        _ filter: Document, sort: [QueryOptions.Order] = [], projection: QueryOptions.Projection? = nil, hint: String? = nil,
        collation: Collation? = nil, anyOrder: Bool = false
    ) async throws(NexaError) -> Element? {
        try await findAndChange(
            .deleteByFilter(
                database: database, collection: name, filters: filter, sort: sort.value, hint: hint, returning: "before",
                projection: projection?.value, anyOrder: anyOrder.trueOrNil
            ).collated(collation))
    }

    // MARK: All that match

    /// Changes every document that matches.
    ///
    /// The node works in the order of keys, in batches. Each batch is atomic, the whole change is not. If the time limit passes
    /// or something fails after some documents were changed, the error is `incompleteWrite`: its `details` hold how many
    /// documents were `matched` and `modified`, and the same call with their `next` as `startAfter` continues from there.
    /// If the last request may have been applied, the error keeps its own kind, and has no `next`.
    @discardableResult
    public func updateMany(
        _ filter: Document, _ updates: Document, upsert: Bool = false, startAfter: (any KeyConvertible)? = nil,
        hint: String? = nil,
        collation: Collation? = nil
    ) async throws(NexaError) -> UpdateResult {
        let request = Request.updateByFilter(
            database: database, collection: name, filters: filter, hint: hint, updates: .document(updates), many: true
        ).collated(collation)
        return try await changeMany(request, startAfter?.keyValue, upsert: upsert)
    }

    /// Deletes every document that matches, in batches as `updateMany`, and answers how many it deleted.
    @discardableResult
    public func deleteMany(
        _ filter: Document, startAfter: (any KeyConvertible)? = nil, hint: String? = nil, collation: Collation? = nil
    ) async throws(NexaError) -> Int {
        let request = Request.deleteByFilter(database: database, collection: name, filters: filter, hint: hint, many: true)
            .collated(collation)
        return try await changeMany(request, startAfter?.keyValue).matched
    }

    // MARK: Requests

    func changeOne(_ request: Request) async throws(NexaError) -> UpdateResult {
        var progress = ChangeProgress(startAfter: nil)
        try progress.count(await client.write(request).document())
        return progress.result
    }

    private func findAndChange(_ request: Request) async throws(NexaError) -> Element? {
        try await client.write(request).document()["document"]?.documentValue?.decode(Element.self)
    }

    /// Each request is a write of its own, with its own operation id. All of them share one time limit.
    func changeMany(
        _ request: Request, _ startAfter: DocumentValue?, upsert: Bool = false
    ) async throws(NexaError) -> UpdateResult {
        var request = request
        var progress = ChangeProgress(startAfter: startAfter)
        let budget = client.timeoutNanoseconds
        let deadline = budget.map { NIODeadline.now().uptimeNanoseconds &+ $0 } ?? .max
        // This part of the time limit is kept for the node's last answer, which says how far the change has come.
        let answerNanoseconds = min((budget ?? 0) / 4, 1_000_000_000)
        request.answerMilliseconds = Int(answerNanoseconds / 1_000_000)
        while true {
            var next = request
            next.add("start_after", progress.next)
            // What matched in an earlier request may be all that matches: then nothing is inserted.
            if upsert && progress.matched == 0 {
                next.add("upsert", true)
                next = try keyed(next, upsert: true)
            }
            do throws(NexaError) {
                if try progress.take(await client.write(next, deadline: deadline).document()) { return progress.result }
                guard NIODeadline.now().uptimeNanoseconds < deadline - answerNanoseconds else {
                    throw NexaError(.timeout, "the operation timed out")
                }
            } catch {
                throw client.scope == nil ? progress.ended(by: error) : client.failedWrite(error)
            }
        }
    }
}
