import NIOCore
import NexaClient
import NexaWire
import Testing

/// The client follows the database `shop` between two nodes.
@Suite(.serialized, .timeLimit(.minutes(2))) struct MoveTests {
    private typealias Body = (_ client: NexaClient, _ source: NodeProcess, _ target: NodeProcess) async throws -> Void

    private func connect(_ port: Int, _ options: String = "") throws -> NexaClient {
        try NexaClient("nexadb://127.0.0.1:\(port)/shop?\(options)")
    }

    /// The source has the counter `n` of the collection `c`, at 0.
    private func run(options: String = "", _ body: Body) async throws {
        let source: NodeProcess = try NodeProcess()
        defer { source.kill() }
        let target: NodeProcess = try NodeProcess()
        defer { target.kill() }
        let client: NexaClient = try connect(source.port, options)
        defer { client.close() }
        try await client.create("c", ["_id": "n", "n": 0])
        try await body(client, source, target)
    }

    private func move(_ database: String = "shop", from source: NodeProcess, to target: NodeProcess) async throws {
        let status: Int32 = try await NodeProcess.tool(
            "move", database, "--host", "127.0.0.1:\(source.port)", "--to", "127.0.0.1:\(target.port)")
        try #require(status == 0)
    }

    private func counter(_ client: NexaClient) async throws -> Int? { try await client.get("c", "n")?["n"]?.intValue }

    private func increment(_ collection: NexaCollection<Document>) async throws {
        try await collection.update("n", ["$inc": ["n": 1]], upsert: true)
    }

    @Test func requestsAndCursorsFollowAndTheOwnerIsRemembered() async throws {
        try await run { client, source, target in
            try await move(from: source, to: target)
            let reader: NexaClient = try connect(source.port)
            var count: Int = 0
            for try await _ in reader.collection("c").find() { count += 1 }
            #expect(count == 1)
            try await increment(client.collection("c"))
            #expect(try await !client.listDatabases().contains("shop"))
            source.kill()
            #expect(try await counter(client) == 1)
            #expect(try await counter(reader) == 1)
        }
    }

    @Test func writesTransactionsAndAChannelCountOnceThereAndBack() async throws {
        try await run { client, source, target in
            let isOver: Flag = Flag()
            let writers: [Task<Int, any Error>] = [false, true].map { isTransaction in
                Task {
                    var count: Int = 0
                    while !isOver.isSet {
                        if isTransaction {
                            try await client.transaction { try await increment($0.collection("c")) }
                        } else {
                            try await increment(client.collection("c"))
                        }
                        count += 1
                    }
                    return count
                }
            }
            let ingest: Task<Int, any Error> = Task {
                var options: ChannelWriter<Document>.Options = .init()
                options.batchCount = 2
                let channel: ChannelWriter<Document> = try await client.collection("fed").channel("feed", options)
                var count: Int = 0
                while !isOver.isSet {
                    count += 1
                    try channel.create(["k": 1])
                    try await channel.advance(to: "\(count)")
                }
                try await channel.finish()
                return count
            }
            defer { isOver.set() }
            for (from, to) in [(source, target), (target, source)] {
                try await move(from: from, to: to)
                let before: Int = try await client.count("fed")
                while try await client.count("fed") < before + 20 { try await Task.sleep(for: .milliseconds(10)) }
            }
            isOver.set()
            var total: Int = 0
            for writer in writers { total += try await writer.value }
            let fed: Int = try await ingest.value
            #expect(try await counter(client) == total)
            #expect(try await client.count("fed") == fed)
        }
    }

    @Test func aTransactionThatAMoveInterruptsRunsAgainWithoutUsingAnAttempt() async throws {
        try await run { client, source, target in
            var runCount: Int = 0
            try await client.transaction(TransactionOptions(maxAttempts: 1)) { transaction in
                runCount += 1
                _ = try await transaction.collection("c").get("n")
                if runCount == 1 { try await move(from: source, to: target) }
                try await increment(transaction.collection("c"))
            }
            #expect(runCount == 2)
            #expect(try await counter(client) == 1)
        }
    }

    @Test func aTransactionCannotSpanClustersUntilBothDatabasesHaveMoved() async throws {
        try await run { client, source, target in
            func incrementAll(_ databases: [String]) async throws {
                try await client.transaction { transaction in
                    for database in databases {
                        var collection: NexaCollection<Document> = transaction.collection("c")
                        collection.database = database
                        try await increment(collection)
                    }
                }
            }
            try await incrementAll(["other"])
            try await move(from: source, to: target)
            for databases in [["shop", "other"], ["other", "shop"]] {
                let error: NexaError = try #require(await failure { try await incrementAll(databases) })
                #expect(error.code == "UNSUPPORTED" && error.message.contains("'shop'") && error.message.contains("'other'"))
            }
            #expect(try await connect(target.port).listDatabases().contains("other") == false)
            try await move("other", from: source, to: target)
            try await incrementAll(["shop", "other"])
            #expect(try await counter(client) == 1)
        }
    }

    @Test func aRenameNeedsBothDatabasesOnOneCluster() async throws {
        try await run { client, source, target in
            var other: NexaCollection<Document> = client.collection("renamed")
            other.database = "other"
            try await other.create([:])
            try await move(from: source, to: target)
            func rename() async throws {
                try await client.collection("c").rename(to: "renamed", toDatabase: "other", dropTarget: true)
            }
            #expect(await failure(rename)?.code == "UNSUPPORTED")
            try await move("other", from: source, to: target)
            try await rename()
            #expect(try await other.get("n") != nil)
        }
    }

    @Test func aTransactionRecognizesTheConfiguredClusterUnderAnotherAddress() async throws {
        try await run { _, source, target in
            let client: NexaClient = try NexaClient("nexadb://localhost:\(source.port)/shop")
            for (from, to) in [(source, target), (target, source)] {
                try await move(from: from, to: to)
                #expect(try await counter(client) == 0)
            }
            try await client.transaction { transaction in
                var collection: NexaCollection<Document> = transaction.collection("c")
                try await increment(collection)
                collection.database = "other"
                try await increment(collection)
            }
            #expect(try await counter(client) == 1)
        }
    }

    @Test func aLostCommitIsResolvedOnTheClusterThatGotIt() async throws {
        let node: NodeProcess = try NodeProcess()
        defer { node.kill() }
        let (relay, directory): (CommitRelay, RedirectingNode) = (CommitRelay(cut: .after), RedirectingNode())
        let (relayed, front): (any Channel, any Channel) = (try await relay.listen(for: node.port), try await directory.listen())
        defer { for channel in [relayed, front] { channel.close(promise: nil) } }
        directory.redirect(to: try #require(relayed.localAddress?.port))
        let client: NexaClient = try connect(try #require(front.localAddress?.port))
        try await client.transaction { try await increment($0.collection("c")) }
        #expect(relay.types == [.begin, .update, .commit, .commit])
        #expect(try await counter(client) == 1)
        #expect(directory.redirectCount == 1)
    }

    @Test func aStreamAndALaggingConsumerGetEveryEventOnce() async throws {
        try await run { client, source, target in
            let start: ResumeToken = try await client.createConsumer("lagging")
            func keys(_ options: WatchOptions) async throws -> [String?] {
                var keys: [String?] = []
                for try await event in client.collection("c").watch(options) {
                    keys.append(event.key)
                    if event.key == "last" { break }
                }
                return keys
            }
            var running = client.collection("c").watch(WatchOptions(resumeAfter: start)).makeAsyncIterator()
            for (key, from, to) in [("first", source, target), ("second", target, source), ("third", source, target)] {
                try await client.create("c", ["_id": .string(key)])
                #expect(try await running.next()?.key == key)
                try await move(from: from, to: to)
            }
            try await client.create("c", ["_id": "last"])
            #expect(try await running.next()?.key == "last")
            var options: WatchOptions = WatchOptions()
            options.consumer = "lagging"
            #expect(try await keys(options) == ["first", "second", "third", "last"])
            // Reading the history has not replaced the owner.
            source.kill()
            #expect(try await client.count("c") == 5)
        }
    }

    @Test func aClusterThatCannotBeReachedIsForgotten() async throws {
        try await run(options: "serverSelectionTimeoutMS=2000") { client, source, target in
            try await move(from: source, to: target)
            #expect(try await counter(client) == 0)
            try await move(from: target, to: source)
            target.kill()
            #expect(await failure { _ = try await counter(client) }?.kind == .serverSelection)
            #expect(try await counter(client) == 0)
        }
    }

    @Test(arguments: [false, true]) func aRedirectWithoutAPositionIsRemembered(byStream: Bool) async throws {
        try await run { direct, source, _ in
            let directory: RedirectingNode = RedirectingNode()
            directory.redirect(to: source.port)
            let front: any Channel = try await directory.listen()
            defer { front.close(promise: nil) }
            let client: NexaClient = try connect(try #require(front.localAddress?.port))
            let start: ResumeToken = try await direct.createConsumer("start")
            try await increment((byStream ? direct : client).collection("c"))
            var events = client.watch(WatchOptions(resumeAfter: start)).makeAsyncIterator()
            #expect(try await events.next()?.key == "n")
            #expect(try await counter(client) == 1)
            #expect(directory.redirectCount == 1)
        }
    }

    @Test func aClusterWithADirectoryGetsASecondDatabaseUnchecked() async throws {
        let (home, owner): (RedirectingNode, RedirectingNode) = (RedirectingNode(), RedirectingNode(absent: "far"))
        let (front, back): (any Channel, any Channel) = (try await home.listen(), try await owner.listen())
        defer { for channel in [front, back] { channel.close(promise: nil) } }
        let port: Int = try #require(front.localAddress?.port)
        home.redirect(to: try #require(back.localAddress?.port))
        owner.redirect(to: port)
        let client: NexaClient = try connect(port)
        defer { client.close() }
        func countBoth(_ second: String) async throws {
            try await client.transaction { transaction in
                var collection: NexaCollection<Document> = transaction.collection("c")
                _ = try await collection.count()
                collection.database = second
                _ = try await collection.count()
            }
        }
        try await countBoth("new")
        try await client.collection("c").rename(to: "c", toDatabase: "new")
        #expect(await failure { try await client.collection("c").rename(to: "c", toDatabase: "far") }?.code == "MOVED")
        #expect(await failure { try await countBoth("far") }?.code == "UNSUPPORTED")
        #expect(home.redirectCount == 1 && owner.redirectCount == 2)
    }

    @Test func aCircleOfRedirectsEndsWithMovedAtTheTimeLimit() async throws {
        let node: RedirectingNode = RedirectingNode()
        let front: any Channel = try await node.listen()
        defer { front.close(promise: nil) }
        let port: Int = try #require(front.localAddress?.port)
        node.redirect(to: port)
        let client: NexaClient = try connect(port, "timeoutMS=1000")
        let calls: [() async throws -> Void] = [
            { try await increment(client.collection("c")) },
            { for try await _ in client.collection("c").find() {} },
            { for try await _ in client.watch() {} },
            { try await client.transaction { try await increment($0.collection("c")) } },
        ]
        for call in calls {
            let before: Int = node.redirectCount
            #expect(await failure(call)?.code == "MOVED")
            #expect((2...20).contains(node.redirectCount - before))
        }
    }
}
