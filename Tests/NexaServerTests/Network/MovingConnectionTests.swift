import NexaCommands
import NexaServer
import NexaSettings
import NexaStorage
import NexaTestKit
import NexaWire
import Testing

/// Connections go from loop to loop while they are in use: each request is answered once, in its order, and sees the writes before it.
@Suite(.serialized) struct MovingConnectionTests {
    @Test func nothingIsLostOrMixedUpWhenConnectionsMoveAllTheTime() async throws {
        var seed = UInt64.random(in: 0...UInt64.max)
        print("seed \(seed)")
        // Any work is too much for a loop, so connections move as often as a window ends.
        let balance = BalancePolicy(busyShareMax: 0, joinedShareMax: 0, idleCoreCountMin: 0, windowNanoseconds: 200_000)
        let configure: (inout ServerConfiguration) -> Void = {
            $0.loopCount = 3
            $0.durability = .os
        }
        try await LoopbackNode.withNode(configure, balance: balance) { node in
            let clients = try (0..<12).map { _ in try RawClient(port: node.port) }
            var counts = [Int64](repeating: 0, count: clients.count)
            for _ in 0..<300 {
                var expected: [[MessagePackValue]] = []
                for (index, client) in clients.enumerated() {
                    seed = seed &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
                    let key = MessagePackValue.string("k\(index)")
                    var answers: [MessagePackValue] = []
                    var bytes: [UInt8] = []
                    for bit in 0..<Int(seed >> 60) % 5 + 1 {
                        if seed >> UInt64(bit + 40) & 1 == 0 {
                            counts[index] += 1
                            bytes += RawClient.frame(
                                .update,
                                ["collection": "c", "key": key, "updates": ["n": .int(counts[index])], "upsert": true])
                            answers.append(.int(counts[index]))
                        } else {
                            bytes += RawClient.frame(.read, ["collection": "c", "key": key])
                            answers.append(counts[index] == 0 ? .null : .int(counts[index]))
                        }
                    }
                    try client.send(bytes)
                    expected.append(answers)
                }
                for (client, answers) in zip(clients, expected) {
                    for answer in answers { #expect(try client.receive()?["n"] ?? .null == answer) }
                }
            }
            #expect(node.context.telemetry.metricsSnapshot()[.connectionsMoved] > 100)
        }
    }
}
