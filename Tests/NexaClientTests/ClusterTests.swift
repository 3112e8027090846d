import NexaClient
import NexaRouting
import Testing

/// Clusters as processes: the client finds its way between their nodes.
@Suite(.serialized) struct ClusterTests {
    private static func withCluster(_ body: (_ leader: NodeProcess, _ follower: NodeProcess) async throws -> Void) async throws {
        let ports = try [NodeProcess.freePort(), NodeProcess.freePort()]
        let members = ["--members", "n1=127.0.0.1:\(ports[0]),n2=127.0.0.1:\(ports[1])"]
        let leader = try NodeProcess(port: ports[0], arguments: ["--node-name", "n1"] + members)
        defer { leader.kill() }
        let follower = try NodeProcess(
            port: ports[1], arguments: ["--node-name", "n2", "--follow", "127.0.0.1:\(ports[0])"] + members)
        defer { follower.kill() }
        // A write that both have: then the cluster stands.
        let client = try NexaClient("nexadb://127.0.0.1:\(ports[0])/?serverSelectionTimeoutMS=20000&w=2")
        defer { client.close() }
        try await client.create("ready", ["_id": "ready"])
        try await body(leader, follower)
    }

    @Test func oneFollowerIsEnoughToFindTheLeader() async throws {
        try await Self.withCluster { _, follower in
            let client = try NexaClient("nexadb://127.0.0.1:\(follower.port)")
            defer { client.close() }
            try await client.create("c", ["_id": "a", "n": 1])
            #expect(try await client.get("c", "a")?["n"] == 1)
            #expect(client.topology.connectionCount == 2)
        }
    }

    @Test func writesAreReadAtOnceOnAFollower() async throws {
        try await Self.withCluster { leader, follower in
            let client = try NexaClient(
                "nexadb://127.0.0.1:\(leader.port),127.0.0.1:\(follower.port)/?readPreference=secondary&serverSelectionTimeoutMS=20000"
            )
            defer { client.close() }
            let numbers = client.collection("numbers")
            for number in 0..<200 {
                let id = try await numbers.insert(["n": .int(Int64(number))])
                #expect(try await numbers.get(id)?["n"]?.intValue == number)
                #expect(try await numbers.count(["n": .int(Int64(number))]) == 1)
            }
        }
    }

    @Test func aClientThatOnlyReadsLeavesADeposedLeader() async throws {
        try await Self.withCluster { leader, follower in
            var configuration = ClientConfiguration(hosts: [HostAddress(host: "127.0.0.1", port: leader.port)])
            configuration.heartbeat = .seconds(3600)
            configuration.localThreshold = .seconds(60)
            let (busy, idle) = (try NexaClient(configuration: configuration), try NexaClient(configuration: configuration))
            defer { for client in [busy, idle] { client.close() } }
            for client in [busy, idle] { try await client.ping() }
            try #require(try await NodeProcess.tool("switchover", "127.0.0.1:\(leader.port)", "--to", "n2") == 0)
            #expect(try await idle.slowQueries().node.port == follower.port)
            let deadline = ContinuousClock.now + .seconds(30)
            while try await busy.status()["role_in_cluster"] != "leader" {
                try #require(ContinuousClock.now < deadline, "reads still go to the deposed leader")
                try await Task.sleep(for: .milliseconds(20))
            }
        }
    }

    @Test func aReadOnlyTransactionLeavesAFormerLeader() async throws {
        try await Self.withCluster { leader, follower in
            // With `w=1` COMMIT needs no quorum.
            let client = try NexaClient(
                "nexadb://127.0.0.1:\(leader.port),127.0.0.1:\(follower.port)/?w=1&serverSelectionTimeoutMS=20000")
            defer { client.close() }
            try await client.create("c", ["_id": "a"])
            try #require(try await NodeProcess.tool("switchover", "127.0.0.1:\(leader.port)", "--to", "n2") == 0)
            var runCount = 0
            try await client.transaction(TransactionOptions(isReadOnly: true)) { transaction in
                _ = try await transaction.collection("c").get("a")
                runCount += 1
                if runCount == 1 { leader.kill() }
                _ = try await transaction.collection("c").get("a")
            }
            #expect(runCount == 1, "its snapshot was on the former leader")
        }
    }

    /// Leadership is handed over while writes go on: all are acknowledged, none is there twice.
    @Test func writesFollowTheLeader() async throws {
        try await Self.withCluster { leader, follower in
            let client = try NexaClient(
                "nexadb://127.0.0.1:\(leader.port),127.0.0.1:\(follower.port)/?serverSelectionTimeoutMS=20000")
            defer { client.close() }
            let written = client.collection("written")
            let isOver = Flag()
            let acknowledged = try await withThrowingTaskGroup(of: [Int].self) { group in
                for task in 0..<4 {
                    group.addTask {
                        var numbers: [Int] = []
                        while !isOver.isSet {
                            let number = numbers.count * 4 + task
                            try await written.insert(["n": .int(Int64(number))])
                            numbers.append(number)
                        }
                        return numbers
                    }
                }
                try await Task.sleep(for: .milliseconds(200))
                #expect(try await NodeProcess.tool("switchover", "127.0.0.1:\(leader.port)", "--to", "n2") == 0)
                try await Task.sleep(for: .milliseconds(200))
                isOver.set()
                return try await group.reduce([], +)
            }
            let found = try await written.query().compactMap { $0["n"]?.intValue }
            #expect(found.sorted() == acknowledged.sorted())
        }
    }

    /// The leader is lost twice, once because it stands still and once because it dies. The client was given its address alone, and goes on with
    /// the one that the others elect.
    @Test func writesGoOnWithTheLeaderThatTheOthersElect() async throws {
        let ports = try (0..<3).map { _ in try NodeProcess.freePort() }
        let members = ports.enumerated().map { "n\($0 + 1)=127.0.0.1:\($1)" }.joined(separator: ",")
        var nodes: [NodeProcess] = []
        defer { for node in nodes { node.kill() } }
        for (index, port) in ports.enumerated() {
            let follow = index == 0 ? [] : ["--follow", "127.0.0.1:\(ports[0])"]
            nodes.append(try NodeProcess(port: port, arguments: ["--node-name", "n\(index + 1)", "--members", members] + follow))
        }
        let patience = "timeoutMS=60000&serverSelectionTimeoutMS=60000"
        let whole = try NexaClient("nexadb://127.0.0.1:\(ports[0])/?w=3&\(patience)")
        defer { whole.close() }
        try await Self.untilAllFollow(whole)
        let client = try NexaClient("nexadb://127.0.0.1:\(ports[0])/?w=majority&\(patience)")
        defer { client.close() }
        let written = client.collection("written")
        let isOver = Flag()
        let acknowledged = try await withThrowingTaskGroup(of: [String].self) { group in
            for task in 0..<4 { group.addTask { try await Self.write("\(task)", to: written, until: isOver) } }
            while client.topology.connectionCount < 3 { try await Task.sleep(for: .milliseconds(10)) }

            nodes[0].freeze()
            var marks = [try await Self.insert("after it stood still", into: written)]
            nodes[0].thaw()
            try await Self.untilAllFollow(whole)

            let port = try #require(whole.topology.choose(.write)).host.port
            try #require(nodes.first { $0.port == port }).kill()
            marks.append(try await Self.insert("after it died", into: written))
            isOver.set()
            return try await group.reduce(marks, +)
        }
        let found = try await written.query().compactMap { $0["mark"]?.stringValue }
        #expect(Set(found).count == found.count, "a write was done twice")
        #expect(Set(acknowledged).subtracting(found).isEmpty)
    }

    /// Writes what all nodes have in the end: then any majority of them can go on. `client` asks for as many copies.
    private static func untilAllFollow(_ client: NexaClient) async throws {
        _ = try await insert("all have this", into: client.collection("whole"))
    }

    /// Inserts documents with marks that begin with `name`; answers the marks of those that were acknowledged.
    private static func write(_ name: String, to collection: NexaCollection<Document>, until isOver: Flag) async throws
        -> [String]
    {
        var acknowledged: [String] = []
        while !isOver.isSet {
            acknowledged.append(try await insert("\(name)-\(acknowledged.count)", into: collection))
        }
        return acknowledged
    }

    /// Inserts a document with this mark, and returns the mark.
    private static func insert(_ mark: String, into collection: NexaCollection<Document>) async throws -> String {
        try await collection.insert(["mark": .string(mark)])
        return mark
    }
}
