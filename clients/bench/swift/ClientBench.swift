import Glibc
import NexaClient
import Synchronization

/// Measures the Swift client over one connection against a node: `client-bench PORT SECONDS`. Prints one line of JSON per
/// measurement, like its siblings in this folder: {"client", "name", "value", "unit"}.
@main
enum ClientBench {
    struct User: Codable, Sendable {
        var name: String
        var age: Int
        var city: String
        var active: Bool
    }

    /// What one task does: calls one after the other until it is over, beginning with a number of its own. Answers how many
    /// there were. Each kind of call has its loop, because a closure for every call would be measured too.
    typealias Work = @Sendable (Int, Flag) async throws -> Int

    struct Operation: Sendable {
        let name: String
        /// How many tasks there are.
        let inFlight: [Int]
        /// Whether the tasks run on the client's own executor.
        var isOnClient = false
        let work: Work
    }

    static let keys = (0..<1000).map { "user-\($0)" }
    static let getManyCount = 64

    static func main() async throws {
        let arguments = CommandLine.arguments
        if arguments.count == 5, ["write", "rate"].contains(arguments[1]), let count = Int(arguments[4]) {
            await ChannelProgram.run(arguments[1], uri: arguments[2], arguments[3], count: count)
        }
        guard arguments.count >= 3, let port = Int(arguments[1]), let seconds = Double(arguments[2]) else {
            let usage = "usage: client-bench PORT SECONDS [OPERATION IN_FLIGHT]\n"
            _ = write(STDERR_FILENO, usage, usage.utf8.count)
            exit(2)
        }
        let client = try NexaClient("nexadb://127.0.0.1:\(port)/bench")
        try await fill(client.collection("users"))
        for operation in operations(client) {
            if arguments.count >= 5, arguments[3] != operation.name { continue }
            for inFlight in arguments.count >= 5 ? [Int(arguments[4]) ?? 1] : operation.inFlight {
                _ = try await measure(client, operation, inFlight, seconds: min(0.5, seconds / 4))
                let rate = try await measure(client, operation, inFlight, seconds: seconds)
                let name = "\(operation.name), \(inFlight) in flight"
                print(#"{"client": "swift", "name": "\#(name)", "value": \#(Int(rate)), "unit": "1/s"}"#)
            }
        }
        client.close()
    }

    static func fill(_ documents: NexaCollection<Document>) async throws {
        let writer = documents.bulkWriter()
        for (number, key) in keys.enumerated() {
            var document = try Document(encoding: User(name: "user \(number)", age: number % 90, city: "Berlin", active: true))
            document["_id"] = .string(key)
            try await writer.put(document)
        }
        try await writer.finish()
    }

    static func operations(_ client: NexaClient) -> [Operation] {
        let users = client.collection("users", of: User.self)
        let documents = client.collection("users")
        let keys = keys
        let get: Work = { first, isOver in
            var count = 0
            while !isOver.isSet {
                _ = try await documents.get(keys[(first + count) % keys.count])
                count += 1
            }
            return count
        }
        let getCodable: Work = { first, isOver in
            var count = 0
            while !isOver.isSet {
                _ = try await users.get(keys[(first + count) % keys.count])
                count += 1
            }
            return count
        }
        let getMany: Work = { first, isOver in
            var count = 0
            while !isOver.isSet {
                let start = (first + count) % (keys.count - getManyCount)
                count += try await documents.getMany(Array(keys[start..<start + getManyCount])).count
            }
            return count
        }
        let create: Work = { first, isOver in
            var count = 0
            while !isOver.isSet {
                try await users.insert(User(name: "new", age: first + count, city: "Rome", active: false))
                count += 1
            }
            return count
        }
        let query: Work = { _, isOver in
            var count = 0
            while !isOver.isSet {
                _ = try await documents.query([:], QueryOptions(limit: 100))
                count += 1
            }
            return count
        }
        return [
            Operation(name: "get", inFlight: [1, 64, 256], work: get),
            Operation(name: "get, Codable", inFlight: [64], work: getCodable),
            Operation(name: "get on the client's executor", inFlight: [1, 64, 256], isOnClient: true, work: get),
            Operation(name: "get, Codable, on the client's executor", inFlight: [64], isOnClient: true, work: getCodable),
            Operation(name: "documents by getMany of \(getManyCount)", inFlight: [1, 8], work: getMany),
            Operation(name: "create", inFlight: [1, 64], work: create),
            Operation(name: "query 100", inFlight: [1], work: query),
        ]
    }

    /// Calls, or documents, per second of `inFlight` tasks.
    static func measure(_ client: NexaClient, _ operation: Operation, _ inFlight: Int, seconds: Double) async throws -> Double {
        let began = ContinuousClock.now
        let isOver = Flag()
        let count = try await withTaskExecutorPreference(operation.isOnClient ? client.taskExecutor : nil) {
            try await withThrowingTaskGroup(of: Int.self) { group in
                for task in 0..<inFlight {
                    group.addTask { try await operation.work(task * 7919, isOver) }
                }
                try await Task.sleep(for: .seconds(seconds))
                isOver.set()
                return try await group.reduce(0, +)
            }
        }
        let (whole, rest) = (ContinuousClock.now - began).components
        return Double(count) / (Double(whole) + Double(rest) / 1e18)
    }

    final class Flag: Sendable {
        private let state = Atomic<Bool>(false)
        var isSet: Bool { state.load(ordering: .relaxed) }
        func set() { state.store(true, ordering: .relaxed) }
    }
}
