/// The settings from which connections are made: the protocol versions, the own certificate, and
/// the check of the peer's certificate.
///
/// Sendable: it does not change after `init`, and OpenSSL lets threads share such a context.

import COpenSSL

#if canImport(Darwin)
    import Darwin
#elseif canImport(Musl)
    import Musl
#else
    import Glibc
#endif

final class TLSContext: @unchecked Sendable {
    /// Who has to have signed the certificate of the peer.
    enum Trust {
        /// No certificate is asked for or checked.
        case unchecked
        case system
        case authorities(PEMFile)
    }

    /// An `SSL_CTX`.
    let pointer: OpaquePointer
    /// Of the certificate in the own chain that expires first; nil without an identity.
    private(set) var validity: CertificateValidity?
    /// Empty without an identity.
    private(set) var ownChain = CertificateChain()

    /// 112 bits of security in the own chain and the peer's: no RSA key below 2,048 bits, and no
    /// signature with SHA-1 except that of a trust anchor.
    private static let securityLevel: Int32 = 2
    /// Where Debian, Red Hat, SUSE and others keep the authorities that they trust.
    private static let systemBundles = [
        "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem",
    ]

    init(identity: (certificate: PEMFile, key: PEMFile)?, trust: Trust, allowsTLS12: Bool = false) throws(TLSFailure) {
        // Otherwise `exit` frees OpenSSL's tables while event loops still use them.
        OPENSSL_init_ssl(UInt64(OPENSSL_INIT_NO_ATEXIT), nil)
        guard let pointer = SSL_CTX_new(TLS_method()) else { throw Self.notSetUp }
        self.pointer = pointer
        guard nexa_ssl_set_min_version(pointer, TLS1_3_VERSION) == 1 else { throw Self.notSetUp }
        if allowsTLS12 { try allowTLS12() }
        nexa_ssl_set_modes(pointer)
        // Handshakes take the level from the context, and other verifications from its store.
        // A stricter level of the system's OpenSSL configuration stays.
        let level: Int32 = max(Self.securityLevel, SSL_CTX_get_security_level(pointer))
        SSL_CTX_set_security_level(pointer, level)
        X509_VERIFY_PARAM_set_auth_level(X509_STORE_get0_param(SSL_CTX_get_cert_store(pointer)), level)
        // Without a name for the context, OpenSSL ends connections that resume a session with a client's certificate.
        let name = Array("nexadb".utf8)
        guard SSL_CTX_set_session_id_context(pointer, name, UInt32(name.count)) == 1 else { throw Self.notSetUp }
        guard nexa_ssl_expire_tickets(pointer) == 1 else { throw Self.notSetUp }
        if let identity { try use(identity.certificate, key: identity.key) }
        try require(trust)
    }

    deinit { SSL_CTX_free(pointer) }

    /// Throws if peers that accept `old` would refuse this context, as far as the files tell.
    func checkReplacing(_ old: TLSContext, for uses: [CertificateUse], now: Int) throws(TLSFailure) {
        // An issuer's clock may be a little ahead.
        func isCurrent(_ validity: CertificateValidity) -> Bool { validity.notBefore <= now + 60 && now < validity.notAfter }
        if let validity, !isCurrent(validity), old.validity.map(isCurrent) == true {
            throw TLSFailure("the new certificate \(now < validity.notAfter ? "is not valid yet" : "has expired")")
        }
        if let lost = uses.first(where: { old.certificate?.permits($0) == true && certificate?.permits($0) != true }) {
            throw TLSFailure("unlike the old one, the new certificate \(lost.absence)")
        }
        guard validity.map({ $0.notBefore <= now }) == true, nexa_ssl_trusts_itself(old.pointer) == 1,
            nexa_ssl_trusts_itself(pointer) != 1
        else { return }
        throw TLSFailure(
            "the CA file does not verify the new certificate, as it did the old one: add a new CA to the file first, and remove the old one last"
        )
    }

    private var certificate: Certificate? { Certificate(SSL_CTX_get0_certificate(pointer)) }

    private static var notSetUp: TLSFailure { TLSFailure("TLS cannot be set up: \(ErrorQueue.takeReason())") }

    /// Only with forward secrecy and AEAD, as in TLS 1.3, and without renegotiation, in which the
    /// peer could present a certificate whose name was not checked.
    private func allowTLS12() throws(TLSFailure) {
        // `SSL_OP_NO_RENEGOTIATION`, a macro that Swift does not import.
        let noRenegotiation: UInt64 = 1 << 30
        SSL_CTX_set_options(pointer, noRenegotiation)
        guard nexa_ssl_set_min_version(pointer, TLS1_2_VERSION) == 1,
            SSL_CTX_set_cipher_list(pointer, "ECDHE+AESGCM:ECDHE+CHACHA20") == 1
        else { throw Self.notSetUp }
    }

    private func use(_ chain: PEMFile, key: PEMFile) throws(TLSFailure) {
        try chain.forEachCertificate { certificate, index throws(TLSFailure) in
            let isTaken =
                index == 0
                ? SSL_CTX_use_certificate(pointer, certificate) == 1 : nexa_ssl_add_chain_certificate(pointer, certificate) == 1
            guard isTaken else { throw TLSFailure("\(chain.setting): \(chain.path) is refused: \(ErrorQueue.takeReason())") }
            ownChain.append(certificate)
            if let own = CertificateValidity(certificate), own.notAfter < validity?.notAfter ?? .max { validity = own }
        }
        try key.withPrivateKey { privateKey throws(TLSFailure) in
            guard SSL_CTX_use_PrivateKey(pointer, privateKey) == 1, SSL_CTX_check_private_key(pointer) == 1 else {
                throw TLSFailure("\(chain.setting) and \(key.setting) do not match: \(ErrorQueue.takeReason())")
            }
        }
    }

    private func require(_ trust: Trust) throws(TLSFailure) {
        switch trust {
        case .unchecked: return SSL_CTX_set_verify(pointer, SSL_VERIFY_NONE, nil)
        case .system: try trustSystem()
        case .authorities(let file):
            try file.forEachCertificate { certificate, _ throws(TLSFailure) in
                guard X509_STORE_add_cert(SSL_CTX_get_cert_store(pointer), certificate) == 1 else { throw Self.notSetUp }
            }
            // Every certificate of the file is a trust anchor, also one that is not self-signed.
            X509_STORE_set_flags(SSL_CTX_get_cert_store(pointer), UInt(X509_V_FLAG_PARTIAL_CHAIN))
        }
        SSL_CTX_set_verify(pointer, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nil)
    }

    /// OpenSSL's default paths are those of the system on which the program was built, which may be another than this one.
    private func trustSystem() throws(TLSFailure) {
        guard SSL_CTX_set_default_verify_paths(pointer) == 1 else { throw Self.notSetUp }
        if access(X509_get_default_cert_dir(), R_OK) == 0 { return }
        guard let bundle = Self.systemBundles.first(where: { access($0, R_OK) == 0 }) else { return }
        guard SSL_CTX_load_verify_file(pointer, bundle) == 1 else {
            throw TLSFailure("the system CA certificates cannot be read from \(bundle): \(ErrorQueue.takeReason())")
        }
    }
}
