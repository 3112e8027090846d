// The driver of clients/conformance/harness.sh: see "The harness" in the README there. The harness
// has the nodes and the assertions; this file only makes the calls that it asks for.

import Foundation
import NexaClient
import NexaWire
import Synchronization
import Testing

@Suite(.serialized, .timeLimit(.minutes(10))) struct HarnessTests {
    @Test(arguments: ["moves", "administration"]) func theSharedSuitePasses(suite: String) async throws {
        #expect(try await HarnessDriver().run([suite]) == 0)
    }
}

final class HarnessDriver: Sendable {
    struct UnknownStep: Error {
        let name: String
    }

    /// A stream or writer. The harness never overlaps the steps of one, hence `@unchecked Sendable`.
    private final class Held: @unchecked Sendable {
        var stream: ChangeStream<Document>.Iterator?
        var event: ChangeEvent<Document>?
        var channel: ChannelWriter<Document>?
        var bulk: BulkWriter<Document>?
    }

    private let replies: Mutex<FileHandle?> = Mutex(nil)
    private let clients: Mutex<[Int: NexaClient]> = Mutex([:])
    private let held: Mutex<[String: Held]> = Mutex([:])

    /// Returns the exit status of the harness.
    func run(_ arguments: [String]) async throws -> Int32 {
        let (process, input, output): (Process, Pipe, Pipe) = (Process(), Pipe(), Pipe())
        process.executableURL = ConnectionStringTests.conformance.appendingPathComponent("harness.sh")
        process.environment = ProcessInfo.processInfo.environment.merging(["NEXADB_BIN": NodeProcess.binary]) { $1 }
        (process.arguments, process.standardInput, process.standardOutput) = (arguments, input, output)
        let exit = AsyncStream<Int32>.makeStream()
        process.terminationHandler = { exit.continuation.yield($0.terminationStatus) }
        try process.run()
        replies.withLock { $0 = input.fileHandleForWriting }
        try await withThrowingDiscardingTaskGroup { group in
            for await line in Self.lines(of: output.fileHandleForReading) {
                let step: Document = try Document(messagePack: line.withUnsafeBytes { try JSONParser.parse($0, depthMax: 100) })
                group.addTask {
                    let text: String = JSONText.write(try MessagePackValue(decoding: await self.reply(to: step).messagePack))
                    // After a failure the harness may have ended; its exit status reports that.
                    try? self.replies.withLock { try $0?.write(contentsOf: Data((text + "\n").utf8)) }
                }
            }
            group.cancelAll()
        }
        for client in clients.withLock({ $0.values }) { client.close() }
        return await exit.stream.first { _ in true } ?? -1
    }

    private static func lines(of file: FileHandle) -> AsyncStream<Data> {
        AsyncStream { continuation in
            Thread.detachNewThread {
                var pending: Data = Data()
                while case let more = file.availableData, !more.isEmpty {
                    var lines: [Data] = (pending + more).split(separator: 0x0A, omittingEmptySubsequences: false)
                    pending = lines.removeLast()
                    for line in lines { continuation.yield(line) }
                }
                continuation.finish()
            }
        }
    }

    private func reply(to step: Document) async -> Document {
        do {
            return ["id": step["id"] ?? .null, "result": try await perform(step)]
        } catch {
            let code: DocumentValue = (error as? NexaError)?.code.map(DocumentValue.string) ?? .null
            return ["id": step["id"] ?? .null, "error": ["code": code, "message": .string("\(error)")]]
        }
    }

    private func perform(_ step: Document) async throws -> DocumentValue {
        let number: Int = try Self.required(step["client"]?.intValue)
        if let uri = step["uri"]?.stringValue {
            let client: NexaClient = try NexaClient(uri)
            clients.withLock { $0[number] = client }
            return .null
        }
        let client: NexaClient = try Self.required(clients.withLock { $0[number] })
        let collection: NexaCollection<Document> = Self.collection(of: step, client.collection)
        switch step["op"]?.stringValue {
        case "close": client.close()
        case "transaction":
            let options = TransactionOptions(isReadOnly: step["readOnly"] == true, maxAttempts: step["maxAttempts"]?.intValue)
            return try await client.transaction(options) { transaction in
                var results: [DocumentValue] = []
                for inner in Self.documents(step["steps"]) {
                    results.append(try await Self.request(inner, in: Self.collection(of: inner, transaction.collection)))
                }
                return .array(results)
            }
        case "feed", "load": try await write(step, to: collection, heldAs: "\(number) \(collection.name)")
        case "openStream", "next", "ack", "closeStream": return try await stream(step, of: collection)
        case "call":
            let name: String = try Self.required(step["call"]?.stringValue)
            let result: Any? = try await Self.call(name, step["arguments"]?.documentValue ?? [:], in: collection)
            return result.map { .string("\($0)") } ?? .null
        default: return try await Self.request(step, in: collection)
        }
        return .null
    }

    private static func request(_ step: Document, in collection: NexaCollection<Document>) async throws -> DocumentValue {
        let (key, filter): (DocumentValue, Document) = (step["key"] ?? .null, step["filters"]?.documentValue ?? [:])
        let updates: Document = step["updates"]?.documentValue ?? [:]
        var all: [DocumentValue] = []
        switch step["op"]?.stringValue {
        case "get": return value(try await collection.get(key))
        case "create": return value(try await collection.create(required(step["data"]?.documentValue)))
        case "update": return value(try await collection.update(key, updates))
        case "count": return .int(Int64(try await collection.count(filter)))
        case "updateMany":
            let result: UpdateResult = try await collection.updateMany(filter, updates)
            return ["matched": .int(Int64(result.matched)), "modified": .int(Int64(result.modified))]
        case "getMany": all = try await collection.getMany(required(step["keys"]?.arrayValue)).map(value)
        case "find":
            let options: QueryOptions = QueryOptions(batchSize: step["batchSize"]?.intValue)
            for try await document in collection.find(filter, options) { all.append(value(document)) }
        case "aggregate": for try await row in collection.aggregate(documents(step["pipeline"])) { all.append(value(row)) }
        case "pages":
            for try await page in collection.pages(filter, size: try required(step["size"]?.intValue)) {
                all.append(.array(page.documents.map { $0["_id"] ?? .null }))
            }
        case "textSearch": all = try await collection.textSearch(required(step["text"]?.stringValue)).map { _ in .null }
        case "vectorSearch":
            let elements: [Float] = (step["vector"]?.arrayValue ?? []).compactMap(\.doubleValue).map { Float($0) }
            all = try await collection.vectorSearch(Vector(elements), VectorSearchOptions()).map { _ in .null }
        case "createIndex": try await collection.createIndex([.ascending(required(step["field"]?.stringValue))])
        default: throw UnknownStep(name: "\(step)")
        }
        return .array(all)
    }

    private func write(_ step: Document, to collection: NexaCollection<Document>, heldAs name: String) async throws {
        let (key, writers): (String, Held) = (try Self.required(step["key"]?.stringValue), hold(name))
        defer { if step["last"] == true { held.withLock { $0[name] = nil } } }
        if step["op"] == "feed" {
            var options: ChannelWriter<Document>.Options = .init()
            options.batchCount = 2
            if writers.channel == nil { writers.channel = try await collection.channel("main", options) }
            try writers.channel?.create(["_id": .string(key)])
            try await writers.channel?.advance(to: key)
            if step["last"] == true { try await writers.channel?.finish() }
        } else {
            var options: BulkWriter<Document>.Options = .init()
            options.batchCount = 2
            writers.bulk = writers.bulk ?? collection.bulkWriter(options)
            try await writers.bulk?.put(["_id": .string(key)])
            if step["last"] == true { _ = try await writers.bulk?.finish() }
        }
    }

    private func stream(_ step: Document, of collection: NexaCollection<Document>) async throws -> DocumentValue {
        let name: String = "stream \(try Self.required(step["stream"]?.intValue))"
        let reader: Held = hold(name)
        switch step["op"]?.stringValue {
        case "openStream":
            var options: WatchOptions = WatchOptions()
            (options.consumer, options.isLive) = (step["consumer"]?.stringValue, step["live"] == true)
            options.eventFilter = step["eventFilters"]?.documentValue
            reader.stream = collection.watch(options).makeAsyncIterator()
            try await reader.stream?.open()
        case "next":
            let event: ChangeEvent<Document> = try Self.required(await reader.stream?.next())
            reader.event = event
            return [
                "operation": .string(event.operation), "key": event.keyValue ?? .null, "document": Self.value(event.document),
            ]
        case "ack": try await reader.event?.acknowledge()
        default: held.withLock { $0[name] = nil }
        }
        return .null
    }

    private func hold(_ name: String) -> Held {
        held.withLock { all in
            let one: Held = all[name] ?? Held()
            all[name] = one
            return one
        }
    }

    // MARK: Values

    private static func collection(of step: Document, _ make: (String) -> NexaCollection<Document>) -> NexaCollection<Document> {
        var collection: NexaCollection<Document> = make(step["collection"]?.stringValue ?? "")
        collection.database = step["database"]?.stringValue
        return collection
    }

    private static func value(_ document: Document?) -> DocumentValue { document.map(DocumentValue.document) ?? .null }
    private static func documents(_ value: DocumentValue?) -> [Document] { value?.arrayValue?.compactMap(\.documentValue) ?? [] }

    static func required<Value>(_ value: Value?) throws -> Value {
        guard let value else { throw UnknownStep(name: "a missing \(Value.self)") }
        return value
    }

    static func word<Word: RawRepresentable<String>>(_ value: DocumentValue?) -> Word? {
        value?.stringValue.flatMap { Word(rawValue: $0) }
    }

    static func token(_ hexadecimal: DocumentValue?) -> ResumeToken? {
        hexadecimal.flatMap { spelled(["$bin": $0], [:], [:]).binaryValue }.map { ResumeToken(bytes: $0) }
    }

    static func grants(_ value: DocumentValue?) -> [String: UserRole]? {
        value?.documentValue.map { Dictionary(uniqueKeysWithValues: $0.entries).compactMapValues { word($0) } }
    }
}
