/// The metrics of certificates, and those that show when a transitional mode can end.

import NexaSystem
import NexaTLS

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
        text.counter(
            "nexadb_anonymous_requests_total", "Unauthenticated requests accepted with auth transitional.",
            UInt64(authenticator.figures.anonymous))
    }
}
