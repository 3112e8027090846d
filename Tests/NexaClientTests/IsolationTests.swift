import Glibc
import NexaClient
import Synchronization
import Testing

/// The addresses of the names under `.test`. The lookup of a missing name hangs.
private let addresses = Mutex<[String: String]>([:])
private let lookupCounts = Mutex<[String: Int]>([:])

/// Takes the place of the C library's function in the test program, so no query leaves the machine.
@_cdecl("getaddrinfo")
func mockGetaddrinfo(
    _ name: UnsafePointer<CChar>?, _ service: UnsafePointer<CChar>?, _ hints: UnsafeRawPointer?, _ found: UnsafeMutableRawPointer?
) -> Int32 {
    typealias Function =
        @convention(c) (UnsafePointer<CChar>?, UnsafePointer<CChar>?, UnsafeRawPointer?, UnsafeMutableRawPointer?) -> Int32
    let rtldNext = UnsafeMutableRawPointer(bitPattern: -1)
    let next = unsafeBitCast(dlsym(rtldNext, "getaddrinfo"), to: Function.self)
    guard let host = name.map({ String(cString: $0) }), host.hasSuffix(".test") else { return next(name, service, hints, found) }
    lookupCounts.withLock { $0[host, default: 0] += 1 }
    while true {
        if let address = addresses.withLock({ $0[host] }) { return address.withCString { next($0, service, hints, found) } }
        usleep(5000)
    }
}

/// An invalid argument, a cancelled task or a slow name affects no other call.
struct IsolationTests {
    private struct Item: Codable {
        var isValid = true

        func encode(to encoder: any Encoder) throws {
            var fields = encoder.container(keyedBy: CodingKeys.self)
            try fields.encode(isValid, forKey: .isValid)
            if !isValid { throw CancellationError() }
        }
    }

    @Test func aBulkWriterContinuesAfterAValueThatFailsToEncode() async throws {
        try await ClientNode.run { client, _ in
            let writer = client.collection("c").of(Item.self).bulkWriter()
            try await writer.create(Item())
            #expect(await failure { try await writer.create(Item(isValid: false)) }?.kind == .validation)
            try await writer.create(Item())
            #expect(try await writer.finish().acknowledged == 2)
        }
    }

    @Test func anUnparsableWriteFailsOnlyItsOwnTransaction() async throws {
        try await ClientNode.run { client, _ in
            let tooDeep: Document = ["v": (0..<150).reduce(DocumentValue.null) { inner, _ in .array([inner]) }]
            var runCount = 0
            try await client.transaction { transaction in
                try await transaction.collection("c").insert(["_id": "k"])
                runCount += 1
                if runCount == 1 { #expect(await failure { try await client.create("c", tooDeep) }?.code == "BAD_PAYLOAD") }
            }
            #expect(try await client.collection("c").count() == 1)
            runCount = 0
            let error = await failure {
                try await client.transaction { transaction in
                    runCount += 1
                    try await transaction.collection("c").insert(tooDeep)
                }
            }
            #expect(error?.code == "BAD_PAYLOAD")
            #expect(runCount == 1)
        }
    }

    @Test func aTaskThatIsCancelledAtAnyTimeSpoilsNoOtherCall() async throws {
        try await ClientNode.run { first, node in
            try await first.create("c", ["_id": "a"])
            var delay = Duration.microseconds(10)
            while true {
                let client = try NexaClient("nexadb://127.0.0.1:\(node.port)")
                defer { client.close() }
                let task = Task {
                    await failure {
                        for try await _ in client.collection("c").find() {}
                        _ = try await client.transaction { try await increment($0, "counters") }
                    }
                }
                try await Task.sleep(for: delay)
                task.cancel()
                let error = await task.value
                #expect(try await client.get("c", "a") != nil)
                guard let error else { return }
                try #require(error.kind == .cancelled || error.kind == .unknownOutcome)
                delay += delay / 2
            }
        }
    }

    @Test func aLookupThatHangsDelaysNoOtherNameAndANameIsFollowed() async throws {
        let node = try NodeProcess()
        defer { node.kill() }
        defer { addresses.withLock { $0["stuck.test"] = "127.0.0.1" } }
        addresses.withLock { $0["db.test"] = "127.0.0.2" }
        let client = try NexaClient(
            "nexadb://stuck.test:\(node.port),db.test:\(node.port)/?connectTimeoutMS=250&serverSelectionTimeoutMS=1000")
        defer { client.close() }
        #expect(await failure { try await client.ping() }?.kind == .serverSelection)
        addresses.withLock { $0["db.test"] = "127.0.0.1" }
        var attemptCount = 0
        while await failure({ try await client.ping() }) != nil {
            attemptCount += 1
            try #require(attemptCount < 30)
        }
        #expect(lookupCounts.withLock { $0["stuck.test"] } == 1)
    }
}
