import NexaBlockingClient
import NexaShell
import NexaWire

/// Commands on a collection.
extension ShellSession {
    /// Runs a find. If it shows only one page, `pending` stores the query for the next page, which `it` requests.
    mutating func runFind(_ find: ShellCommand.Find) throws -> Int {
        pending = nil
        guard find.limit == nil, !find.isWhole, let findLimit else { return try query(payload(find.fields + readFields)) }
        var page = find
        // Requests one more document than it shows, to know whether there are more.
        page.limit = findLimit + 1
        // The next page begins after the last key of this one.
        if find.sort == nil, !ordersByDistance(find.filters) { page.sort = [["_id", 1]] }
        var (shown, hasMore, last) = (Int64(0), false, MessagePackValue.null)
        let count = try query(payload(page.fields + readFields)) { document in
            hasMore = shown == findLimit
            if !hasMore {
                last = document
                shown += 1
            }
            return !hasMore
        }
        if hasMore {
            pending = find.following(last, shown: shown)
            Console.note("more results: type it to show them; .limit(n) sets how many")
        }
        return count
    }

    mutating func runMore() throws -> Int {
        guard let pending else { throw Failure.usage("there is no find to continue") }
        return try runFind(pending)
    }

    func runOnCollection(_ command: ShellCommand) throws -> Int {
        switch command {
        case .findOne(let find):
            var document = MessagePackValue.null
            try documents(of: .query, payload(find.fields + readFields)) { document = $0 }
            return try show(document)
        case .count(let find):
            let answer = try send(.count, find.fields + readFields)
            return try show(answer["count"] ?? answer)
        case .distinct(let collection, let field, let filters, let options):
            var fields = Self.name(collection) + [.init("field", .string(field))]
            if let filters { fields.append(.init("filters", filters)) }
            let answer = try send(.distinct, fields + (options?.mapValue ?? []) + readFields)
            return try show(answer["values"] ?? answer)
        case .explain(let find): return try showPlans(try send(.explain, find.fields + readFields))
        case .explainAggregate(let collection, let pipeline, let options):
            return try show(try send(.explain, Self.name(collection) + [.init("pipeline", pipeline)] + readFields, options))
        case .get(let collection, let key): return try show(try send(.read, Self.name(collection, key) + readFields))
        case .insert(let collection, let document, let options):
            let response = try send(.create, Self.name(collection) + [.init("data", document)], options)
            return try show(Self.document(created: response))
        case .insertMany(let collection, let documents, let options):
            return try showWrite(try send(.batchWrite, Self.name(collection) + [.init("documents", documents)], options))
        case .put(let collection, let key, let document, let options):
            var operation: [MessagePackValue.Entry] = [.init("op", "put"), .init("key", key.value), .init("data", document)]
            var fields: [MessagePackValue.Entry] = Self.name(collection)
            for option in options?.mapValue ?? [] {
                if ShellWords.putConditions.contains(option.key.stringValue ?? "") {
                    operation.append(option)
                } else {
                    fields.append(option)
                }
            }
            return try showWrite(try send(.batchWrite, fields + [.init("operations", [.map(operation)])]))
        case .update(let collection, let key, let updates, let options):
            return try show(try send(.update, Self.name(collection, key) + [.init("updates", updates)], options))
        case .delete(let collection, let key, let options):
            return try show(try send(.delete, Self.name(collection, key), options))
        case .byFilter(let type, let fields): return try change(type, fields)
        case .bulkWrite(let bulk): return try runBulkWrite(bulk)
        case .createIndex(let collection, let keys, let options): return try createIndex(collection, keys, options)
        case .dropIndex(let collection, let name):
            return try show(try send(.dropIndex, Self.name(collection) + [.init("name", .string(name))]))
        case .showIndexes(let collection): return try listIndexes(collection)
        case .aggregate(let collection, let pipeline, let options):
            let fields = Self.name(collection) + [.init("pipeline", pipeline)]
            if let last = pipeline.arrayValue?.last, last["$out"] ?? last["$merge"] != nil {
                return try show(try send(.materialize, fields, options))
            }
            return try query(payload(fields + readFields, options), type: .aggregate)
        case .drop(let collection, let options): return try show(try send(.dropCollection, Self.name(collection), options))
        case .alter(let type, let fields): return try show(try send(type, [], fields))
        case .describe(let collection):
            let names: [MessagePackValue] =
                try collection.map { [.string($0)] } ?? send(.listCollections)["collections"]?.arrayValue ?? []
            let described: [MessagePackValue] = try names.map { try send(.describeCollection, [.init("collection", $0)]) }
            return try results.write { writer in for row in described { writer.add(row) } }
        case .stats(let collection): return try show(try send(.collectionStats, Self.name(collection)))
        case .vectorSearch(let collection, let vector, let options):
            return try show(try send(.vectorSearch, Self.search(collection, vector) + readFields, options))
        case .explainVectorSearch(let collection, let vector, let options):
            return try show(try send(.explain, Self.search(collection, vector) + readFields, options))
        case .textSearch(let type, let collection, let fields):
            let response: MessagePackValue = try send(type, Self.name(collection) + readFields, fields)
            return try results.write { writer in for row in response.arrayValue ?? [response] { writer.add(row) } }
        default: preconditionFailure("not a command on a collection")
        }
    }

    static var cancelled: ClientError { .refused(Refusal(payload: ["code": "CANCELLED", "error": "The request was cancelled"])) }

    private func change(_ type: MessageType, _ request: MessagePackValue) throws -> Int {
        var totals: [String: Int64] = [:]
        let last: MessagePackValue = try change(type, request, adding: &totals)
        if request["return"] != nil, let document = last["document"] { return try show(document) }
        var shown: [MessagePackValue.Entry] = ["matched", "modified", "deleted"].compactMap { name in
            totals[name].map { .init(key: .string(name), value: .int($0)) }
        }
        if let id = last["upserted_id"] { shown.append(.init("upserted_id", id)) }
        if last["next"] == nil { return try show(.map(shown)) }
        _ = try show(.map(shown + [.init("done", .bool(false))]))
        throw Self.cancelled
    }

    /// Updates or deletes documents by a filter. For very many documents this takes several requests,
    /// each of which continues where the previous one stopped. Returns the last response, which has
    /// `next` if the change was cancelled.
    func change(_ type: MessageType, _ request: MessagePackValue, adding totals: inout [String: Int64]) throws -> MessagePackValue
    {
        var next: MessagePackValue?
        var hasMatched: Bool = false
        func count(_ response: MessagePackValue) {
            for name in ["matched", "modified", "deleted"] {
                if let count = response[name]?.intValue { totals[name, default: 0] += count }
            }
        }
        while true {
            // What matched in an earlier request may be all that matches: then nothing is inserted.
            let fields = (request.mapValue ?? []).filter {
                (next == nil || $0.key != "start_after") && !(hasMatched && $0.key == "upsert")
            }
            let answer: MessagePackValue
            do {
                answer = try send(type, fields + (next.map { [.init("start_after", $0)] } ?? []))
            } catch ClientError.refused(let refusal) {
                // The batches before the failure were written.
                count(refusal.payload)
                throw ClientError.refused(refusal)
            }
            count(answer)
            hasMatched = hasMatched || answer["matched"]?.intValue ?? 0 > 0
            next = answer["next"]
            // The node responds to CANCEL with its progress, as it does at its time limit.
            if next == nil || connection.isCancelled { return answer }
        }
    }

    private static func search(_ collection: String, _ vector: MessagePackValue?) -> [MessagePackValue.Entry] {
        guard let vector else { return name(collection) }
        let areSeveral = vector.arrayValue?.first?.arrayValue != nil
        return name(collection) + [.init(areSeveral ? "vectors" : "vector", vector)]
    }

    private static func name(_ collection: String) -> [MessagePackValue.Entry] { [.init("collection", .string(collection))] }

    private static func name(_ collection: String, _ key: DocumentKey) -> [MessagePackValue.Entry] {
        name(collection) + [.init("key", key.value)]
    }
}
