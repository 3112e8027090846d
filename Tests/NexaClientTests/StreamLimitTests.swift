import NexaClient
import Testing

struct StreamLimitTests {
    @Test func aCursorWithoutAnOverflowConnectionWaitsUntilItsTimeoutOrItsCancellation() async throws {
        try await ClientNode.run(arguments: ["--max-connections", "2"]) { patient, node in
            for n in 0..<10 { try await patient.collection("c").create(["n": .int(Int64(n))]) }
            let hasty = try NexaClient("nexadb://127.0.0.1:\(node.port)/?timeoutMS=1000")
            defer { hasty.close() }
            let cursor = hasty.collection("c").find([:], QueryOptions(batchSize: 1))
            var held = (0..<16).map { _ in cursor.makeAsyncIterator() }
            for index in held.indices { #expect(try await held[index].next() != nil) }
            let read: @Sendable () async throws -> Int = { try await cursor.reduce(0) { count, _ in count + 1 } }

            let cancelled = Task { await failure { _ = try await read() } }
            cancelled.cancel()
            #expect(await cancelled.value?.kind == .cancelled)
            let refusal = try #require(await failure { _ = try await read() })
            #expect(refusal.kind == .overloaded && refusal.message.contains("max-streams"))

            async let count = read()
            held.removeLast()
            #expect(try await count == 10)
            #expect(try await held[0].next() != nil)
        }
    }
}
