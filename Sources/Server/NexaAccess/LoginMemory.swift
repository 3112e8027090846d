/// Remembers passwords that were right: when a thousand clients connect again, Argon2 does not have to run a thousand times.
///
/// An entry has a hash of the password under a random key, which exists in this process alone, and the stored hash that it
/// belongs to: after a change of the password it no longer matches. A wrong password always costs a whole Argon2 run.

import CSupport
import NexaDocuments

package struct LoginMemory: Sendable {
    /// Leaves room for the entries of deleted users. Each takes about 200 bytes.
    static let entryCountMax = 2 * User.countMax

    private struct Entry {
        var passwordHash: String
        var digest: [UInt8]
    }

    private var entries: [String: Entry] = [:]

    package init() {}

    /// What `remembers` compares.
    package struct Token: Sendable { package let digest: [UInt8] }

    /// The random key of this process.
    package struct Key: Sendable {
        private let bytes = PasswordHash.randomBytes(32)

        package init() {}

        package func token(_ username: String, _ password: [UInt8]) -> Token {
            // A salt has 8 bytes at least.
            let salt = Array("nexadb user ".utf8) + Array(username.utf8)
            return Token(digest: PasswordHash.derive(password, cost: .cheap, salt: salt, secret: bytes, count: 32))
        }
    }

    package func remembers(_ token: Token, of username: String, passwordHash: String) -> Bool {
        guard let entry = entries[username], entry.passwordHash == passwordHash else { return false }
        return nexa_equal_in_constant_time(entry.digest, token.digest, token.digest.count)
    }

    package mutating func remember(_ token: Token, of username: String, passwordHash: String) {
        if entries.count >= Self.entryCountMax, entries[username] == nil, let other = entries.keys.first { entries[other] = nil }
        entries[username] = Entry(passwordHash: passwordHash, digest: token.digest)
    }
}
