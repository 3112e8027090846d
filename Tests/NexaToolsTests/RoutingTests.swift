import NexaClientConfiguration
import NexaRouting
import NexaWire
import Testing

/// The decisions about versions and moves that the tools and the Swift client share.
@Suite struct RoutingTests {
    private func redirect(generation: Int64, _ more: MessagePackValue.Entry...) throws -> Redirect {
        let fields: [MessagePackValue.Entry] = [
            .init("code", "MOVED"), .init("database", "shop"), .init("generation", .int(generation)),
            .init("cluster", ["A:1", "no address", "a:1", "[::1]:2"]),
        ]
        return try #require(Redirect(payload: .map(fields + more)))
    }

    @Test(arguments: ["1.1.0", "1.1.0-rc.1", "1.10.0-rc.1", "1.2.0+build.7", "2.0.0"])
    func aNodeOfTheOldestReleaseOrLaterIsAccepted(version: String) {
        #expect(ServerHello(["version": .string(version)]).versionRefusal(of: "a:1") == nil)
    }

    @Test(arguments: ["1.0.9", "0.12.0", "unknown"])
    func anOlderNodeIsRefusedWithBothVersions(version: String) {
        let response: MessagePackValue = version == "unknown" ? [:] : ["version": .string(version)]
        #expect(
            ServerHello(response).versionRefusal(of: "a:1")
                == "The node a:1 has version \(version), and this client needs 1.1.0 or later: upgrade the nodes first")
    }

    @Test func aRedirectKeepsEachUsableAddressOnce() throws {
        #expect(try redirect(generation: 1).hosts.map(\.description) == ["a:1", "[::1]:2"])
        #expect(Redirect(payload: ["code": "MOVED", "database": "shop", "cluster": ["no address"]]) == nil)
    }

    @Test func olderNewsCountsOnlyFromTheSupposedOwner() throws {
        var owners: DatabaseOwners = DatabaseOwners()
        owners.learn(try redirect(generation: 2), naming: 1, isFromOwner: false)
        owners.learn(try redirect(generation: 1), naming: 2, isFromOwner: false)
        #expect(owners.owner(of: "shop") == 1)
        owners.learn(try redirect(generation: 1), naming: 2, isFromOwner: true)
        #expect(owners.owner(of: "shop") == 2)
        owners.learn(try redirect(generation: 9, .init("history", true)), naming: 3, isFromOwner: true)
        #expect(owners.owner(of: "shop") == 2)
        owners.forget(cluster: 2)
        #expect(owners.owner(of: "shop") == DatabaseOwners.configured)
    }

    @Test func aRedirectIsFollowedOnlyWithTimeForItsResponse() {
        var redirects: Redirects = Redirects()
        let delays: [Duration?] = [0, 61, 70].map { redirects.nextDelay(timeLeft: .milliseconds($0), random: 1) }
        #expect(delays == [.zero, .milliseconds(10), nil])
    }
}
