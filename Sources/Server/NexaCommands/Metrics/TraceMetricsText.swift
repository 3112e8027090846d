import NexaSystem
import NexaTelemetry

extension TraceCounters {
    func write(_ text: inout PrometheusText) {
        text.counter("nexadb_trace_spans_exported_total", "Spans that the OTLP receiver accepted.", exportedCount)
        text.counter("nexadb_trace_export_failures_total", "Requests to the OTLP receiver that failed.", failureCount)
        text.family("nexadb_trace_spans_dropped_total", "counter", "Spans that were not exported, by reason.")
        for reason in DropReason.allCases {
            text.sample("nexadb_trace_spans_dropped_total", "reason=\"\(reason.rawValue)\"", droppedCount(reason))
        }
    }
}
