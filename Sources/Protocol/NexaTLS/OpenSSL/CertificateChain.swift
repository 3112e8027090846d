import COpenSSL

/// A certificate and its intermediates, as DER encodings in that order. Nodes exchange it to learn
/// whether a handshake in the other direction would succeed.
package struct CertificateChain: Sendable {
    package private(set) var bytes: [UInt8]

    package init(bytes: [UInt8] = []) { self.bytes = bytes }

    /// Appends an `X509`.
    mutating func append(_ certificate: OpaquePointer) {
        var encoded: UnsafeMutablePointer<UInt8>?
        let count = i2d_X509(certificate, &encoded)
        bytes += UnsafeBufferPointer(start: encoded, count: Int(max(0, count)))
        CRYPTO_free(encoded, nil, 0)
    }

    /// Why a handshake with `context` would reject a peer that presents this chain, or nil if it
    /// would not.
    func refusal(by context: TLSContext, isServer: Bool, host: String?) -> String? {
        guard SSL_CTX_get_verify_mode(context.pointer) != SSL_VERIFY_NONE else { return nil }
        let (stack, check) = (OPENSSL_sk_new_null(), X509_STORE_CTX_new())
        defer {
            X509_STORE_CTX_free(check)
            OPENSSL_sk_pop_free(stack) { X509_free(OpaquePointer($0)) }
            ERR_clear_error()
        }
        guard decode(into: stack), let leaf = Certificate(OpaquePointer(OPENSSL_sk_value(stack, 0))),
            X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(context.pointer), leaf.pointer, stack) == 1,
            X509_STORE_CTX_set_purpose(check, isServer ? X509_PURPOSE_SSL_SERVER : X509_PURPOSE_SSL_CLIENT) == 1
        else { return "cannot be read" }
        let uses: [CertificateUse] = [isServer ? .server : .client] + (host.map { [.host($0)] } ?? [])
        if let missing = uses.first(where: { !leaf.permits($0) }) { return missing.absence }
        if X509_verify_cert(check) == 1 { return nil }
        return "fails verification: " + String(cString: X509_verify_cert_error_string(Int(X509_STORE_CTX_get_error(check))))
    }

    private func decode(into stack: OpaquePointer?) -> Bool {
        bytes.withUnsafeBufferPointer { buffer in
            guard let start = buffer.baseAddress else { return false }
            var next: UnsafePointer<UInt8>? = start
            while case let left = buffer.count - (next! - start), left > 0 {
                guard let certificate = d2i_X509(nil, &next, left) else { return false }
                guard OPENSSL_sk_push(stack, UnsafeRawPointer(certificate)) > 0 else {
                    X509_free(certificate)
                    return false
                }
            }
            return true
        }
    }
}
