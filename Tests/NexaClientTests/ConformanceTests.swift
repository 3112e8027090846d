import NexaClient
import Testing

/// clients/conformance/cases.json: what all clients answer alike, against a real node.
struct ConformanceTests {
    @Test func everySharedCaseIsAnsweredAsItSays() async throws {
        let cases = try conformanceFile("cases.json")
        #expect(cases.count > 50)
        try await ClientNode.run { client, _ in
            for (number, entry) in cases.enumerated() {
                guard case .document(let test) = entry else { continue }
                let runner = CaseRunner(client: client, names: ["$c": "c\(number)", "$d": "d\(number)"])
                await runner.run(test["steps"]?.arrayValue ?? [], Comment(rawValue: test["name"]?.stringValue ?? "?"))
            }
        }
    }
}

/// The steps of one case.
private final class CaseRunner {
    let client: NexaClient
    let names: [String: String]
    var saved: [String: DocumentValue] = [:]

    init(client: NexaClient, names: [String: String]) {
        self.client = client
        self.names = names
    }

    func run(_ steps: [DocumentValue], _ name: Comment) async {
        for (index, step) in steps.enumerated() {
            guard case .document(let raw) = step else { continue }
            if raw["op"] == "repeat" {
                for _ in 0..<(raw["times"]?.intValue ?? 0) { await run(raw["steps"]?.arrayValue ?? [], name) }
                continue
            }
            if raw["op"] == "withCursors" {
                let collection = spelled(raw["collection"] ?? .null, saved, names).stringValue ?? ""
                let cursor = client.collection(collection).find([:], QueryOptions(batchSize: 1))
                var held = (0..<(raw["count"]?.intValue ?? 0)).map { _ in cursor.makeAsyncIterator() }
                for step in [raw["steps"]?.arrayValue ?? [], []] {
                    for index in held.indices { #expect((try? await held[index].next()) != nil, name) }
                    await run(step, name)
                }
                continue
            }
            if raw["op"] == "concurrently" {
                await withDiscardingTaskGroup { [client, names] group in
                    for _ in 0..<(raw["times"]?.intValue ?? 0) {
                        group.addTask { await CaseRunner(client: client, names: names).run(raw["steps"]?.arrayValue ?? [], name) }
                    }
                }
                continue
            }
            guard case .document(let step) = spelled(.document(raw), saved, names) else { continue }
            let place = "\(name), step \(index)"
            do throws(NexaError) {
                let result = try await perform(step)
                guard step["error"] == nil else {
                    Issue.record("\(place): no error but \(String(describing: result))")
                    continue
                }
                if let expected = step["expect"], !matches(result, expected) {
                    Issue.record("\(place): \(String(describing: result)) in place of \(expected)")
                }
                if let key = step["save"]?.stringValue {
                    saved[key] = step["path"]?.stringValue.flatMap { result?.documentValue?[$0] } ?? result
                }
            } catch {
                guard let wanted = step["error"]?.documentValue else {
                    Issue.record("\(place): \(error)")
                    continue
                }
                if let kind = wanted["kind"]?.stringValue { #expect(kind == error.kind.rawValue, "\(place): \(error)") }
                if let expected = wanted["result"] {
                    let result: Document? = error.partialResult.map(answer) ?? error.details
                    #expect(matches(result.map { .document($0) }, expected), "\(place): \(String(describing: result))")
                }
                if let code = wanted["code"]?.stringValue { #expect(code == error.code, "\(place)") }
                if let word = wanted["mentions"]?.stringValue { #expect(error.message.contains(word), "\(place): \(error)") }
            }
        }
    }

    private func watch(_ documents: NexaCollection<Document>, _ step: Document) async throws(NexaError) -> [DocumentValue] {
        var options = WatchOptions(operations: step["operations"]?.arrayValue?.compactMap(\.stringValue))
        (options.filter, options.projection) = (step["filters"]?.documentValue, step["projection"]?.documentValue)
        (options.isLive, options.consumer) = (step["live"] == true, step["consumer"] == true ? documents.name : nil)
        let steps = step["steps"]?.arrayValue ?? []
        // A stream subscribes when it is first read, so its start is fixed before the steps run.
        if !options.isLive, !steps.isEmpty {
            let start = try await client.createConsumer(documents.name)
            if options.consumer == nil {
                options.resumeAfter = start
                try await client.dropConsumer(documents.name)
            }
        }
        var (stream, events) = (documents.watch(options).makeAsyncIterator(), [ChangeEvent<Document>]())
        while options.isLive, events.last?.operation != "ready", let event = try await stream.next() { events.append(event) }
        await run(steps, "watch")
        while events.count < step["take"]?.intValue ?? 0, let event = try await stream.next() { events.append(event) }
        if step["ack"] == true { try await events.last?.acknowledge() }
        return events.map { event in
            let arrays = event.truncatedArrays.map { ($0.key, DocumentValue(integerLiteral: .init($0.value))) }
            let fields: [(String, DocumentValue?)] = [
                ("operation", .string(event.operation)), ("key", event.keyValue), ("cause", event.cause.map { .string($0) }),
                ("document", event.document.map { .document($0) }), ("before", event.before.map { .document($0) }),
                ("updatedFields", event.updatedFields.map { .document($0) }),
                ("removedFields", event.removedFields.isEmpty ? nil : .array(event.removedFields.map { .string($0) })),
                ("truncatedArrays", arrays.isEmpty ? nil : .document(Document(arrays))),
            ]
            return .document(Document(fields.compactMap { name, value in value.map { (name, $0) } }))
        }
    }

    private func perform(_ step: Document) async throws(NexaError) -> DocumentValue? {
        var documents = client.collection(step["collection"]?.stringValue ?? "")
        documents.database = step["database"]?.stringValue
        let key: DocumentValue = step["key"] ?? .null
        let filter = step["filters"]?.documentValue ?? [:]
        let options = QueryOptions(
            sort: order(step["sort"]), limit: step["limit"]?.intValue, skip: step["skip"]?.intValue,
            projection: projection(step["projection"]?.documentValue), batchSize: step["batchSize"]?.intValue)
        switch step["op"]?.stringValue {
        case "transaction":
            do {
                try await client.transaction(TransactionOptions(isReadOnly: step["readOnly"] == true)) { transaction in
                    await CaseRunner(client: transaction.client, names: names).run(step["steps"]?.arrayValue ?? [], "transaction")
                }
                return .bool(true)
            } catch {
                throw error as? NexaError ?? NexaError(.server, "another error: \(error)")
            }
        case "createCollection":
            try await documents.declare(beforeImages: step["beforeImages"] == true)
            return .bool(true)
        case "createVectorIndex":
            let vector = VectorIndexOptions(
                metric: step["metric"]?.stringValue.flatMap { VectorMetric(rawValue: $0) },
                dimensions: step["dimensions"]?.intValue)
            try await documents.createIndex([.ascending("vector")], IndexOptions(vector: vector))
            return .bool(true)
        case "watch": return .array(try await watch(documents, step))
        case "hasConsumer": return .bool(try await client.listConsumers().contains { $0["name"]?.stringValue == documents.name })
        case "dropConsumer": return .bool(try await client.dropConsumer(documents.name))
        case "ping":
            try await client.ping()
            return .bool(true)
        case "create": return .document(try await documents.create(step["data"]?.documentValue ?? [:]))
        case "get": return try await documents.get(key).map { .document($0) }
        case "update":
            return try await documents.update(
                key, step["updates"]?.documentValue ?? [:], upsert: step["upsert"]?.boolValue ?? false,
                ifMatch: step["ifMatch"]?.intValue
            ).map { .document($0) }
        case "delete": return .bool(try await documents.delete(key))
        case "query": return .array(try await documents.query(filter, options).map { .document($0) })
        case "find": return .array(try await collect(documents.find(filter, options), step["take"]?.intValue))
        case "count": return .int(Int64(try await documents.count(filter)))
        case "batch": return .document(try await batch(documents, step))
        case "bulkWrite": return .document(try await bulkWrite(documents, step))
        case "bulk": return .int(Int64(try await bulk(documents, step)))
        case "vectorSearch":
            let options = VectorSearchOptions(
                limit: step["limit"]?.intValue ?? 10, skip: step["skip"]?.intValue, filter: filter,
                metric: step["metric"]?.stringValue.flatMap { VectorMetric(rawValue: $0) }, isExact: step["exact"] == true,
                projection: projection(step["projection"]?.documentValue))
            let hits: [VectorMatch<Document>]
            if let like = step["like"]?.stringValue {
                hits = try await documents.vectorSearch(like: like, options)
            } else {
                hits = try await documents.vectorSearch(Vector(step["vector"]?.vectorValue ?? []), options)
            }
            return .array(
                hits.map { ["id": .string($0.id), "score": .double($0.score), "document": .document($0.document)] })
        case "listCollections": return .array(try await client.listCollections().map { .string($0) })
        case "dropCollection":
            try await documents.drop()
            return .bool(true)
        default: return try await changeByFilter(documents, step)
        }
    }

    private func changeByFilter(
        _ documents: NexaCollection<Document>, _ step: Document
    ) async throws(NexaError) -> DocumentValue? {
        let filter = step["filters"]?.documentValue ?? [:]
        let updates = step["updates"]?.documentValue ?? [:]
        let data = step["data"]?.documentValue ?? [:]
        let sort = order(step["sort"])
        let upsert = step["upsert"]?.boolValue ?? false
        let returning = step["return"]?.stringValue.flatMap { ReturnedDocument(rawValue: $0) } ?? .before
        let fields = projection(step["projection"]?.documentValue)
        switch step["op"]?.stringValue {
        case "updateOne": return counts(try await documents.updateOne(filter, updates, sort: sort, upsert: upsert))
        case "updateMany": return counts(try await documents.updateMany(filter, updates, upsert: upsert))
        case "replaceOne": return counts(try await documents.replaceOne(filter, data, sort: sort, upsert: upsert))
        case "deleteOne": return .int(try await documents.deleteOne(filter, sort: sort) ? 1 : 0)
        case "deleteMany": return .int(Int64(try await documents.deleteMany(filter)))
        case "findOneAndUpdate":
            return try await documents.findOneAndUpdate(
                filter, updates, returning: returning, sort: sort, projection: fields, upsert: upsert
            ).map { .document($0) }
        case "findOneAndReplace":
            return try await documents.findOneAndReplace(
                filter, data, returning: returning, sort: sort, projection: fields, upsert: upsert
            ).map { .document($0) }
        case "findOneAndDelete":
            return try await documents.findOneAndDelete(filter, sort: sort, projection: fields).map { .document($0) }
        case "distinct": return .array(try await documents.distinct(step["field"]?.stringValue ?? "", filter))
        case "pages":
            var pages: [DocumentValue] = []
            for try await page in documents.pages(filter, size: step["size"]?.intValue ?? 0, sort: sort) {
                pages.append(.array(page.documents.map { $0["_id"] ?? .null }))
            }
            return .array(pages)
        default: throw NexaError(.server, "the runner does not know the operation \(step["op"] ?? .null)")
        }
    }

    private func counts(_ result: UpdateResult) -> DocumentValue {
        var counts: Document = ["matched": .int(Int64(result.matched)), "modified": .int(Int64(result.modified))]
        counts["upsertedId"] = result.upsertedID.map { .string($0) }
        return .document(counts)
    }

    private func collect(_ cursor: Cursor<Document>, _ take: Int?) async throws(NexaError) -> [DocumentValue] {
        var all: [DocumentValue] = []
        for try await document in cursor {
            all.append(.document(document))
            if all.count == take { break }
        }
        return all
    }

    private func batch(_ documents: NexaCollection<Document>, _ step: Document) async throws(NexaError) -> Document {
        let (atomic, ordered) = (step["atomic"]?.boolValue ?? true, step["ordered"]?.boolValue ?? true)
        let result: BatchResult
        if let list = step["documents"]?.arrayValue {
            result = try await documents.createMany(list.compactMap(\.documentValue), atomic: atomic, ordered: ordered)
        } else {
            let operations: [GuardedOperation] = (step["operations"]?.arrayValue ?? []).compactMap(\.documentValue).compactMap {
                entry in
                operation(entry).map {
                    GuardedOperation($0, filter: entry["filters"]?.documentValue, ifMatch: entry["if_match"]?.intValue)
                }
            }
            result = try await documents.batchWrite(guarded: operations, atomic: atomic, ordered: ordered)
        }
        return answer(result)
    }

    private func answer(_ result: BatchResult) -> Document {
        var answer: Document = [
            "ids": .array(result.ids.map { $0.map { .string($0) } ?? .null }), "count": .int(Int64(result.count)),
        ]
        if !result.failures.isEmpty { answer["errors"] = errors(result.failures) }
        return answer
    }

    private func errors(_ failures: [BatchResult.Failure]) -> DocumentValue {
        .array(failures.map { ["index": .int(Int64($0.index)), "code": .string($0.error.code ?? "")] })
    }

    /// A `BulkWriteError` becomes the kind `bulkWrite`, with its result as the details.
    private func bulkWrite(_ documents: NexaCollection<Document>, _ step: Document) async throws(NexaError) -> Document {
        func answer(_ result: BulkWriteResult) -> Document {
            var answer: Document = ["inserted": .int(Int64(result.insertedIDs.count)), "matched": .int(Int64(result.matched))]
            answer["modified"] = .int(Int64(result.modified))
            answer["deleted"] = .int(Int64(result.deleted))
            if !result.failures.isEmpty { answer["errors"] = errors(result.failures) }
            return answer
        }
        let entries: [Document] = (step["operations"]?.arrayValue ?? []).compactMap(\.documentValue)
        let models: [WriteModel<Document>] = entries.map { (entry: Document) -> WriteModel<Document> in
            let filter: Document = entry["filters"]?.documentValue ?? [:]
            switch entry["op"]?.stringValue {
            case "insertOne": return .insertOne(entry["data"]?.documentValue ?? [:])
            case "updateOne": return .updateOne(filter, entry["updates"]?.documentValue ?? [:])
            default: return .deleteOne(filter)
            }
        }
        do throws(BulkWriteError) {
            return answer(try await documents.bulkWrite(models, ordered: step["ordered"]?.boolValue ?? true))
        } catch {
            throw NexaError(.bulkWrite, error.error.message, code: error.error.code, details: answer(error.result))
        }
    }

    /// This client's bulk writer has only puts. An update or delete becomes a put of an empty document.
    private func bulk(_ documents: NexaCollection<Document>, _ step: Document) async throws(NexaError) -> Int {
        var options = BulkWriter<Document>.Options()
        options.batchCount = step["batchSize"]?.intValue ?? options.batchCount
        let writer = documents.bulkWriter(options)
        for document in step["documents"]?.arrayValue ?? [] { try await writer.put(document.documentValue ?? [:]) }
        for _ in 0..<(step["times"]?.intValue ?? 1) {
            for entry: Document in (step["operations"]?.arrayValue ?? []).compactMap(\.documentValue) {
                var document: Document = entry["data"]?.documentValue ?? [:]
                document["_id"] = entry["key"]
                try await writer.put(document)
            }
        }
        return try await writer.finish().acknowledged
    }

    private func operation(_ entry: Document) -> BatchOperation? {
        let key = entry["key"]?.stringValue ?? ""
        return switch entry["op"]?.stringValue {
        case "create": .create(entry["data"]?.documentValue ?? [:])
        case "put": .put(entry["data"]?.documentValue ?? [:], key: entry["key"]?.stringValue)
        case "update": .update(key: key, entry["updates"]?.documentValue ?? [:], upsert: entry["upsert"]?.boolValue ?? false)
        case "delete": .delete(key: key)
        default: nil
        }
    }

    private func projection(_ value: Document?) -> QueryOptions.Projection? {
        guard let entries = value?.entries, let first = entries.first else { return nil }
        let names = entries.map(\.0)
        return first.1.intValue == 0 ? .excluding(names) : .including(names)
    }

    private func order(_ value: DocumentValue?) -> [QueryOptions.Order] {
        func one(_ text: String) -> QueryOptions.Order {
            text.hasPrefix("-") ? .descending(String(text.dropFirst())) : .ascending(text)
        }
        switch value {
        case .string(let text)?: return [one(text)]
        case .document(let fields)?: return fields.entries.map { $1.intValue == -1 ? .descending($0) : .ascending($0) }
        case .array(let list)?:
            return list.compactMap { entry in
                guard let pair = entry.arrayValue, pair.count == 2, let field = pair[0].stringValue else {
                    return entry.stringValue.map(one)
                }
                return pair[1].intValue == -1 ? .descending(field) : .ascending(field)
            }
        default: return []
        }
    }
}
