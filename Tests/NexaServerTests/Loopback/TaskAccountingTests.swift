import NexaCommands
import NexaDocumentModel
import NexaDocuments
import NexaResources
import NexaServer
import NexaTestKit
import NexaWire
import Testing

/// What an offloaded request takes from its connection and its node, it returns.
@Suite(.serialized) struct TaskAccountingTests {
    private static let text = MessagePackValue.string(String(repeating: "t", count: 3 << 20))

    @Test func waitsForMemoryLeaveTheConnectionItsPoolSlots() async throws {
        try await LoopbackNode.withNode { node in
            let (client, memory) = (try RawClient(port: node.port), node.context.store.memory)
            _ = try client.call(.create, ["collection": "c", "data": ["t": Self.text], "return": "id"])
            // More often than a connection has slots.
            for _ in 0..<6 {
                try wait("the release of all work memory") { memory.counters.load.grantedByteCount == 0 }
                let hogs = [WorkContext(memory, .committed), WorkContext(memory, .committed)]
                var first = MemoryReservation(hogs[0], for: "The test")
                var second = MemoryReservation(hogs[1], for: "The test")
                try first.grow(to: memory.policy.capacity / 2)
                try second.grow(to: memory.policy.capacity / 2)
                try client.send(.query, ["collection": "c"])
                try wait("the query's wait for memory") { memory.isContended }
                first.shrink()
                second.shrink()
                for hog in hogs { hog.finish() }
                #expect(try client.receive()?.type == .success)
            }
        }
    }

    @Test func largeRequestsLeaveNoBufferSpaceCounted() async throws {
        try await LoopbackNode.withNode { node in
            let client = try RawClient(port: node.port)
            for _ in 0..<3 {
                #expect(try client.call(.create, ["collection": "c", "data": ["t": Self.text], "return": "id"]).type == .success)
            }
            #expect(try client.call(.ping).type == .pong)
            try wait("the release of all buffers") { node.context.buffers.byteCount == 0 }
            withExtendedLifetime(client) {}
        }
    }
}
