import NexaDirectory
import NexaTestKit
import Testing

private func cluster(_ id: String, free: UInt64? = 1 << 40, isDraining: Bool = false) -> DirectoryCluster {
    var cluster = DirectoryCluster(id: id, addresses: ["\(id):6970"], freeByteCount: free)
    cluster.isDraining = isDraining
    return cluster
}

@Suite struct DirectoryTests {
    private let second: UInt64 = 1_000_000_000

    private func stored(_ cluster: String, _ generation: UInt64 = 0) -> StoredEntry {
        StoredEntry(entry: DirectoryEntry(cluster: cluster, generation: generation), version: 1)
    }

    @Test func aNewDatabaseGoesToTheEmptiestOfTheClustersWithMostSpace() {
        let all = [
            cluster("a", free: 100), cluster("b", free: 81), cluster("c", free: 79), cluster("d", free: nil),
            cluster("e", free: 900, isDraining: true), cluster("f", free: 0),
        ]
        #expect(DirectoryCluster.withMostRoom(all, databaseCounts: ["a": 3, "b": 2])?.id == "b")
        #expect(DirectoryCluster.withMostRoom(all, databaseCounts: ["a": 2, "b": 3])?.id == "a")
        #expect(DirectoryCluster.withMostRoom(Array(all[3...]), databaseCounts: [:]) == nil)
    }

    @Test func anOldEntryRedirectsButDoesNotPermitACreation() {
        var cache = DirectoryCache()
        cache.learn([cluster("a"), cluster("b")], askedAt: 0)
        cache.learn("shop", stored("b", 3), askedAt: second)
        #expect(cache.locate("shop", .createAnywhere, from: "b", since: nil, now: 2 * second) == .here)
        #expect(!cache.isWanted)
        #expect(cache.locate("shop", .read, from: "a", since: nil, now: 9 * second) == .elsewhere(cluster("b"), generation: 3))
        #expect(cache.locate("shop", .createAnywhere, from: "b", since: nil, now: 9 * second) == .wait)
        #expect(cache.takeWanted() == ["shop": .createAnywhere])
        cache.fail(["shop"], "down", at: 10 * second)
        #expect(cache.locate("shop", .read, from: "b", since: 9 * second, now: 11 * second) == .unavailable(reason: "down"))
        #expect(cache.locate("shop", .read, from: "b", since: 11 * second, now: 11 * second) == .wait)
    }

    @Test func onlyAReadAfterTheRequestProvesThatANameIsFree() {
        var cache = DirectoryCache()
        cache.learn("shop", .absent, askedAt: 10)
        #expect(cache.locate("shop", .read, from: "a", since: nil, now: 11) == .wait)
        #expect(cache.locate("shop", .read, from: "a", since: 11, now: 12) == .wait)
        #expect(cache.locate("shop", .read, from: "a", since: 9, now: 12) == .here)
        #expect(cache.locate("shop", .createHere, from: "a", since: 9, now: 12) == .wait)
    }

    @Test func aDirectoryInDoubtRedirectsButProvesNothing() {
        var cache = DirectoryCache()
        cache.learn([cluster("a"), cluster("b")], askedAt: 0)
        cache.setDoubt("rebuilding", at: 5)
        cache.learn("free", .absent, askedAt: 10)
        cache.learn("shop", stored("a"), askedAt: 10)
        #expect(cache.locate("shop", .read, from: "b", since: nil, now: 11) == .elsewhere(cluster("a"), generation: 0))
        for isOver in [false, true] {
            if isOver { cache.setDoubt(nil, at: 20) }
            #expect(cache.locate("free", .read, from: "a", since: 9, now: 21) == .wait)
            #expect(cache.locate("shop", .createHere, from: "a", since: 9, now: 21) == .wait)
            #expect(cache.refresh("shop", since: 9) == .wait)
        }
        cache.learn("free", .absent, askedAt: 20)
        #expect(cache.locate("free", .read, from: "a", since: 9, now: 21) == .here && cache.refresh("free", since: 9) == .here)
    }

    @Test func aClusterIsUnknownOnlyIfTheListIsNewerThanTheEntry() {
        var cache = DirectoryCache()
        cache.learn("shop", stored("b"), askedAt: 10)
        #expect(cache.locate("shop", .read, from: "a", since: 9, now: 11) == .wait)
        cache.learn([cluster("a")], askedAt: 11)
        #expect(
            cache.locate("shop", .read, from: "a", since: 9, now: 12)
                == .unavailable(reason: "its entry names the unknown cluster b"))
    }

    @Test func aSlowReadOfAllEntriesKeepsWhatWasLearnedMeanwhile() {
        var cache = DirectoryCache()
        cache.learn("gone", stored("a"), askedAt: 1)
        cache.learn("shop", stored("b", 1), askedAt: 3)
        cache.learn("shop", stored("a"), askedAt: 2)
        cache.forget(before: 2)
        #expect(cache["shop"] == stored("b", 1) && cache["gone"] == .absent && cache.databaseCounts == ["a": 0, "b": 1])
    }

    @Test(arguments: 0..<40) func aPlanNeverWorsensTheBalanceOrOverfillsACluster(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        let clusters = (0..<Int.random(in: 2...6, using: &random)).map {
            cluster("c\($0)", free: seed % 2 == 0 ? 1 << 40 : .random(in: 1...2_000, using: &random))
        }
        let databases = (0..<Int.random(in: 0...80, using: &random)).map { number in
            let size = UInt64.random(in: 1...300, using: &random)
            let home = clusters[min(.random(in: clusters.indices, using: &random), .random(in: clusters.indices, using: &random))]
            return BalancePlan.Database("d\(number)", on: home.id, byteCount: size, weight: Double(size))
        }
        func sizes(after plan: BalancePlan) -> [Int] {
            let targets = Dictionary(uniqueKeysWithValues: plan.moves.map { ($0.database.name, $0.target) })
            for each in clusters {
                #expect(databases.filter { targets[$0.name] == each.id }.reduce(0) { $0 + $1.byteCount } < each.freeByteCount!)
            }
            return clusters.map { each in
                databases.filter { targets[$0.name] ?? $0.cluster == each.id }.reduce(0) { $0 + Int($1.byteCount) }
            }
        }
        var (balanced, drained) = (BalancePlan(clusters, databases), BalancePlan(clusters, databases))
        let before = sizes(after: balanced)
        balanced.balance(moveCountMax: 1_000)
        drained.drain("c0")
        let after = sizes(after: balanced)
        #expect(after.max()! <= before.max()! && after.min()! >= before.min()!)
        #expect(sizes(after: drained)[0] == drained.stranded.reduce(0) { $0 + Int($1.byteCount) })
        guard seed % 2 == 0 else { return }
        #expect(drained.stranded.isEmpty)
        #expect(after.max()! - after.min()! <= max(375, before.reduce(0, +) / clusters.count / 10))
    }
}
