/// Delays log-ins after failed ones. Pure: the caller passes the time in.
///
/// Failures count for the user, for the address and for the two together. An attempt waits for the longest of the three delays. Where
/// this user has logged in from this address before, only their failures together count, so that neither somebody who guesses a user's
/// password from elsewhere nor a neighbour behind the same proxy keeps the user out.
///
/// An address counts the users whose failures from it no log-in has followed, not the attempts. So
/// guessing across many users is delayed, but one person behind a proxy delays nobody else.
///
/// Credentials that failed from an address before are no new guess. Their further failures count
/// only for themselves, so that a node or program that retries a stale password delays nobody else.
///
///     failures in a row    1...3   4        5        6        ...   11 and more
///     delay                none    100 ms   200 ms   400 ms   ...   10 s
///
/// Both tables are bounded: beyond that the entry that was quiet for longest is forgotten.

package struct LoginThrottle: Sendable {
    package enum Verdict: Equatable, Sendable {
        case now
        /// In nanoseconds of the clock that `now` is in.
        case wait(until: UInt64)
        /// The delay is longer than a client should be kept waiting.
        case refuse(milliseconds: UInt64)
    }

    package static let freeFailureCount = 3
    package static let delayMax: UInt64 = 10_000_000_000
    package static let waitMax: UInt64 = 5_000_000_000
    /// Failures are forgotten when no other one has followed for this long.
    package static let memorySpan: UInt64 = 900_000_000_000
    package static let entryCountMax = 10_000

    private enum Key: Hashable {
        case user(String)
        case address([UInt8])
        case pair(String, [UInt8])
        case credentials(digest: [UInt8], address: [UInt8])
    }

    private struct Entry {
        var failureCount = 0
        var nextAttempt: UInt64 = 0
        var lastUse: UInt64
    }

    private var failures: [Key: Entry] = [:]
    /// Pairs of a user and an address from which the user has logged in, with the time of the last log-in.
    private var known: [Key: UInt64] = [:]

    package init() {}

    /// Whether this attempt may be checked now. If it has to wait, the caller asks again at the time that is given.
    /// `digest` identifies the credentials.
    package mutating func admit(user: String, address: [UInt8], digest: [UInt8]? = nil, now: UInt64) -> Verdict {
        let keys = repeated(digest, address) ?? keys(user, address)
        var earliest = now
        for key in keys {
            guard let entry = failures[key] else { continue }
            if now &- entry.lastUse > Self.memorySpan {
                failures[key] = nil
            } else {
                earliest = max(earliest, entry.nextAttempt)
            }
        }
        if earliest == now {
            // The next attempt has to wait for a whole delay after this one.
            for key in keys {
                guard let count = failures[key]?.failureCount else { continue }
                failures[key]?.nextAttempt = now &+ Self.delay(afterFailures: count)
            }
            return .now
        }
        let wait = earliest &- now
        return wait <= Self.waitMax ? .wait(until: earliest) : .refuse(milliseconds: wait / 1_000_000)
    }

    package mutating func failed(user: String, address: [UInt8], digest: [UInt8]? = nil, now: UInt64) {
        let own: [Key] = digest.map { [.credentials(digest: $0, address: address)] } ?? []
        let pair: Key = .pair(user, address)
        let shared: [Key] = isRemembered(pair, now: now) ? [.user(user), pair] : [.user(user), .address(address), pair]
        for key in repeated(digest, address) ?? own + shared {
            var entry: Entry = (isRemembered(key, now: now) ? failures[key] : nil) ?? Entry(lastUse: now)
            entry.failureCount += 1
            entry.nextAttempt = max(entry.nextAttempt, now &+ Self.delay(afterFailures: entry.failureCount))
            entry.lastUse = now
            failures[key] = entry
        }
        while failures.count > Self.entryCountMax, let oldest = failures.min(by: { $0.value.lastUse < $1.value.lastUse }) {
            failures[oldest.key] = nil
        }
    }

    package mutating func succeeded(user: String, address: [UInt8], now: UInt64) {
        let pair = Key.pair(user, address)
        if var entry = failures[.address(address)] {
            if isRemembered(pair, now: now) { entry.failureCount = max(0, entry.failureCount - 1) }
            // `admit` took the address's next turn in case that this was a guess.
            if known[pair] == nil { entry.nextAttempt = entry.lastUse &+ Self.delay(afterFailures: entry.failureCount) }
            failures[.address(address)] = entry
        }
        failures[pair] = nil
        known[pair] = now
        if known.count > Self.entryCountMax, let oldest = known.min(by: { $0.value < $1.value }) { known[oldest.key] = nil }
    }

    package static func delay(afterFailures count: Int) -> UInt64 {
        guard count > freeFailureCount else { return 0 }
        return min(delayMax, 100_000_000 << UInt64(min(count - freeFailureCount - 1, 20)))
    }

    package var entryCount: Int { failures.count }

    private func isRemembered(_ key: Key, now: UInt64) -> Bool {
        failures[key].map { now <= $0.lastUse &+ Self.memorySpan } ?? false
    }

    /// The only key of credentials that have failed before; nil for others.
    private func repeated(_ digest: [UInt8]?, _ address: [UInt8]) -> [Key]? {
        guard let digest else { return nil }
        let key: Key = .credentials(digest: digest, address: address)
        return failures[key] == nil ? nil : [key]
    }

    private func keys(_ user: String, _ address: [UInt8]) -> [Key] {
        let pair = Key.pair(user, address)
        return known[pair] == nil ? [.user(user), .address(address), pair] : [pair]
    }
}
