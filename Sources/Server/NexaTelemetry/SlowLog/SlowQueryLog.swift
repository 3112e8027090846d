import CSupport
import NexaSystem
import NexaWire

/// An entry of the slow-query log.
package struct SlowQuery: Sendable {
    package let id: UInt64
    /// When the request completed, in Unix seconds.
    package let time: Double
    /// Equal on every node for the same type, collection and shape.
    package let shapeID: UInt64
    /// Not changed once it is logged.
    package let profile: RequestProfile
}

/// The sums over the slow queries of one shape.
package struct ShapeTotals: Sendable {
    package private(set) var last: SlowQuery
    package private(set) var count: Int = 1
    package private(set) var nanoseconds: UInt64
    package private(set) var nanosecondsMax: UInt64
    package private(set) var examinedCount: Int?
    package private(set) var returnedCount: Int?
    /// The most recent advice; a query that was cancelled early may have none.
    package private(set) var advice: IndexAdvice?

    init(_ query: SlowQuery) {
        let profile: RequestProfile = query.profile
        last = query
        (nanoseconds, nanosecondsMax) = (profile.times.total, profile.times.total)
        (examinedCount, returnedCount, advice) = (profile.examinedCount, profile.returnedCount, profile.advice)
    }

    mutating func merge(_ other: ShapeTotals) {
        func sum(_ left: Int?, _ right: Int?) -> Int? { left.map { $0 &+ (right ?? 0) } ?? right }
        let isNewer: Bool = other.last.id > last.id
        advice = isNewer ? other.advice ?? advice : advice ?? other.advice
        if isNewer { last = other.last }
        count += other.count
        nanoseconds &+= other.nanoseconds
        nanosecondsMax = max(nanosecondsMax, other.nanosecondsMax)
        examinedCount = sum(examinedCount, other.examinedCount)
        returnedCount = sum(returnedCount, other.returnedCount)
    }
}

/// The most recent slow queries in a ring, and totals by shape and user, of which the least
/// recently seen is evicted. With the limits on an entry's texts it takes at most about 6 MiB.
package struct SlowQueryLog: Sendable {
    package static var queryCountMax: Int { 1_000 }
    package static var shapeCountMax: Int { 500 }

    private struct Key: Hashable {
        let shapeID: UInt64
        let user: String?
    }

    private var ring: [SlowQuery] = []
    private var totals: [Key: ShapeTotals] = [:]
    /// The number of entries ever added.
    package private(set) var count: UInt64 = 0

    package init() {}

    @discardableResult
    package mutating func add(_ profile: RequestProfile, at time: Double) -> SlowQuery {
        var name: String = [profile.type.name, profile.database, profile.collection, profile.shape].map { $0 ?? "" }
            .joined(separator: "\n")
        let query = SlowQuery(
            id: count + 1, time: time, shapeID: name.withUTF8 { nexa_xxh3($0.baseAddress, $0.count, 0) }, profile: profile)
        if ring.count < Self.queryCountMax { ring.append(query) } else { ring[Int(count % UInt64(Self.queryCountMax))] = query }
        count += 1
        let key = Key(shapeID: query.shapeID, user: profile.user)
        if totals[key]?.merge(ShapeTotals(query)) == nil {
            if totals.count == Self.shapeCountMax, let oldest = totals.min(by: { $0.value.last.id < $1.value.last.id }) {
                totals[oldest.key] = nil
            }
            totals[key] = ShapeTotals(query)
        }
        return query
    }

    /// Newest first.
    package func queries(where isVisible: (RequestProfile) -> Bool) -> [SlowQuery] {
        ring.filter { isVisible($0.profile) }.sorted { $0.id > $1.id }
    }

    /// Summed over users, by descending total time.
    package func shapes(where isVisible: (RequestProfile) -> Bool) -> [ShapeTotals] {
        var merged: [UInt64: ShapeTotals] = [:]
        for (key, shape) in totals where isVisible(shape.last.profile) {
            if merged[key.shapeID]?.merge(shape) == nil { merged[key.shapeID] = shape }
        }
        return merged.values.sorted { ($0.nanoseconds, $0.last.id) > ($1.nanoseconds, $1.last.id) }
    }
}
