import NIOCore
import NexaClient
import NexaWire
import Testing

/// Adds 1 to a counter by a read and a write, and returns the new value.
func increment(_ transaction: NexaTransaction, _ name: String) async throws -> Int {
    let counters = transaction.collection(name)
    let count = (try await counters.get("n")?["n"]?.intValue ?? 0) + 1
    try await counters.update("n", ["n": .int(Int64(count))], upsert: true)
    return count
}

@Suite(.timeLimit(.minutes(1))) struct TransactionTests {
    private struct Mine: Error {}

    /// `body` gets a client that connects through `relay`.
    private func run(_ relay: CommitRelay = CommitRelay(), _ body: (NexaClient) async throws -> Void) async throws {
        try await ClientNode.run { _, node in
            let listener = try await relay.listen(for: node.port)
            defer { listener.close(promise: nil) }
            let port = try #require(listener.localAddress?.port)
            let client = try NexaClient("nexadb://127.0.0.1:\(port)/?w=1&readConcern=committed")
            defer { client.close() }
            try await client.ping()
            try await body(client)
        }
    }

    @Test func aConflictIsRetriedUpToTheLimitAndAnEmptyTransactionSendsNothing() async throws {
        let relay = CommitRelay()
        try await run(relay) { client in
            #expect(try await client.transaction { _ in 7 } == 7)
            #expect(relay.types.isEmpty)
            var runCount = 0
            func body(_ transaction: NexaTransaction) async throws {
                _ = try await increment(transaction, "c")
                runCount += 1
                if runCount < 4 { try await client.update("c", "n", ["$inc": ["n": 10]], upsert: true) }
            }
            let error = await failure { try await client.transaction(TransactionOptions(maxAttempts: 2), body) }
            #expect(error?.kind == .transactionConflict && runCount == 2)
            try await client.transaction(TransactionOptions(), body)
            #expect(try await client.get("c", "n")?["n"] == 31)
        }
    }

    @Test func anErrorACancellationOrASwallowedFailedWriteCommitsNothing() async throws {
        let relay = CommitRelay()
        try await run(relay) { client throws in
            await #expect(throws: Mine.self) {
                try await client.transaction { transaction in
                    _ = try await increment(transaction, "c")
                    throw Mine()
                }
            }
            let swallowed = await failure {
                try await client.transaction { transaction in
                    _ = try await increment(transaction, "c")
                    _ = try? await transaction.collection("c").delete("")
                }
            }
            let cancelled = Task {
                await failure {
                    try await client.transaction { transaction in
                        _ = try await increment(transaction, "c")
                        withUnsafeCurrentTask { $0?.cancel() }
                    }
                }
            }
            #expect(await [swallowed?.kind, cancelled.value?.kind] == [.transactionAborted, .cancelled])
            #expect(try await client.count("c") == 0)
            #expect(relay.types.count { $0 == .abort } == 3 && !relay.types.contains(.commit))
        }
    }

    @Test func aWriteThatCannotBePartOfItAbortsIt() async throws {
        let calls: [@Sendable (NexaCollection<Document>) async throws -> Void] = [
            { try await $0.drop() }, { try await $0.bulkWriter().put([:]) }, { _ = try await $0.channel("main") },
            { try await $0.materialize([["$out": "d"]]) }, { try await $0.client.transaction { _ in } },
        ]
        try await run { client throws in
            for call in calls {
                let error = await failure {
                    try await client.transaction { transaction in
                        let items = transaction.collection("c")
                        try await items.insert([:])
                        let refusal = await failure { try await call(items) }
                        #expect(refusal?.message.hasSuffix("part of a transaction") == true)
                    }
                }
                #expect(error?.kind == .transactionAborted)
            }
            #expect(try await client.count("c") == 0)
        }
    }

    @Test func misuseIsRefusedByName() async throws {
        try await run { client in
            var (items, cursor) = try await client.transaction { transaction in
                let items = transaction.collection("c")
                let calls: [() async throws -> Void] = [
                    { _ = try await items.textSearch("a") }, { for try await _ in items.watch() {} },
                ]
                for call in calls { #expect(await failure(call)?.message.hasSuffix("part of a transaction") == true) }
                try await items.createMany(Array(repeating: ["n": 1], count: 20))
                let counts = try await [items.query().count, client.count("c")]
                #expect(counts == [20, 0])
                var cursor = items.find([:], QueryOptions(batchSize: 2)).makeAsyncIterator()
                _ = try await cursor.next()
                return (items, cursor)
            }
            #expect(await failure { _ = try await cursor.next() }?.message == "The transaction has ended")
            #expect(await failure { try await items.insert([:]) }?.message == "The transaction has ended")
            #expect(try await client.count("c") == 20)
        }
    }

    @Test(arguments: [CommitRelay.Cut.before, .after]) func aLostCommitCountsOnce(cut: CommitRelay.Cut) async throws {
        let relay = CommitRelay(cut: cut)
        try await run(relay) { client throws in
            #expect(try await client.transaction { try await increment($0, "c") } == 1)
            #expect(try await client.get("c", "n")?["n"] == 1)
            #expect(relay.types.prefix(5) == [.begin, .read, .update, .commit, .commit])
            #expect(relay.types.count { $0 == .begin } == (cut == .before ? 2 : 1))
        }
    }

    @Test func aCommitThatCannotBeResolvedIsReportedAsUnknown() async throws {
        try await run(CommitRelay(cut: .forever)) { client in
            try await client.create("c", [:])
            let options = TransactionOptions(timeout: .seconds(1))
            let error = await failure { _ = try await client.transaction(options) { try await increment($0, "c") } }
            #expect(error?.kind == .unknownOutcome && error?.isTimeout == true)
        }
    }
}
