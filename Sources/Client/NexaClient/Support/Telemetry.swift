import Metrics
import NIOCore
import NexaWire
import Tracing

/// Reports operations to swift-metrics and swift-distributed-tracing: one timer and one span for each, with the names of
/// OpenTelemetry's conventions for databases. Costs nothing if the application had set up neither when it made the client.
struct Telemetry: Sendable {
    struct Observation {
        let type: MessageType
        let began: UInt64
        let span: (any Span)?
    }

    let isActive: Bool
    private let measures: Bool
    private let traces: Bool

    init() {
        measures = !(MetricsSystem.factory is NOOPMetricsHandler)
        traces = !(InstrumentationSystem.tracer is NoOpTracer)
        isActive = measures || traces
    }

    func begin(_ request: Request, at nanoseconds: UInt64) -> Observation {
        var span: (any Span)?
        if traces {
            let name = request.type.name
            span = startSpan(request.collection.map { "\(name) \($0)" } ?? name, ofKind: .client)
            span?.attributes["db.system.name"] = "nexadb"
            span?.attributes["db.operation.name"] = name
            if let collection = request.collection { span?.attributes["db.collection.name"] = collection }
        }
        return Observation(type: request.type, began: nanoseconds, span: span)
    }

    /// The parent of the node's span: the explicit context, else `span`, else the task's current span.
    func traceparent(of span: (any Span)?) -> String? {
        if let explicit = NexaClient.traceparent { return explicit.utf8.count <= Self.traceparentByteCountMax ? explicit : nil }
        guard traces, let context = span?.context ?? ServiceContext.current else { return nil }
        var traceparent: String?
        InstrumentationSystem.instrument.inject(context, into: &traceparent, using: TraceparentInjector())
        return traceparent
    }

    /// Version 00 has 55 bytes; later versions may be longer.
    private static let traceparentByteCountMax: Int = 512

    private struct TraceparentInjector: Injector {
        func inject(_ value: String, forKey key: String, into carrier: inout String?) {
            if key == "traceparent" { carrier = value }
        }
    }

    func end(_ observation: Observation, _ error: NexaError?) {
        if measures {
            let took = Int64(clamping: NIODeadline.now().uptimeNanoseconds &- observation.began)
            Metrics.Timer(
                label: "db.client.operation.duration",
                dimensions: [
                    ("db.system.name", "nexadb"), ("db.operation.name", observation.type.name),
                    ("error.type", error?.kind.rawValue ?? ""),
                ]
            ).recordNanoseconds(took)
        }
        if let error {
            observation.span?.recordError(error)
            observation.span?.setStatus(.init(code: .error, message: error.code ?? error.kind.rawValue))
            if let code = error.code { observation.span?.attributes["db.response.status_code"] = code }
        }
        observation.span?.end()
    }
}
