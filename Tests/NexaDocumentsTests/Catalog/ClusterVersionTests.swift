import Logging
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTestKit
import Testing

struct ClusterVersionTests {
    private static let latest = VersionLimit(setting: .latest)
    private static let held = VersionLimit(setting: .release11)

    private func job(_ test: TestStore, leads: Bool = true) -> ClusterVersionJob {
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        return ClusterVersionJob(JobHost(test.store, logger: logger, parallelism: nil, isLeader: { leads }))
    }

    private func versionInManifest(_ test: TestStore) throws -> ClusterVersion? {
        try ManifestReader.read(directory: "/data", fileSystem: test.fileSystem)?.state.clusterVersion
    }

    /// As a release without the catalog entry has left it.
    private func oldStore() throws -> TestStore {
        let test = try TestStore()
        _ = try test.collection()
        return try test.reopened()
    }

    @Test func aNewStoreGetsItsVersionWithoutARecordOfItsOwn() throws {
        let test = try TestStore()
        test.store.catalog.clusterVersion.allow(Self.latest)
        #expect(try job(test).step() == .done)
        #expect(test.engine.newestLSN == 0 && test.store.catalog.clusterVersion.current == .latest)
        #expect(try test.store.catalog.createDatabase("shop").lsn == 1)
        let reopened = try test.reopened()
        #expect(reopened.store.catalog.clusterVersion.stored == .latest)
        #expect(try versionInManifest(reopened) == .latest)
    }

    @Test func aToolLeavesTheVersionAsItIs() throws {
        let test = try oldStore()
        _ = try test.collection("more")
        let reopened = try test.reopened()
        #expect(reopened.store.catalog.clusterVersion.stored == .release01)
        #expect(try versionInManifest(reopened) == nil)
    }

    @Test func theVersionRisesAsFarAsItIsAllowedAndNeverFalls() throws {
        let test = try oldStore()
        let (versions, raising) = (test.store.catalog.clusterVersion, job(test))
        versions.allow(Self.held)
        #expect(try raising.step() == .idle)
        #expect(try versionInManifest(test) == nil)
        #expect(versions.stored == .release11)
        #expect(throws: DocumentError.self) { try versions.require(.release20, for: "It") }

        versions.allow(Self.latest)
        versions.allow(Self.held)
        #expect(try job(test, leads: false).step() == .idle)
        #expect(versions.stored == .release11)
        #expect(try raising.step() == .done)
        #expect(try versionInManifest(test) == .release20)

        let reopened = try test.reopened()
        reopened.store.catalog.clusterVersion.allow(Self.held)
        _ = try reopened.collection("more")
        #expect(reopened.store.catalog.clusterVersion.stored == .release20)
        try reopened.store.catalog.clusterVersion.require(.release20, for: "It")
    }

    @Test func aFollowerTakesTheVersionFromTheLog() throws {
        var options = EngineOptions(memoryByteCount: 64 << 20)
        options.segmentByteCount = 1 << 20
        let leader = try TestStore(options: options)
        options.follows = true
        let follower = try TestStore(options: options)
        for limit in [Self.held, Self.latest] {
            leader.store.catalog.clusterVersion.allow(limit)
            _ = try leader.collection("at\(limit.version.rawValue)")
            try leader.engine.waitDurable(leader.engine.reservedLSN)
            try follower.engine.catchUp(with: leader.engine)
            #expect(follower.store.catalog.clusterVersion.stored == limit.version)
        }
    }
}
