/// What a node knows of the directory, and what its requests wait to learn. Pure; times are in
/// nanoseconds of one monotonic clock.
///
/// An old entry that names another cluster costs a redirect at most, so it is always used. Serving
/// a database that the catalog lacks may create it, which needs a recent entry of a directory that
/// is not in doubt.
package struct DirectoryCache: Sendable {
    /// What a request needs if the name is free, in ascending order.
    package enum Need: Comparable, Sendable {
        /// To find no data.
        case read
        case createAnywhere, createHere
    }

    package enum Verdict: Equatable, Sendable {
        case here
        case elsewhere(DirectoryCluster, generation: UInt64)
        case wait
        case unavailable(reason: String)
    }

    private struct Known {
        var stored: StoredEntry
        /// When the read began.
        var askedAt: UInt64
    }

    package static let entryCountMax: Int = 200_000
    private static let wantedCountMax: Int = 10_000
    private static let freshNanoseconds: UInt64 = 2_000_000_000

    package private(set) var clusters: [String: DirectoryCluster] = [:]
    /// By cluster.
    package private(set) var databaseCounts: [String: Int] = [:]
    /// Why the directory may lack entries.
    package private(set) var doubt: String?
    /// Reads before this may have missed entries.
    private var trustedSince: UInt64 = 0
    private var clustersAskedAt: UInt64 = 0
    private var known: [String: Known] = [:]
    private var wanted: [String: Need] = [:]
    private var failures: [String: (reason: String, time: UInt64)] = [:]

    package init() {}

    package var isWanted: Bool { !wanted.isEmpty }
    package subscript(database: String) -> StoredEntry { known[database]?.stored ?? .absent }

    /// - Parameter since: when the request first waited, or nil. Only a read that began later
    ///   proves that a name is free.
    package mutating func locate(_ database: String, _ need: Need, from own: String, since: UInt64?, now: UInt64) -> Verdict {
        if let known = known[database] {
            let isFresh: Bool = now < known.askedAt + Self.freshNanoseconds
            let isTrusted: Bool = doubt == nil && known.askedAt >= trustedSince
            if let entry = known.stored.entry {
                if entry.cluster == own, isFresh, isTrusted { return .here }
                if entry.cluster != own, let cluster = clusters[entry.cluster] {
                    if !isFresh { want(database, .read) }
                    return .elsewhere(cluster, generation: entry.generation)
                }
                if entry.cluster != own, isTrusted, known.askedAt >= since ?? .max, clustersAskedAt >= known.askedAt {
                    return .unavailable(reason: "its entry names the unknown cluster \(entry.cluster)")
                }
            } else if need == .read, isTrusted, known.askedAt >= since ?? .max {
                return .here
            }
        }
        return ask(database, need, since: since)
    }

    /// Returns `.here` once `self[database]` was read after `since`, and can be trusted.
    package mutating func refresh(_ database: String, since: UInt64?) -> Verdict {
        guard doubt == nil, let known = known[database], known.askedAt >= max(since ?? .max, trustedSince) else {
            return ask(database, .read, since: since)
        }
        return .here
    }

    /// - Parameter time: when the read began that has shown it.
    package mutating func setDoubt(_ reason: String?, at time: UInt64) {
        if doubt != nil { trustedSince = time }
        doubt = reason
    }

    private mutating func ask(_ database: String, _ need: Need, since: UInt64?) -> Verdict {
        if let failure = failures[database], failure.time >= since ?? .max { return .unavailable(reason: failure.reason) }
        return want(database, need) ? .wait : .unavailable(reason: "too many lookups are waiting")
    }

    @discardableResult
    private mutating func want(_ database: String, _ need: Need) -> Bool {
        guard wanted.count < Self.wantedCountMax || wanted[database] != nil else { return false }
        wanted[database] = max(need, wanted[database] ?? .read)
        return true
    }

    package mutating func takeWanted() -> [String: Need] { exchange(&wanted, with: [:]) }

    package mutating func learn(_ database: String, _ stored: StoredEntry, askedAt: UInt64) {
        guard askedAt >= known[database]?.askedAt ?? 0 else { return }
        if known[database] == nil, known.count >= Self.entryCountMax, let evicted = known.keys.first { set(evicted, nil) }
        set(database, Known(stored: stored, askedAt: askedAt))
        failures[database] = nil
    }

    package mutating func learn(_ all: [DirectoryCluster], askedAt: UInt64) {
        guard askedAt >= clustersAskedAt else { return }
        clustersAskedAt = askedAt
        clusters = Dictionary(all.map { ($0.id, $0) }) { first, _ in first }
    }

    package mutating func fail(_ databases: some Sequence<String>, _ reason: String, at time: UInt64) {
        if failures.count > Self.wantedCountMax { failures.removeAll() }
        for database in databases { failures[database] = (reason, time) }
    }

    /// Called after a read of all entries that began at `time`: those that it has not seen are gone.
    package mutating func forget(before time: UInt64) {
        guard doubt == nil, time >= trustedSince else { return }
        for database in known.filter({ $0.value.askedAt < time }).keys { set(database, nil) }
    }

    private mutating func set(_ database: String, _ next: Known?) {
        if let cluster = known[database]?.stored.entry?.cluster { databaseCounts[cluster, default: 0] -= 1 }
        if let cluster = next?.stored.entry?.cluster { databaseCounts[cluster, default: 0] += 1 }
        known[database] = next
    }
}
