import NexaClient
import NexaRouting
import NexaWire
import Testing

/// A client with default options while the members, the leader or the access rules change.
@Suite(.serialized, .timeLimit(.minutes(2))) struct FailoverTests {
    private static func until(_ condition: () async throws -> Bool) async throws {
        while try await !condition() { try await Task.sleep(for: .milliseconds(20)) }
    }

    /// Starts the nodes n1 to n3, of which the first `memberCount` are members. n1 leads.
    private static func withNodes(memberCount: Int, _ body: ([NodeProcess]) async throws -> Void) async throws {
        let ports = try (0..<3).map { _ in try NodeProcess.freePort() }
        let members = ports.prefix(memberCount).enumerated().map { "n\($0 + 1)=127.0.0.1:\($1)" }.joined(separator: ",")
        var nodes: [NodeProcess] = []
        defer { for node in nodes { node.kill() } }
        for (index, port) in ports.enumerated() {
            var arguments = ["--node-name", "n\(index + 1)"]
            if index < memberCount { arguments += ["--members", members] }
            if index > 0 { arguments += ["--follow", "127.0.0.1:\(ports[0])"] }
            nodes.append(try NodeProcess(port: port, arguments: arguments))
        }
        let all = try NexaClient("nexadb://127.0.0.1:\(ports[0])/?w=3&timeoutMS=60000&serverSelectionTimeoutMS=60000")
        defer { all.close() }
        try await all.create("ready", ["_id": "ready"])
        try await body(nodes)
    }

    @Test func transactionsKeepACounterExactWhenTheLeaderIsKilled() async throws {
        try await Self.withNodes(memberCount: 3) { nodes in
            let client = try NexaClient("nexadb://" + nodes.map { "127.0.0.1:\($0.port)" }.joined(separator: ","))
            defer { client.close() }
            let counts = try await withThrowingTaskGroup(of: Int.self) { group in
                for _ in 0..<20 {
                    group.addTask {
                        let count = try await client.transaction { try await increment($0, "c") }
                        if count == 5 { nodes[0].kill() }
                        return count
                    }
                }
                return try await group.reduce(into: []) { $0.append($1) }
            }
            #expect(counts.sorted() == Array(1...20))
            let options = TransactionOptions(isReadOnly: true, readPreference: .secondaryPreferred)
            #expect(try await client.transaction(options) { try await $0.collection("c").get("n")?["n"] } == 20)
        }
    }

    @Test func aCounterIsExactThroughFiveFailovers() async throws {
        try await Self.withNodes(memberCount: 3) { nodes in
            let hosts = nodes.map { "127.0.0.1:\($0.port)" }.joined(separator: ",")
            let client = try NexaClient("nexadb://\(hosts)/?timeoutMS=60000&serverSelectionTimeoutMS=60000")
            let all = try NexaClient("nexadb://\(hosts)/?w=3&timeoutMS=60000&serverSelectionTimeoutMS=60000")
            defer { for each in [client, all] { each.close() } }
            let isOver = Flag()
            let count = try await withThrowingTaskGroup(of: Int.self) { group in
                for _ in 0..<4 {
                    group.addTask {
                        var count = 0
                        while !isOver.isSet {
                            try await client.collection("c").update("n", ["$inc": ["n": 1]], upsert: true)
                            count += 1
                            try await Task.sleep(for: .milliseconds(2))
                        }
                        return count
                    }
                }
                for _ in 0..<5 {
                    try await all.create("all", ["n": 1])
                    let port = all.topology.choose(.write)?.host.port
                    let leader = try #require(nodes.first { $0.port == port })
                    leader.kill()
                    try await client.create("elected", ["n": 1])
                    try leader.start()
                }
                isOver.set()
                return try await group.reduce(0, +)
            }
            #expect(try await client.get("c", "n")?["n"]?.intValue == count)
        }
    }

    @Test func anIdleClientLearnsMembersThatAreAddedLater() async throws {
        try await Self.withNodes(memberCount: 1) { nodes in
            let first = "127.0.0.1:\(nodes[0].port)"
            // Without heartbeats, only the polling of a cluster with one member can find the others.
            let client = try NexaClient("nexadb://\(first)") { $0.heartbeat = .seconds(3600) }
            defer { client.close() }
            try await client.create("c", ["_id": "before"])
            for index in 1...2 {
                let address = "127.0.0.1:\(nodes[index].port)"
                try await Self.until {
                    try await NodeProcess.tool("cluster", "add", first, "--name", "n\(index + 1)", "--address", address) == 0
                }
            }
            try await Self.until { client.topology.connectionCount > 1 }
            nodes[0].kill()
            try await client.create("c", ["_id": "after"])
            #expect(try await client.collection("c").count() == 2)
        }
    }

    @Test func aWriteThatWaitsOnADeposedLeaderIsRetriedAndWaitsForItsWriteConcernAgain() async throws {
        try await Self.withNodes(memberCount: 3) { nodes in
            let old = "127.0.0.1:\(nodes[0].port)"
            let client = try NexaClient("nexadb://\(old)/?w=3")
            let observer = try NexaClient("nexadb://\(old)/?w=2")
            defer { for each in [client, observer] { each.close() } }
            nodes[2].kill()
            let hasEnded = Flag()
            let write = Task {
                defer { hasEnded.set() }
                return try await client.collection("c").insert(["n": 1])
            }
            try await Self.until { try await observer.collection("c").count() == 1 }
            try await Self.until { try await NodeProcess.tool("switchover", old, "--to", "n2") == 0 }
            try await Self.until { hasEnded.isSet || client.topology.choose(.write)?.host.port == nodes[1].port }
            try await observer.create("other", ["n": 1])
            #expect(!hasEnded.isSet, "the write ended although only two nodes have it")
            try nodes[2].start()
            let key = try await write.value
            #expect(try await observer.collection("c").query().map { $0["_id"]?.stringValue } == [key])
        }
    }

    @Test func aChangeStreamLeavesAFrozenLeader() async throws {
        try await Self.withNodes(memberCount: 3) { nodes in
            let client = try NexaClient("nexadb://127.0.0.1:\(nodes[0].port)")
            defer { client.close() }
            let isSubscribed = Flag()
            let reader = Task {
                for try await event in client.collection("c").watch() {
                    isSubscribed.set()
                    if event.key == "after" { return true }
                }
                return false
            }
            try await Self.until {
                try await client.create("c", ["n": 1])
                return isSubscribed.isSet && client.topology.connectionCount == 3
            }
            nodes[0].freeze()
            try await client.create("c", ["_id": "after"])
            #expect(try await reader.value)
        }
    }

    @Test func aClientWithCredentialsLogsInWhenTheFirstUserAppears() async throws {
        try await ClientNode.run { anonymous, node in
            let clients = try (0..<3).map { _ in try NexaClient("nexadb://ann:secret@127.0.0.1:\(node.port)/?poolSize=2") }
            defer { for client in clients { client.close() } }
            for client in clients { try await client.create("c", ["n": 1]) }
            try await anonymous.createUser("ann", password: "secret", role: .admin)

            #expect(try await clients[0].collection("c").query().count == 3)
            let isSeen = Flag()
            let reader = Task {
                defer { isSeen.set() }
                for try await _ in clients[1].collection("c").watch() { break }
            }
            try await Self.until {
                try await clients[2].create("c", ["n": 2])
                return isSeen.isSet
            }
            try await reader.value
            #expect(await failure { _ = try await anonymous.get("c", "k") }?.kind == .authentication)
        }
    }

    @Test func aLostPositionOfAReadFallsBackToThatOfTheLastWrite() {
        let (position, host) = (SessionPosition(), HostAddress(host: "a"))
        position.advance(to: PositionToken(epoch: 1, lsn: 5), by: host, isWrite: true)
        position.advance(to: PositionToken(epoch: 1, lsn: 9), by: host, isWrite: false)
        position.forget(PositionToken(epoch: 1, lsn: 9))
        #expect(position.needed(on: host, leads: true) == PositionToken(epoch: 1, lsn: 5))
        position.forget(PositionToken(epoch: 1, lsn: 5))
        #expect(position.needed(on: host, leads: false) == nil)
    }

    @Test func aLateTokenLostKeepsThePositionOfANewerWrite() {
        let (position, host) = (SessionPosition(), HostAddress(host: "a"))
        position.advance(to: PositionToken(epoch: 1, lsn: 5), by: host)
        position.advance(to: PositionToken(epoch: 2, lsn: 4), by: host)
        position.forget(PositionToken(epoch: 1, lsn: 5))
        #expect(position.needed(on: host, leads: false) == PositionToken(epoch: 2, lsn: 4))
    }

    @Test func onlyAChangeOfLeadershipMakesAWriteConcernErrorRetryable() {
        func isRetried(_ reason: String, hadOperationID: Bool) -> Bool {
            var state = OperationRetries(isWrite: true, ClientConfiguration(hosts: [HostAddress(host: "h")]))
            let error = NexaError(refusal: ["code": "WRITE_CONCERN_TIMEOUT", "error": .string(reason)])
            guard case .findLeader? = try? state.decide(after: error, .refused, isRepeatable: hadOperationID) else {
                return false
            }
            return state.isInDoubt
        }
        #expect(isRetried("the leadership changed before it was known", hadOperationID: true))
        #expect(!isRetried("the leadership changed before it was known", hadOperationID: false))
        #expect(!isRetried("it was not reached in time", hadOperationID: true))
    }

    @Test(arguments: [("CORRUPTION", false, 0), ("CORRUPTION", true, 5), ("STALE_READ", false, 1), ("STALE_READ", true, 3)])
    func aFaultOfOneMemberIsRetriedAFewTimes(code: String, isClustered: Bool, retryCount: Int) {
        var state = OperationRetries(isWrite: false, ClientConfiguration(hosts: [HostAddress(host: "h")]))
        let error = NexaError(refusal: ["code": .string(code), "error": "no"])
        let firstFailure = (0..<100).first { _ in (try? state.decide(after: error, .refused, isClustered: isClustered)) == nil }
        #expect(firstFailure == retryCount)
    }
}
