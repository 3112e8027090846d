import NexaClient
import Testing

/// The writer of an ingest channel. Tests/e2e/test_channel_kills.py kills it and its nodes.
struct ChannelTests {
    private func options(batchCount: Int = 1000, deadLetters: String? = nil) -> ChannelWriter<Document>.Options {
        var options = ChannelWriter<Document>.Options(deadLetters: deadLetters)
        options.batchCount = batchCount
        return options
    }

    /// Batches of one record overtake each other on their way to the connection.
    @Test(arguments: [1, 1000]) func aNewWriterResumesAtTheCommittedOffset(batchCount: Int) async throws {
        try await ClientNode.run { client, _ in
            let events = client.collection("events")
            for last in [200, 300] {
                let channel = try await events.channel("main", options(batchCount: batchCount))
                for n in (channel.offset.flatMap { Int($0) } ?? 0) + 1...last {
                    try channel.create(["n": .int(Int64(n))])
                    try channel.add(.update(key: "all", ["$inc": ["sum": .int(Int64(n))]], upsert: true), collection: "totals")
                    try await channel.advance(to: String(n))
                }
                try await channel.finish()
                #expect(channel.offset == String(last) && channel.writtenCount == 2 * last)
            }
            #expect(try await events.count() == 300)
            #expect(try await client.collection("totals").get("all")?["sum"] == .int(300 * 301 / 2))
            #expect(try await events.listChannels().map { $0["source_offset"] } == ["300"])
            #expect(try await events.dropChannel("main"))
        }
    }

    @Test func aRecordIsNeverSplit() async throws {
        try await ClientNode.run { client, _ in
            var options = options(batchCount: 3)
            options.batchByteCount = 2500
            let events = client.collection("events")
            let channel = try await events.channel("main", options)
            for (offset, count) in [("1", 1), ("2", 5)] {
                for _ in 0..<count { try channel.create(["text": .string(String(repeating: "x", count: 1000))]) }
                try await channel.advance(to: offset)
            }
            for _ in 0..<5 { try channel.create([:]) }
            #expect(await failure { try await channel.finish() }?.message.contains("5 items") == true)
            #expect(try await events.count() == 6)
            #expect(try await events.listChannels().map { $0["sequence"] } == [2])
        }
    }

    @Test func aRejectedItemEndsTheWriterOrBecomesADeadLetter() async throws {
        try await ClientNode.run { client, _ in
            let events = client.collection("events")
            let strict = try await events.channel("main", options(batchCount: 1))
            #expect(throws: NexaError.self) { try strict.reject("text", reason: "not JSON") }
            let error = await failure {
                for offset in ["1", "2", "3"] {
                    try strict.create(["_id": "same"])
                    try await strict.advance(to: offset)
                }
                try await strict.finish()
            }
            #expect(error?.kind == .duplicateKey && strict.offset == "1")
            let lenient = try await events.channel("main", options(deadLetters: "rejects"))
            try lenient.create(["_id": "of the same record"])
            try lenient.create(["_id": "same"])
            try lenient.reject("text", reason: "not JSON")
            try await lenient.advance(to: "2")
            try await lenient.finish()
            #expect(lenient.rejectedCount == 2)
            #expect(try await events.count() == 1)
            #expect(try await client.collection("rejects").query().map { $0["code"] } == ["DUPLICATE", "BAD_PAYLOAD"])
        }
    }

    @Test func anotherWriterFencesThisOne() async throws {
        try await ClientNode.run { client, _ in
            let events = client.collection("events")
            let zombie = try await events.channel("main")
            _ = try await events.channel("main")
            try zombie.create([:])
            try await zombie.advance(to: "1")
            #expect(await failure { try await zombie.flush() }?.kind == .channelFenced)
            #expect(try await events.count() == 0)
        }
    }
}
