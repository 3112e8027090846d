import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTestKit
import NexaWire
import Testing

struct DatabaseIdentityTests {
    private func store(at version: ClusterVersion) throws -> TestStore {
        let test = try TestStore()
        test.store.catalog.clusterVersion.allow(VersionLimit(setting: version))
        return test
    }

    private func entry(_ name: String, in test: TestStore) throws -> DatabaseEntry {
        try #require(test.store.catalog.view.database(name))
    }

    private func limits() -> TenantLimits {
        var limits = TenantLimits()
        limits[.streams] = 7
        return limits
    }

    /// Writes a database's entry as release 1.1.0 does, and opens the store again.
    private func rewriting(_ name: String, createdAt: Int64, in test: TestStore) throws -> TestStore {
        let (batch, value): (WriteBatch, MessagePackValue) = (WriteBatch(reserve: 64), ["created_at": .int(createdAt)])
        withBytes([0, 0, 0, 0, 0x64] + Array(name.utf8)) { key in withBytes(value.encoded()) { batch.put(key: key, value: $0) } }
        _ = try test.engine.commit(batch, changesCatalog: true, durability: .disk)
        return try test.reopened()
    }

    @Test(arguments: [ClusterVersion.release11, .release20])
    func aSuccessorHasAnotherIdEvenIfTheClockStandsStill(version: ClusterVersion) throws {
        let test: TestStore = try store(at: version)
        let catalog: Catalog = test.store.catalog
        _ = try catalog.createDatabase("shop")
        let first: DatabaseEntry = try entry("shop", in: test)
        let dropped: LSN = try catalog.dropDatabase("shop")
        #expect(catalog.view.databaseName(of: first.id) == nil)
        _ = try test.collection(database: "shop")
        let second: DatabaseEntry = try entry("shop", in: test)
        #expect(second.id != first.id && second.namedAt == dropped + 1)
        #expect(catalog.view.owner(of: .meters, madeIn: "shop", id: first.id) == nil)
    }

    @Test(arguments: [ClusterVersion.release11, .release20])
    func theIdFollowsARenameAndStaysInASwap(version: ClusterVersion) throws {
        let test: TestStore = try store(at: version)
        let catalog: Catalog = test.store.catalog
        for name in ["shop", "spare"] { _ = try test.collection(database: name) }
        let (shop, spare): (DatabaseEntry, DatabaseEntry) = (try entry("shop", in: test), try entry("spare", in: test))
        let renamed: LSN = try catalog.renameDatabase("shop", to: "store", .move(withGrants: false))
        _ = try catalog.renameDatabase("store", to: "spare", .swap)
        #expect(catalog.view.owner(of: .meters, madeIn: "shop", id: shop.id) == "store")
        #expect(catalog.view.owner(of: .streams, madeIn: "shop", id: shop.id) == nil)
        let reopened: TestStore = try test.reopened()
        let moved: DatabaseEntry = try entry("store", in: reopened)
        #expect(moved.id == shop.id && moved.namedAt == renamed)
        #expect(try entry("spare", in: reopened) == spare)
    }

    @Test func limitsAndRestartsChangeNeitherIdNorNamingAlsoOnAFollower() throws {
        var options = EngineOptions(memoryByteCount: 64 << 20)
        options.segmentByteCount = 1 << 20
        let leader = try TestStore(options: options)
        options.follows = true
        let follower = try TestStore(options: options)
        _ = try leader.collection()
        let created: LSN = try leader.store.catalog.createDatabase("shop").lsn
        let id: DatabaseID = try entry("shop", in: leader).id
        for name in ["shop", "default"] { _ = try leader.store.catalog.setLimits(limits(), of: name) }
        try leader.engine.waitDurable(leader.engine.reservedLSN)
        try follower.engine.catchUp(with: leader.engine)
        try leader.engine.flush()
        for test in [follower, try leader.reopened()] {
            let (shop, standard): (DatabaseEntry, DatabaseEntry) = (try entry("shop", in: test), try entry("default", in: test))
            #expect(shop.id == id && shop.namedAt == created && shop.limits == limits())
            #expect(standard.id.text == String(repeating: "0", count: 32) && standard.namedAt == 0)
        }
    }

    @Test func anEntryThatAnEarlierReleaseRewritesKeepsItsId() throws {
        let test: TestStore = try store(at: .release11)
        _ = try test.collection(database: "shop")
        _ = try test.store.catalog.setLimits(limits(), of: "shop")
        let before: DatabaseEntry = try entry("shop", in: test)
        let after: DatabaseEntry = try entry("shop", in: rewriting("shop", createdAt: TestStore.startOfTime, in: test))
        #expect(after.id == before.id && after.namedAt == 1)
    }

    @Test func aDatabaseThatAnEarlierReleaseMovedHasItsLineageAndASuccessorHasNot() throws {
        let lineage: String = "0123456789abcdef0123456789abcdef"
        var test: TestStore = try rewriting("shop", createdAt: 5, in: TestStore())
        try test.store.catalog.changePlacement(of: "shop") { _, _ in Placement(.owner, lineage: lineage) }
        test = try test.reopened()
        #expect(try entry("shop", in: test).id.text == lineage)
        _ = try test.store.catalog.renameDatabase("shop", to: "store", .move(withGrants: false))
        _ = try test.store.catalog.createDatabase("shop")
        test = try test.reopened()
        #expect(try entry("store", in: test).id.text == lineage)
        #expect(try entry("shop", in: test).id.text != lineage)
    }

    @Test(arguments: ["", "0123", String(repeating: "G", count: 32), String(repeating: "0", count: 33)])
    func malformedTextIsNoId(text: String) { #expect(DatabaseID(text: text) == nil) }
}
