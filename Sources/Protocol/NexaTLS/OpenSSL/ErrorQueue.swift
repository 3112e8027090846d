import COpenSSL

/// The errors of OpenSSL's last calls on this thread.
enum ErrorQueue {
    /// The first error in words. Empties the queue.
    static func takeReason() -> String {
        defer { ERR_clear_error() }
        return ERR_reason_error_string(ERR_peek_error()).map { String(cString: $0) } ?? "no reason given"
    }
}
