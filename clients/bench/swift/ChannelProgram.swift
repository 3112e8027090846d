import Glibc
import NexaClient

/// The program that Tests/e2e/test_channel_kills.py and clients/bench/channels.py run:
/// `write URI NAME COUNT`, or `rate URI plain|channel COUNT`.
enum ChannelProgram {
    struct Event: Codable, Sendable {
        let n: Int
        let kind: String
        let user: String
        let text: String
    }

    static func run(_ mode: String, uri: String, _ name: String, count: Int) async -> Never {
        do {
            let client = try NexaClient(uri)
            if mode == "write" { try await write(client, name, count) } else { try await rate(client, name, count) }
            exit(0)
        } catch let error as NexaError where error.kind == .channelFenced {
            say("fenced")
            exit(3)
        } catch {
            say("\(error)", to: STDERR_FILENO)
            exit(1)
        }
    }

    private static func say(_ line: String, to descriptor: Int32 = STDOUT_FILENO) {
        if Glibc.write(descriptor, line + "\n", line.utf8.count + 1) < 0 { exit(1) }
    }

    private static func write(_ client: NexaClient, _ name: String, _ count: Int) async throws {
        var options = ChannelWriter<Document>.Options(deadLetters: "rejects")
        options.batchCount = 30
        let channel = try await client.collection("events").channel(name, options)
        let start: Int = channel.offset.flatMap { Int($0) } ?? 0
        say("opened \(start)")
        for n in stride(from: start + 1, through: count, by: 1) {
            try channel.create(["channel": .string(name), "n": .int(Int64(n))])
            try channel.add(
                .update(key: "\(name)-\(n % 7)", ["$inc": ["sum": .int(Int64(n))]], upsert: true), collection: "totals")
            if n % 50 == 0 { try channel.add(.update(key: "absent", ["$inc": ["sum": 1]]), collection: "totals") }
            try await channel.advance(to: String(n))
        }
        try await channel.finish()
        say("done")
    }

    private static func rate(_ client: NexaClient, _ kind: String, _ count: Int) async throws {
        let (events, text): (NexaCollection<Event>, String) = (
            client.collection("rate", of: Event.self), String(repeating: "x", count: 100)
        )
        func event(_ n: Int) -> Event { Event(n: n, kind: "click", user: "user-\(n % 1000)", text: text) }
        _ = try await client.ping()
        var start: ContinuousClock.Instant = .now
        if kind == "plain" {
            let writer: BulkWriter<Event> = events.bulkWriter()
            for n in 1...count { try await writer.create(event(n)) }
            try await writer.finish()
        } else {
            let channel = try await events.channel("run-\(UInt64.random(in: 0...UInt64.max))")
            start = .now
            for n in 1...count {
                try channel.create(event(n))
                try await channel.advance(to: String(n))
            }
            try await channel.finish()
        }
        say("\((ContinuousClock.now - start) / .seconds(1))")
    }
}
