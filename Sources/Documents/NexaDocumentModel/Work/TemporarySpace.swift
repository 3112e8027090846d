import NexaWire
import Synchronization

/// Shares the space for temporary files among databases. One may use all that the others leave. When
/// the space runs out, a database below its equal share takes it from the one that has most, whose
/// largest requests are revoked. Their files count as free from then on, although they are only
/// removed when those requests have ended.
package final class TemporarySpace: Sendable {
    /// The temporary files of one request.
    package struct Holding: Equatable, Sendable {
        /// Empty for the node's own work, which is never revoked.
        package let database: String
        package let byteCount: Int
        package let isEnding: Bool

        package init(database: String, byteCount: Int, isEnding: Bool = false) {
            (self.database, self.byteCount, self.isEnding) = (database, byteCount, isEnding)
        }
    }

    private struct Holder {
        let database: String
        weak let context: WorkContext?
    }

    private let holders = Mutex<[ObjectIdentifier: Holder]>([:])
    private let wake = Mutex<(@Sendable (WorkContext) -> Void)?>(nil)
    /// What has been written in place of ending requests since the disk last had room.
    private let overdraftByteCount = Atomic<Int>(0)

    /// `body` makes a revoked request run, so that it ends even if it waits for its client.
    package func whenRevoked(_ body: @escaping @Sendable (WorkContext) -> Void) { wake.withLock { $0 = body } }

    package var byteCountsByDatabase: [String: Int] {
        Dictionary(current().map { ($0.holding.database, $0.holding.byteCount) }, uniquingKeysWith: +)
    }

    func add(_ context: WorkContext) {
        holders.withLock { $0[ObjectIdentifier(context)] = Holder(database: context.database, context: context) }
    }

    func remove(_ context: WorkContext) { holders.withLock { $0[ObjectIdentifier(context)] = nil } }

    /// Whether the disk budget lets `context` write `byteCount` more bytes. The disk does not tell how
    /// much is lacking, so the files of an ending request are set against all that was written for them.
    package func admitsOnDisk(_ byteCount: Int, for context: WorkContext, hasRoom: Bool) -> Bool {
        if hasRoom {
            overdraftByteCount.store(0, ordering: .relaxed)
            return true
        }
        let missing: Int = overdraftByteCount.load(ordering: .relaxed) + byteCount
        guard reclaim(missing, toWrite: byteCount, for: context, setting: "disk-reserve") else { return false }
        overdraftByteCount.add(byteCount, ordering: .relaxed)
        return true
    }

    /// Whether `context` may write `byteCount` more bytes, for which `missingByteCount` are lacking.
    /// `setting` names the limit in the error of those that give way.
    func reclaim(_ missingByteCount: Int, toWrite byteCount: Int, for context: WorkContext, setting: String) -> Bool {
        let all: [(context: WorkContext, holding: Holding)] = current()
        let wanted = Holding(database: context.database, byteCount: byteCount)
        guard let places = Self.victims(among: all.map(\.holding), for: wanted, missing: missingByteCount) else { return false }
        for place in places {
            let message: String =
                "The request's temporary files were removed: its database had more than its share, "
                + "and another needed the space (\(setting))"
            all[place].context.revoke(DocumentError(.overloaded, message, details: [.init("setting", .string(setting))]))
            wake.withLock { $0 }?(all[place].context)
        }
        return true
    }

    /// The places in `holdings` of the requests that give way to `wanted`; nil if it is refused.
    package static func victims(among holdings: [Holding], for wanted: Holding, missing: Int) -> [Int]? {
        var totals: [String: Int] = [wanted.database: wanted.byteCount]
        var freed: Int = 0
        for each in holdings {
            if each.isEnding { freed += each.byteCount } else { totals[each.database, default: 0] += each.byteCount }
        }
        let share: Int = (totals.values.reduce(freed, +) - missing) / totals.count
        guard totals[wanted.database]! <= share else { return nil }
        var places: [Int] = []
        while freed < missing {
            let candidates = holdings.indices.filter { place in
                let each: Holding = holdings[place]
                return !each.isEnding && !each.database.isEmpty && totals[each.database]! > share && !places.contains(place)
            }
            func rank(_ place: Int) -> (Int, Int) { (totals[holdings[place].database]!, holdings[place].byteCount) }
            guard let place = candidates.max(by: { rank($0) < rank($1) }) else { return nil }
            places.append(place)
            freed += holdings[place].byteCount
            totals[holdings[place].database]! -= holdings[place].byteCount
        }
        return places
    }

    private func current() -> [(context: WorkContext, holding: Holding)] {
        holders.withLock { Array($0.values) }.compactMap { holder in
            guard let context = holder.context else { return nil }
            return (
                context, Holding(database: holder.database, byteCount: context.temporaryByteCount, isEnding: context.isCancelled)
            )
        }
    }
}
