import COpenSSL

/// What a node needs of its certificate.
package enum CertificateUse: Sendable {
    case server, client
    /// A DNS name or an IP address by which it is reached.
    case host(String)
    /// A login as this user; nil: as any.
    case login(user: String?)

    /// Completes "the certificate ...".
    var absence: String {
        switch self {
        case .server: "lacks the extended key usage serverAuth"
        case .client: "lacks the extended key usage clientAuth, which the other members require"
        case .host(let host): "does not name \(host), where the other members reach this node"
        case .login(let user): "does not name the user that this node logs in as: add URI:nexadb:\(user ?? "USER")"
        }
    }
}

/// An `X509` that its session or context owns.
struct Certificate {
    let pointer: OpaquePointer

    init?(_ pointer: OpaquePointer?) {
        guard let pointer else { return nil }
        self.pointer = pointer
    }

    func permits(_ use: CertificateUse) -> Bool {
        switch use {
        case .server: X509_check_purpose(pointer, X509_PURPOSE_SSL_SERVER, 0) == 1
        case .client: X509_check_purpose(pointer, X509_PURPOSE_SSL_CLIENT, 0) == 1
        case .host(let host): certifies(address: host) || certifies(name: host)
        case .login(let name): user != nil && user == name ?? user
        }
    }

    /// Whether a DNS name among the subject alternative names matches. As in RFC 9525, the common
    /// name is ignored and a wildcard is a whole label.
    func certifies(name: String) -> Bool {
        func matches(_ name: String, _ flag: Int32) -> Bool {
            X509_check_host(pointer, name, 0, UInt32(flag | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT), nil) == 1
        }
        // OpenSSL refuses wildcards with fewer than two labels behind them, such as `*.nexadb` for the pods of a service.
        let wildcard: String = "*" + name.drop { $0 != "." }
        return matches(name, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS) || matches(wildcard, X509_CHECK_FLAG_NO_WILDCARDS)
    }

    /// Whether the subject alternative names include this IP address.
    func certifies(address: String) -> Bool { X509_check_ip_asc(pointer, address, 0) == 1 }

    /// The user that it names: by a URI `nexadb:USER` among its subject alternative names, or else by
    /// its common name. Nil if it has none, or several.
    var user: String? {
        // A name may be in any of ASN.1's string types. The length counts, so that a NUL cannot end
        // it early. One that cannot be decoded is empty, and so names no account.
        func text(_ string: UnsafePointer<ASN1_STRING>) -> String {
            var utf8: UnsafeMutablePointer<UInt8>?
            let count: Int32 = ASN1_STRING_to_UTF8(&utf8, string)
            defer { CRYPTO_free(utf8, nil, 0) }
            if count < 0 { ERR_clear_error() }
            return String(decoding: UnsafeBufferPointer(start: utf8, count: Int(max(0, count))), as: UTF8.self)
        }
        let (names, scheme): (OpaquePointer?, String) = (nexa_ssl_alternative_names(pointer), "nexadb:")
        defer { GENERAL_NAMES_free(names) }
        // A scheme is case-insensitive (RFC 3986).
        let users: [String] = (0..<max(0, OPENSSL_sk_num(names))).compactMap { nexa_ssl_uri(names, $0).map(text) }.filter {
            $0.lowercased().hasPrefix(scheme)
        }
        guard users.isEmpty else { return users.count == 1 ? String(users[0].dropFirst(scheme.count)) : nil }
        let subject: OpaquePointer? = X509_get_subject_name(pointer)
        let index: Int32 = X509_NAME_get_index_by_NID(subject, NID_commonName, -1)
        guard index >= 0, X509_NAME_get_index_by_NID(subject, NID_commonName, index) < 0 else { return nil }
        return X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)).map { text($0) }
    }
}
