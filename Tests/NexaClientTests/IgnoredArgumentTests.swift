import Foundation
import NIOCore
import NexaClient
import NexaWire
import Testing

/// Every argument changes what the client sends, or is refused.
@Suite struct IgnoredArgumentTests {
    /// Its effect is within the client, where other tests observe it.
    private static let local: Set = [
        "TransactionOptions.readPreference", "TransactionOptions.timeout", "TransactionOptions.maxAttempts",
        "WatchOptions.bufferByteCount", "Options.concurrency", "transaction.isolation", "aggregate.as", "regex.options",
        // A channel's requests have a random owner, so ChannelTests observes these.
        "Options.deadLetters", "add.collection",
    ]

    @Test func everyArgumentHasAnEffectOrIsRefused() async throws {
        try await ClientNode.run { direct, node in
            let relay = CommitRelay()
            let listener = try await relay.listen(for: node.port)
            defer { listener.close(promise: nil) }
            func observe(_ call: ArgumentSamples.Call, _ arguments: Arguments) async throws -> [String] {
                _ = await failure { try await direct.collection("c").drop() }
                try await direct.create("c", ["_id": "k", "n": 1])
                let client = try NexaClient("nexadb://127.0.0.1:\(listener.localAddress!.port!)/")
                defer { client.close() }
                // The node may refuse a sample: the request is what counts.
                _ = await failure { try await call(client.collection("c"), arguments) }
                return try relay.takeFrames().compactMap(Self.text)
            }
            for (method, call) in ArgumentSamples.calls {
                let defaults = Arguments(varied: nil)
                let usual = try await observe(call, defaults)
                #expect(try await observe(call, Arguments(varied: nil)) == usual, "\(method) is not repeatable")
                for name in defaults.names {
                    #expect(try await observe(call, Arguments(varied: name)) != usual, "\(method) ignores \(name)")
                }
            }
        }
    }

    @Test func anInapplicableArgumentIsAnErrorThatNamesIt() async throws {
        try await ClientNode.run { client, _ in
            let things = client.collection("things")
            var both = QueryOptions(projection: .excluding(["password"]))
            both.projectionDocument = ["n": 0]
            var reading = TransactionOptions(isReadOnly: true)
            reading.durability = .os
            var errors: [String: NexaError] = [:]
            errors["ordered"] = await failure { try await things.createMany([["n": 1]], ordered: false) }
            errors["projectionDocument"] = await failure { _ = try await things.query([:], both) }
            errors["batchSize"] = await failure { _ = try await things.explain([:], QueryOptions(batchSize: 1)) }
            errors["durability"] = await failure { try await client.transaction(reading) { _ in } }
            errors["username"] = await failure { _ = try NexaClient("nexadb://localhost") { $0.password = "secret" } }
            #expect(errors.count == 5)
            for (name, error) in errors { #expect(error.kind == .validation && error.message.contains(name), "\(error)") }
            let unordered: NexaError? = await failure {
                try await client.transaction { _ = try await $0.collection("things").bulkWrite([], ordered: false) }
            }
            #expect(unordered == nil)
            let count = try await things.count()
            #expect(count == 0)
        }
    }

    /// Swift cannot reflect on functions, so this reads the declarations.
    @Test func everyOptionalArgumentHasASample() async throws {
        let client = try NexaClient("nexadb://127.0.0.1:1/")
        client.close()
        var sampled: Set<String> = Self.local
        for (method, call) in ArgumentSamples.calls {
            let arguments = Arguments(varied: nil)
            _ = await failure { try await call(client.collection("c"), arguments) }
            sampled.formUnion(arguments.names.map { $0.contains(".") ? $0 : "\(method).\($0)" })
        }
        let folder = URL(filePath: #filePath).appending(path: "../../../Sources/Client/NexaClient").standardized
        var declared: Set<String> = []
        for path in try FileManager.default.subpathsOfDirectory(atPath: folder.path) where path.hasSuffix(".swift") {
            let source = try String(contentsOf: folder.appending(path: path), encoding: .utf8)
            for function in source.matches(of: #/public (?:static )?func (\w+)(?:<[^(]*>)?\(([^{]*)\{/#) {
                // A struct of options is covered by its properties, and `on` selects a connection.
                for parameter in function.2.matches(of: #/(\w+)(?: (\w+))?: ((?:\[[^\]]*\]|[^,=])*) = /#)
                where !parameter.3.hasSuffix("Options") && parameter.1 != "on" {
                    declared.insert("\(function.1).\(parameter.1 == "_" ? parameter.2! : parameter.1)")
                }
            }
            for options in source.matches(of: #/(?s)public struct (\w*Options|Collation): (.*?)public init/#) {
                declared.formUnion(options.2.matches(of: #/public var (\w+)/#).map { "\(options.1).\($0.1)" })
            }
        }
        #expect(declared.count > 100)
        #expect(declared.subtracting(sampled).sorted() == [])
    }

    /// A request without what differs from run to run; nil for the flow control of a stream.
    private static func text(_ frame: ByteBuffer) throws -> String? {
        func stable(_ value: MessagePackValue) -> MessagePackValue {
            if let elements = value.arrayValue { return .array(elements.map(stable)) }
            let varying: [MessagePackValue] = ["op_id", "timeout_ms", "txn", "after"]
            return value.mapValue.map { .map($0.filter { !varying.contains($0.key) }) } ?? value
        }
        let type = MessageType(rawValue: frame.getInteger(at: 5)!)!
        if [.cancel, .cursorCredit, .disconnect, .unsubscribeChanges].contains(type) { return nil }
        let flags = FrameFlags(rawValue: frame.getInteger(at: 6)!)
        let start = FrameHeader.byteCount + (flags.contains(.requestID) ? 4 : 0)
        return
            "\(type.name) \(JSONText.write(stable(try MessagePackValue(decoding: Array(frame.readableBytesView.dropFirst(start))))))"
    }
}
