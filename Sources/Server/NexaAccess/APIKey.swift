/// An API key: `nxdb_` and 43 url-safe characters that stand for 32 random bytes. Shown once, when it is made; only its hash is stored.
///
/// A key has 256 random bits, so a fast hash without a salt of its own is safe, and the key can be looked up by its hash.

import NexaDocumentModel
import NexaDocuments
import NexaWire

package struct APIKey: Sendable {
    package let text: String

    /// A new one.
    package init() { text = Self.marker + Base64.encode(PasswordHash.randomBytes(32), as: .url) }

    /// One that a client sent; nil when it cannot be a key.
    package init?(parsing text: String) {
        guard text.hasPrefix(Self.marker), text.utf8.count == Self.marker.utf8.count + 43 else { return nil }
        self.text = text
    }

    /// The most seconds of a lifetime or an overlap: a hundred years.
    package static let secondsMax: Int64 = 3_155_760_000

    /// `lifetime` is in seconds from `now`, which is in microseconds; nil: it never expires.
    package func stored(lifetime: Int64?, from now: Int64) -> User.StoredKey {
        User.StoredKey(hash: hash, prefix: prefix, expiresAt: lifetime.map { now + $0 * 1_000_000 }, lifetimeSeconds: lifetime)
    }

    /// Makes this the key of `user`. Without a `lifetime` it has that of its predecessor, so that a
    /// rotation never turns a key that expires into one that does not. Periods are in seconds.
    package func assign(to user: inout User, lifetime: Int64?, overlap: Int64?, now: Int64) throws(DocumentError) {
        let seconds: Int64? = lifetime ?? user.apiKey?.lifetimeSeconds
        guard seconds != nil || user.apiKey?.expiresAt == nil else {
            throw DocumentError(
                .badRequest, "The present key expires, but its lifetime is not recorded: give 'api_key_ttl_s' (--key-ttl)",
                details: [.init("field", "api_key_ttl_s")])
        }
        user.replaceKey(with: stored(lifetime: seconds, from: now), overlapEnd: overlap.map { now + $0 * 1_000_000 })
    }

    /// What may be shown of the key.
    var prefix: String { String(text.prefix(15)) + "..." }

    package var hash: [UInt8] {
        PasswordHash.derive(Array(text.utf8), cost: .cheap, salt: Array("nexadb api key 1".utf8), count: 32)
    }

    private static let marker = "nxdb_"
}
