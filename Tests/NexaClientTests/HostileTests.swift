import Foundation
import NexaClient
import NexaClientTLS
import Testing

/// clients/conformance/hostile.json: a node that misbehaves. Every failure has its name, in its time; nothing is left open.
@Suite(.serialized) struct HostileTests {
    @Test func everySharedCaseEndsByNameAndInTime() async throws {
        let cases = try conformanceFile("hostile.json")
        #expect(cases.count > 40)
        let before = residentByteCount()
        // Each case has its own node; several at a time, because most of them are about waiting.
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (index, entry) in cases.enumerated() {
                guard case .document(let test) = entry else { continue }
                if index >= 6 { try await group.next() }
                group.addTask { try await Self.run(test) }
            }
            try await group.waitForAll()
        }
        #expect(residentByteCount() - before < 64 << 20)
    }

    /// The node has no operation ids for accounts: a second CREATE_USER, or a second new key, would not be recognised.
    @Test func aChangeOfAnAccountWithoutAnAnswerIsNotRepeated() async throws {
        let changes: [@Sendable (NexaClient) async throws -> Void] = [
            { try await $0.createUser("ann", password: "x") }, { try await $0.alterUser("ann", role: .write) },
            { _ = try await $0.renewAPIKey(of: "ann") }, { try await $0.changePassword(of: "ann", to: "x") },
            { try await $0.deleteUser("ann") },
        ]
        for change in changes {
            let node = try await offPool { try HostileNode("close") }
            defer { node.stop() }
            let client = try NexaClient("nexadb://\(node.seeds)")
            defer { client.close() }
            #expect(await failure { try await change(client) }?.kind == .unknownOutcome)
            #expect(try await offPool { try node.state() }.requests == 1)
        }
    }

    @Test func aWeakCertificateIsRefused() async throws {
        let directory = temporaryDirectory()
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        defer { remove(directory) }
        let script = ConnectionStringTests.conformance.appendingPathComponent("tls_files.sh")
        try await offPool { try Process.run(script, arguments: [directory]).waitUntilExit() }
        for name in ["new", "weak/short-key", "weak/short-ca-key", "weak/sha1"] {
            let node = try await offPool { try HostileNode("good", "\(directory)/\(name)") }
            defer { node.stop() }
            let options = "tlsCAFile=\(directory)/\(name)/ca.pem&serverSelectionTimeoutMS=\(name == "new" ? 30_000 : 1500)"
            let client = try NexaClient("nexadb://\(node.seeds)/?\(options)") { $0.transport = NexaTLSTransport() }
            defer { client.close() }
            let error = await failure { _ = try await client.get("c", "k") }
            #expect(error?.kind == (name == "new" ? nil : .serverSelection), "\(name)")
        }
    }

    /// All times of the file are for a machine of one's own; these cases share two cores with each other and with who knows what.
    private static let slowness = 4

    /// The value of an option in a connection string. Numbers are times.
    private static func optionText(_ value: DocumentValue) -> String {
        if let flag = value.boolValue { return String(flag) }
        if let milliseconds = value.intValue { return String(milliseconds * slowness) }
        return value.stringValue ?? ""
    }

    private static func run(_ test: Document) async throws {
        let name = test["name"]?.stringValue ?? "?"
        let scenario = test["scenario"]?.stringValue ?? ""
        let node = try await offPool { try HostileNode(scenario) }
        defer { node.stop() }
        let options = (test["options"]?.documentValue?.entries ?? [])
            .filter { $0.0 != "username" && $0.0 != "password" }
            .map { "\($0)=\(optionText($1))" }
        let client = try NexaClient("nexadb://\(node.seeds)/?\(options.joined(separator: "&"))") { configuration in
            configuration.username = test["options"]?.documentValue?["username"]?.stringValue
            configuration.password = test["options"]?.documentValue?["password"]?.stringValue
        }
        for (index, step) in (test["steps"]?.arrayValue ?? []).compactMap(\.documentValue).enumerated() {
            let place = "\(name), step \(index)"
            let began = ContinuousClock.now
            let outcome = await failure { try await perform(step, client) }
            let took = ContinuousClock.now - began
            let limit = Duration.milliseconds((step["within"]?.intValue ?? 0) * slowness + 1000)
            #expect(took < limit, "\(place) took \(took)")
            let kinds = step["kinds"]?.arrayValue?.compactMap(\.stringValue) ?? []
            if let error = outcome {
                #expect(kinds.contains(error.kind.rawValue), "\(place): \(error)")
                if let progress = step["progress"] { #expect(error.details?["modified"] == progress, "\(place): \(error)") }
                if let mentioned = step["mentions"]?.stringValue {
                    #expect(error.message.contains(mentioned), "\(place): \(error)")
                }
            } else {
                #expect(step["answered"] == true || kinds.isEmpty, "\(place) did not fail")
            }
        }
        client.close()
        var state = try await offPool { try node.state() }
        let limit = ContinuousClock.now + .seconds(2)
        while state.open > 0, ContinuousClock.now < limit {
            try await Task.sleep(for: .milliseconds(20))
            state = try await offPool { try node.state() }
        }
        #expect(state.open == 0, "\(name): a connection was left open")
        if let most = test["requestsAtMost"]?.intValue { #expect(state.requests <= most, "\(name): \(state.requests) requests") }
    }

    private static func perform(_ step: Document, _ client: NexaClient) async throws {
        switch step["op"]?.stringValue {
        case "get": _ = try await client.get("c", "k")
        case "create": try await client.create("c", ["n": 1])
        case "query": _ = try await client.query("c")
        case "find":
            var count = 0
            for try await _ in client.collection("c").find() {
                count += 1
                if count == step["take"]?.intValue { break }
            }
        case "distinct": _ = try await client.collection("c").distinct("n")
        case "watch":
            var changes = client.collection("c").watch().makeAsyncIterator()
            let key = try await changes.next()?.key
            #expect(key == "k")
        case "bulk":
            var options = BulkWriter<Document>.Options()
            options.batchCount = 1
            let writer = client.collection("c").bulkWriter(options)
            for value in ["first", "second"] { try await writer.put(["_id": "k", "v": .string(value)]) }
            let count = try await writer.finish().acknowledged
            #expect(count == step["expect"]?.intValue)
        case "deleteMany":
            let count = try await client.collection("c").deleteMany([:])
            #expect(count == step["expect"]?.intValue)
        default: Issue.record("the runner does not know the operation \(step["op"] ?? .null)")
        }
    }

    private func residentByteCount() -> Int {
        // AddressSanitizer keeps freed memory resident in its quarantine.
        if let purge = dlsym(nil, "__sanitizer_purge_allocator") { unsafeBitCast(purge, to: (@convention(c) () -> Void).self)() }
        let pages = (try? String(contentsOfFile: "/proc/self/statm", encoding: .utf8))?.split(separator: " ").dropFirst().first
        return (pages.flatMap { Int($0) } ?? 0) * 4096
    }
}

/// clients/conformance/hostile.py with one scenario, as a process of its own. Used by one task at a time, hence `@unchecked
/// Sendable`; its calls block, so they do not run on Swift's thread pool.
private final class HostileNode: @unchecked Sendable {
    let seeds: String
    private let process = Process()
    private let input = Pipe()
    private let output = Pipe()
    private var buffered = Data()

    init(_ scenario: String, _ more: String...) throws {
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        process.arguments =
            ["python3", ConnectionStringTests.conformance.appendingPathComponent("hostile.py").path, scenario] + more
        process.standardInput = input
        process.standardOutput = output
        try process.run()
        var text = ""
        while !text.contains("\n") {
            let more = output.fileHandleForReading.availableData
            guard !more.isEmpty else { throw NexaError(.server, "hostile.py has no scenario '\(scenario)'") }
            text += String(decoding: more, as: UTF8.self)
        }
        seeds = text.split(whereSeparator: \.isWhitespace).dropFirst().map { "127.0.0.1:\($0)" }.joined(separator: ",")
    }

    func state() throws -> (open: Int, requests: Int) {
        try input.fileHandleForWriting.write(contentsOf: Data("\n".utf8))
        var line = Data()
        while line.last != 0x0A {
            let more = output.fileHandleForReading.availableData
            guard !more.isEmpty else { throw NexaError(.server, "hostile.py has ended") }
            line += more
        }
        struct State: Decodable { let open, requests: Int }
        let state = try JSONDecoder().decode(State.self, from: line)
        return (state.open, state.requests)
    }

    func stop() {
        try? input.fileHandleForWriting.close()
        process.terminate()
    }
}

/// Runs what blocks on a thread that may be blocked.
private func offPool<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
    try await withCheckedThrowingContinuation { continuation in
        DispatchQueue.global().async { continuation.resume(with: Result { try body() }) }
    }
}
