import NexaDocumentModel
import NexaSystem
import Testing

@testable import NexaDocuments

struct TenancyTests {
    private static let own = DatabaseID(high: 1, low: 1)
    private static let other = DatabaseID(high: 2, low: 2)

    private func past(from lsn: LSN, _ ends: [(LSN, DatabaseID?)], id: DatabaseID? = own, isElsewhere: Bool = false)
        -> DatabaseTenancy.Past
    {
        DatabaseTenancy.past(from: lsn, ends: ends.map { DatabaseEnd(lsn: $0.0, id: $0.1) }, id: id, isElsewhere: isElsewhere)
    }

    @Test func aPositionUpToThePredecessorsDropIsNotClear() {
        #expect(past(from: 1, []) == .clear)
        #expect(past(from: 1, [(5, Self.other), (9, nil)]) == .predecessor(endedAt: 9))
        #expect(past(from: 9, [(9, Self.other)]) == .predecessor(endedAt: 9))
        #expect(past(from: 10, [(9, Self.other)]) == .clear)
        #expect(past(from: 1, [(9, Self.other)], id: nil) == .predecessor(endedAt: 9))
    }

    @Test func aDatabaseIsNotItsOwnPredecessor() {
        #expect(past(from: 1, [(9, Self.own)]) == .clear)
        #expect(past(from: 1, [(5, Self.other), (9, Self.own)]) == .predecessor(endedAt: 5))
        #expect(past(from: 1, [(9, nil)], id: nil, isElsewhere: true) == .clear)
        #expect(past(from: 1, [(5, nil), (9, nil)], id: nil, isElsewhere: true) == .predecessor(endedAt: 5))
    }

    @Test func endsAreKeptInOrderAndOnce() {
        let ends = DatabaseEnds()
        for lsn in [7, 3, 7, 5] as [LSN] { ends.add(DatabaseEnd(lsn: lsn, id: nil), of: "shop", oldestLSN: 1) }
        #expect(ends.ends(of: "shop").map(\.lsn) == [3, 5, 7])
        for lsn in 10..<2_000 as Range<LSN> { ends.add(DatabaseEnd(lsn: lsn, id: nil), of: "d\(lsn)", oldestLSN: 6) }
        #expect(ends.ends(of: "shop").map(\.lsn) == [7])
    }

    @Test func anEndedConsumerLastsAWeekOrUntilItsNameIsUsed() {
        let week: Int64 = 604_800_000_000
        let start = StreamPosition(ChangePosition(LogPosition(epoch: 1, lsn: 1)))
        var consumer = Consumer(database: "shop", name: "billing", position: start, isLive: false, updatedAt: 0)
        #expect(!consumer.isObsolete(hasDatabase: true, now: 9 * week))
        consumer.tenure = .ended
        #expect(consumer.isVisible(hasDatabase: false, isRestricted: false, now: week))
        #expect(!consumer.isVisible(hasDatabase: false, isRestricted: true, now: 0))
        #expect(!consumer.isVisible(hasDatabase: false, isRestricted: false, now: week + 1))
        #expect(consumer.isObsolete(hasDatabase: true, now: 0) && consumer.isObsolete(hasDatabase: false, now: week + 1))
        consumer.tenure = .reopened
        #expect(!consumer.isVisible(hasDatabase: true, isRestricted: false, now: 0))
        #expect(!consumer.isObsolete(hasDatabase: true, now: week) && consumer.isObsolete(hasDatabase: true, now: week + 1))
    }
}
