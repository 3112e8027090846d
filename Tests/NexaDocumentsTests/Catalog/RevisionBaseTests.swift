import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaWire
import Testing

struct RevisionBaseTests {
    private static func set(_ phase: Placement.Phase, base: UInt64, of database: String, in test: TestStore) throws -> LSN {
        var placement = Placement(phase, lineage: "lineage")
        placement.revisionBase = RevisionBase(base)
        return try test.store.catalog.changePlacement(of: database) { _, _ in placement }.lsn
    }

    @Test func theNextOwnerBeginsAboveTheLastRevision() throws {
        let second: RevisionBase = try RevisionBase.zero.next(afterFence: 50)
        #expect(second.revision(at: 1) == 51)
        #expect(try second.next(afterFence: 7).revision(at: 1) == 58)
        #expect(try RevisionBase.zero.next(afterLossSince: 50).value == 70_368_744_177_664 + 50)
        #expect(second.revision(at: 0) == 0)
    }

    @Test func revisionsStayExactInJavaScript() throws {
        var base: RevisionBase = .zero
        for _ in 0..<127 { base = try base.next(afterLossSince: 0) }
        #expect(base.revision(at: RevisionBase.logLengthMax - 1) == 9_007_199_254_740_991)
        #expect(throws: DocumentError.self) { try base.next(afterFence: 1) }
        #expect(throws: DocumentError.self) { try base.next(afterFence: .max) }
    }

    @Test func aCollectionHasTheBaseOfItsDatabase() throws {
        var test = try TestStore()
        let old: LSN = try test.createResult(["_id": "k"], in: test.collection("old", database: "shop")).lsn
        let guest: LSN = try test.createResult(["_id": "k"], in: test.collection("guest", database: "other")).lsn
        let home: LSN = try test.createResult(["_id": "k"], in: test.collection("home", database: "other")).lsn
        _ = try Self.set(.owner, base: 1000, of: "shop", in: test)
        let new: LSN = try test.createResult(["_id": "k"], in: test.collection("new", database: "shop")).lsn
        _ = try test.store.catalog.renameCollection(
            CollectionName(database: "other", collection: "guest"), to: CollectionName(database: "shop", collection: "guest"))
        for _ in 0..<2 {
            for (name, lsn) in [("old", old), ("guest", guest), ("new", new)] {
                #expect(try test.revision("k", in: test.collection(name, database: "shop")) == 1000 + lsn)
            }
            #expect(try test.revision("k", in: test.collection("home", database: "other")) == home)
            test = try test.reopened()
        }
    }

    @Test func aRecordKeepsTheBaseOfItsTime() throws {
        var test = try TestStore()
        let first: LSN = try test.createResult(["_id": "k"], in: test.collection(database: "shop")).lsn
        let released: LSN = try Self.set(.released, base: 0, of: "shop", in: test)
        _ = try Self.set(.importing, base: 100, of: "shop", in: test)
        #expect(test.store.catalog.view.placement(of: "shop")?.departure?.lsn == released - 1)
        let adopted: LSN = try Self.set(.owner, base: 300, of: "shop", in: test)
        test = try test.reopened()
        #expect(test.store.catalog.revisionBase(of: "shop", at: first) == .zero)
        #expect(test.store.catalog.revisionBase(of: "shop", at: adopted + 1).value == 300)
        #expect(test.store.catalog.view.placement(of: "shop")?.departure == nil)
    }
}
