import NexaSettings
import NexaTestKit
import NexaWire
import Testing

/// The adapter that wraps plain responses for upstream's clients.
@Suite(.serialized) struct EnvelopeTests {
    private static let names: [MessagePackValue.Entry] = [.init("database", "default"), .init("collection", "c")]

    /// A plain and an envelope connection to a collection `c` with the keys `a`, `b` and `c`.
    private static func connect(_ port: Int) throws -> (plain: RawClient, envelope: RawClient) {
        let (plain, envelope) = (try RawClient(port: port), try RawClient(port: port))
        #expect(try envelope.call(.connect)["dialect"] == "envelope")
        let documents: MessagePackValue = [["_id": "a", "n": 1], ["_id": "b", "n": 1], ["_id": "c", "n": 2]]
        #expect(try plain.call(.batchWrite, ["collection": "c", "documents": documents]).type == .success)
        return (plain, envelope)
    }

    @Test func aListGetsTheNamesAndItsCount() async throws {
        try await LoopbackNode.run { port in
            let (plain, envelope) = try Self.connect(port)
            let requests: [(MessageType, MessagePackValue, count: MessagePackValue)] = [
                (.query, ["collection": "c", "filters": ["n": 1]], 2), (.query, ["collection": "c", "limit": 1], 1),
                (.query, ["collection": "c", "limit": 0], 3), (.query, ["collection": "c", "filters": ["n": 9]], 0),
                (.multiRead, ["collection": "c", "keys": ["a", "missing", "c"]], 2),
                (.aggregate, ["collection": "c", "pipeline": [["$match": ["n": 2]]]], 1),
            ]
            for (type, request, count) in requests {
                let rows: MessagePackValue = try plain.call(type, request).value
                let expected: MessagePackValue = .map(Self.names + [.init("documents", rows), .init("count", count)])
                #expect(try envelope.call(type, request).value == expected, "\(request)")
            }
        }
    }

    @Test func aPageHasItsCountBeforeItsToken() async throws {
        try await LoopbackNode.run { port in
            let (_, envelope) = try Self.connect(port)
            for (collection, count): (MessagePackValue, MessagePackValue) in [("c", 2), ("none", 0)] {
                let page = try envelope.call(.query, ["collection": collection, "limit": 2, "page": true])
                #expect(page.value.fieldNames == ["database", "collection", "documents", "count", "next"])
                #expect(page["collection"] == collection)
                #expect(page["count"] == count)
            }
        }
    }

    @Test func mapsAndBatchesKeepTheirFields() async throws {
        try await LoopbackNode.run { port in
            let (_, envelope) = try Self.connect(port)
            #expect(try envelope.call(.count, ["collection": "c"]).value == .map(Self.names + [.init("count", 3)]))
            let distinct = try envelope.call(.distinct, ["collection": "c", "field": "n"])
            #expect(distinct.value == .map(Self.names + [.init("values", [1, 2]), .init("count", 2)]))
            let deleted = try envelope.call(.deleteByFilter, ["collection": "c", "filters": ["n": 1], "many": true])
            #expect(deleted.value == .map(Self.names + [.init("deleted", 2), .init("done", true)]))
            let batch = try envelope.call(
                .batchWrite, ["collection": "c", "documents": [["_id": "d"], ["_id": "c"]], "atomic": false])
            #expect(batch.value.fieldNames == ["database", "collection", "document_ids", "count", "message", "errors"])
            #expect(try envelope.call(.create, ["collection": "c", "data": ["_id": "e"], "return": "id"]).value == "e")
        }
    }

    @Test func eachListOfASearchWithSeveralVectorsIsRenamed() async throws {
        try await LoopbackNode.run { port in
            let (plain, envelope) = try Self.connect(port)
            _ = try plain.call(.create, ["collection": "v", "data": ["_id": "a", "vector": [1.0, 0.0]]])
            let found = try envelope.call(.vectorSearch, ["collection": "v", "vectors": [[1.0, 0.0], [0.5, 0.5]]])
            #expect(found["count"] == 2)
            for index in 0..<2 { #expect(found["results"]?[index]?[0]?.fieldNames == ["document_id", "similarity", "document"]) }
        }
    }

    @Test func theFrameLimitCountsTheEnvelope() async throws {
        let limit: Int = 64 << 10
        let smallFrames: (inout ServerConfiguration) -> Void = { $0.frameByteCountMax = ByteCount(limit) }
        try await LoopbackNode.run(smallFrames) { port in
            let (_, envelope) = try Self.connect(port)
            let query: MessagePackValue = ["collection": "c"]
            func pad(_ key: MessagePackValue, _ count: Int) throws {
                let text: MessagePackValue = .string(String(repeating: "x", count: count))
                #expect(try envelope.call(.update, ["collection": "c", "key": key, "updates": ["pad": text]]).type == .success)
            }
            try pad("a", 40_000)
            try pad("b", 1_000)
            let room: Int = limit - (try envelope.call(.query, query).payload.count)
            try pad("b", 1_000 + room)
            #expect(try envelope.call(.query, query).payload.count == limit)
            try pad("b", 1_001 + room)
            #expect(try envelope.call(.query, query).code == "RESULT_TOO_LARGE")
            _ = try envelope.call(.connect, ["features": ["stream"]])
            try pad("b", 1_000 + room)
            #expect(try envelope.call(.query, ["collection": "c", "stream": false]).payload.count == limit)
            try pad("b", 1_001 + room)
            #expect(try envelope.call(.query, query).type == .streamStart)
        }
    }

    @Test func aResponseIsCompressedWithItsEnvelope() async throws {
        try await LoopbackNode.run { port in
            let (plain, envelope) = try Self.connect(port)
            let text: MessagePackValue = .string(String(repeating: "x", count: 10_000))
            _ = try plain.call(.update, ["collection": "c", "key": "a", "updates": ["pad": text]])
            let expected = try envelope.call(.read, ["collection": "c", "key": "a"])
            _ = try envelope.call(.connect, ["features": ["lz4"]])
            let compressed = try envelope.call(.read, ["collection": "c", "key": "a"])
            #expect(compressed.header.flags.contains(.compressed))
            var inflated = [UInt8](repeating: 0, count: expected.payload.count)
            try compressed.payload.withUnsafeBytes { block in
                try inflated.withUnsafeMutableBytes { try FrameInflater.inflate(block, into: $0, codec: .portable) }
            }
            #expect(inflated == expected.payload)
        }
    }

    @Test func includeVectorFalseAppliesInEveryDialect() async throws {
        try await LoopbackNode.run { port in
            let client = try RawClient(port: port)
            _ = try client.call(.create, ["collection": "v", "data": ["_id": "a", "vector": [1.0, 0.0], "n": 1]])
            let read: MessagePackValue = ["collection": "v", "key": "a", "include_vector": false]
            #expect(try client.call(.read, read).value.fieldNames == ["_id", "_created_at", "_updated_at", "n"])
            _ = try client.call(.connect, ["dialect": "plain", "features": ["verbatim"]])
            #expect(try client.call(.read, read).value == ["_id": "a", "n": 1])
        }
    }
}
