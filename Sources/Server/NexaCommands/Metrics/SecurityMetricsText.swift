/// The metrics of certificates, and those that show when a transitional mode can end.

import NexaSystem
import NexaTLS
import NexaTelemetry

extension NodeContext {
    func writeSecurity(_ text: inout PrometheusText) {
        if let validity = tls?.validity {
            text.gauge(
                "nexadb_tls_certificate_expiry_timestamp_seconds",
                "Expiry of the first certificate in tls-cert, as Unix time in seconds.", validity.notAfter)
            text.gauge(
                "nexadb_tls_certificate_start_timestamp_seconds", "Start of that certificate's validity, as Unix time.",
                validity.notBefore)
        }
        if let plaintext = tls?.plaintextConnections {
            text.gauge(
                "nexadb_tls_plaintext_connections", "Open connections without TLS, which tls-mode allow accepts.",
                plaintext.open)
            text.counter("nexadb_tls_plaintext_accepted_total", "Connections accepted without TLS.", UInt64(plaintext.accepted))
        }
        if let audit = telemetry.audit {
            text.gauge(
                "nexadb_audit_log_failing", "1 while the audit log cannot be written or falls behind.", audit.isFailing ? 1 : 0)
            text.counter(
                "nexadb_audit_records_lost_total", "Audit records that did not fit into the queue.", UInt64(audit.lostCount))
        }
        text.counter(
            "nexadb_anonymous_requests_total", "Unauthenticated requests accepted with auth transitional.",
            UInt64(authenticator.figures.anonymous))
    }
}
