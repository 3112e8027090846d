import NexaClient
import Testing
import Tracing

@Suite struct TracingTests {
    @Test func theSlowQueryLogNamesTheTraceOfTheCaller() async throws {
        let node = try NodeProcess(arguments: ["--slow-query-threshold", "1ms"])
        defer { node.kill() }
        let client = try NexaClient("nexadb://127.0.0.1:\(node.port)")
        defer { client.close() }
        let pairs = client.collection("pairs")
        let document: Document = ["k": 1]
        try await pairs.createMany(Array(repeating: document, count: 50))
        let lookup: Document = ["$lookup": ["from": "pairs", "localField": "k", "foreignField": "k", "as": "other"]]
        let pipeline: [Document] = [lookup, ["$unwind": "$other"], lookup, ["$unwind": "$other"], ["$count": "n"]]
        let traceID: String = "4bf92f3577b34da6a3ce929d0e0e4736"
        let large: Document = ["text": .string(String(repeating: "x", count: 4_000))]
        try await NexaClient.$traceparent.withValue("00-\(traceID)-00f067aa0ba902b7-01") {
            for try await _ in pairs.aggregate(pipeline) {}
            try await client.collection("large").createMany(Array(repeating: large, count: 2_000))
        }
        for try await _ in pairs.aggregate(pipeline) {}

        let log: SlowQueryLog = try await client.slowQueries()
        func traces(_ type: DocumentValue, _ collection: DocumentValue) -> [String?] {
            log.queries.filter { $0["type"] == type && $0["collection"] == collection }.map { $0["trace_id"]?.stringValue }
        }
        #expect(traces("AGGREGATE", "pairs") == [nil, traceID])
        #expect(Set(traces("BATCH_WRITE", "large")) == [traceID])
        #expect(log.threshold == .milliseconds(1) && log.total >= 3 && !log.shapes.isEmpty)
        let limited: SlowQueryLog = try await client.slowQueries(limit: 1, on: log.node)
        #expect(limited.queries.count == 1)
        let load: CollectionLoad = try await client.collectionLoad()
        #expect(load.uptime > .zero && load.collections.first { $0["collection"] == "pairs" }?["queries"] == 2)
    }

    /// In a process of its own, because a tracer can be bootstrapped only once.
    @Test func theSpanOfAnOperationIsTheParent() async {
        await #expect(processExitsWith: .success) {
            InstrumentationSystem.bootstrap(OneTraceTracer())
            let node = try NodeProcess(arguments: ["--slow-query-threshold", "1ms"])
            defer { node.kill() }
            let client = try NexaClient("nexadb://127.0.0.1:\(node.port)")
            defer { client.close() }
            let large: Document = ["text": .string(String(repeating: "x", count: 4_000))]
            try await client.collection("large").createMany(Array(repeating: large, count: 2_000))
            let writes: [Document] = try await client.slowQueries().queries.filter { $0["type"] == "BATCH_WRITE" }
            #expect(Set(writes.map { $0["trace_id"]?.stringValue }) == [OneTraceTracer.traceID])
        }
    }
}

/// Puts every span into the same trace, and propagates it as W3C Trace Context.
private struct OneTraceTracer: Tracer {
    static let traceID: String = "0af7651916cd43dd8448eb211c80319c"

    private enum Key: ServiceContextKey { typealias Value = String }

    func startSpan<Instant: TracerInstant>(
        _ operationName: String, context: @autoclosure () -> ServiceContext, ofKind kind: SpanKind,
        at instant: @autoclosure () -> Instant, function: String, file fileID: String, line: UInt
    ) -> NoOpTracer.NoOpSpan {
        var context: ServiceContext = context()
        context[Key.self] = "00-\(Self.traceID)-b7ad6b7169203331-01"
        return NoOpTracer.NoOpSpan(context: context)
    }

    func inject<Carrier, Inject: Injector>(_ context: ServiceContext, into carrier: inout Carrier, using injector: Inject)
    where Inject.Carrier == Carrier {
        if let value = context[Key.self] { injector.inject(value, forKey: "traceparent", into: &carrier) }
        injector.inject("vendor=1", forKey: "tracestate", into: &carrier)
    }

    func extract<Carrier, Extract: Extractor>(_ carrier: Carrier, into context: inout ServiceContext, using extractor: Extract)
    where Extract.Carrier == Carrier {}

    func forceFlush() {}
}
