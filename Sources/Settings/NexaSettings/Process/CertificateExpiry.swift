/// Warns while the node's own certificate is not valid or expires soon. The node runs all the same:
/// only peers check the certificate, and SIGHUP replaces it.

import Logging
import NexaDocumentModel
import NexaTLS

extension CertificateValidity {
    /// Nil while more than 30 days remain, or more than a quarter of the validity period, so that
    /// short-lived certificates do not warn from their first day.
    func warning(now: Int) -> String? {
        let day: Int = 86_400
        let left: Int = notAfter - now
        if left < 0 { return "the certificate has expired: clients and other nodes refuse it" }
        if now < notBefore { return "the certificate is not valid yet: clients and other nodes refuse it" }
        guard left < min(30 * day, (notAfter - notBefore) / 4) else { return nil }
        return "the certificate expires in \(left < 2 * day ? "\(left / 3_600) hours" : "\(left / day) days")"
    }
}

extension ServerTLS {
    package func warnOfExpiry(_ logger: Logger) {
        guard let warning = validity?.warning(now: Int(WallClock.system.microseconds() / 1_000_000)) else { return }
        logger.warning("\(warning)", metadata: ["setting": "tls-cert"])
    }
}
