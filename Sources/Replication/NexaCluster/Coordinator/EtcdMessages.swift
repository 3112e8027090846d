// The few requests of etcd's v3 JSON gateway that a record needs: bytes are base64 there, and 64-bit numbers are text. Pure.
//
//     POST /v3/kv/range            {key}                      -> {kvs: [{value, mod_revision}]}
//     POST /v3/kv/txn              {compare, success}         -> {succeeded}
//     POST /v3/auth/authenticate   {name, password}           -> {token}
//
// A key's version is its `mod_revision`, which grows even when somebody deletes the key and another one makes it again.

import NexaReplication
import NexaWire

package struct EtcdRequest: Sendable {
    package let path: String
    package let body: String
    /// etcd may work on it for seconds.
    package let isSlow: Bool

    package init(path: String, body: String, isSlow: Bool = false) { (self.path, self.body, self.isSlow) = (path, body, isSlow) }

    /// Without `serializable` a read is linearizable.
    package static func read(_ key: String) -> EtcdRequest {
        EtcdRequest(path: "/v3/kv/range", body: JSONText.write(.map([.init("key", text(key.utf8))])))
    }

    package static func write(_ bytes: [UInt8], to key: String, over version: UInt64) -> EtcdRequest {
        let key = text(key.utf8)
        let compare = MessagePackValue.map([
            .init("key", key), .init("target", "MOD"), .init("result", "EQUAL"), .init("mod_revision", .string("\(version)")),
        ])
        let put = MessagePackValue.map([.init("key", key), .init("value", text(bytes))])
        return EtcdRequest(
            path: "/v3/kv/txn",
            body: JSONText.write(
                .map([.init("compare", [compare]), .init("success", [.map([.init("request_put", put)])])])))
    }

    /// etcd checks the password with bcrypt, and after its restart all clients log in at once.
    package static func logIn(_ user: String, _ password: String) -> EtcdRequest {
        EtcdRequest(
            path: "/v3/auth/authenticate",
            body: JSONText.write(.map([.init("name", .string(user)), .init("password", .string(password))])), isSlow: true)
    }

    package static func text(_ bytes: some Sequence<UInt8>) -> MessagePackValue {
        .string(Array(bytes).withUnsafeBytes { String(decoding: Base64.encode($0), as: UTF8.self) })
    }
}

package struct EtcdResponse: Sendable {
    package let status: Int
    package let body: MessagePackValue
    /// The first line of a body in plain text, which is how etcd's HTTP server explains a refusal.
    private let text: String

    package init(status: Int, body: [UInt8]) {
        self.status = status
        let parsed = body.withUnsafeBytes { try? JSONParser.parse($0) }
        self.body = parsed.flatMap { try? MessagePackValue(decoding: $0) } ?? .null
        let line: ArraySlice<UInt8> = body.prefix(200).prefix { (0x20...0x7E).contains($0) }
        text = line.first == UInt8(ascii: "<") ? "" : String(decoding: line, as: UTF8.self)
    }

    /// Why the request was refused; nil when it was not.
    package var refusal: String? {
        let advice: String = remedy.map { " (\($0))" } ?? ""
        if let message { return message + advice }
        if status == 200, body.mapValue != nil { return nil }
        guard status != 200, !text.isEmpty else { return "HTTP status \(status), which is not an etcd response" }
        return "HTTP status \(status): \(text)\(advice)"
    }

    /// A stream, such as that of a lease's renewals, nests its error.
    private var message: String? {
        body["error"]?.stringValue ?? body["message"]?.stringValue ?? body["error"]?["message"]?.stringValue
    }

    private func says(_ words: String) -> Bool { message?.contains(words) == true }

    private var remedy: String? {
        if says("database space exceeded") { return "compact and defragment etcd, then run etcdctl alarm disarm" }
        if status == 404, message == nil {
            return "etcd's JSON gateway is needed: set enable-grpc-gateway to true in its configuration"
        }
        return text.contains("CommonName") ? "set coordination-tls-cert to a certificate without a common name" : nil
    }

    /// The token has ended, users were changed since it was issued, or the request had none. The
    /// texts are those of etcd's `rpctypes/error.go`; 3.4.16 and 3.5.0 pass on that of `auth/store.go`.
    package var needsAuthentication: Bool {
        status == 401
            || ["invalid auth token", "auth store is old", "revision in header is old", "user name is empty"].contains(
                where: says)
    }

    /// With client certificates, etcd may also say this of a request without a token.
    package var isDenied: Bool { says("permission denied") }

    /// The response to a login while etcd takes requests without one.
    package var hasLoginsOff: Bool { says("authentication is not enabled") }

    package func value() throws(SharedRecordFailure) -> SharedValue? {
        guard let entry = body["kvs"]?[0] else { return nil }
        // etcd leaves out an empty value.
        guard let bytes = Base64.decode(entry["value"]?.stringValue ?? ""),
            let version = entry["mod_revision"]?.stringValue.flatMap({ UInt64($0) })
        else { throw SharedRecordFailure("not an etcd response") }
        return SharedValue(bytes: bytes, version: version)
    }

    /// etcd leaves out the field when it is false.
    package var isWritten: Bool { body["succeeded"]?.boolValue ?? false }
    package var token: String? { body["token"]?.stringValue }
}
