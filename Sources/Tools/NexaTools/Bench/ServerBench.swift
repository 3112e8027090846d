import ArgumentParser
import Glibc
import NexaBench
import NexaBlockingClient
import NexaShell
import NexaStorage
import NexaSystem
import NexaTransfer

/// `nexadb bench`: the load generator.
struct ServerBench: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "server",
        abstract: "Generate load on a server and measure throughput and latency.",
        discussion: """
            Pipelines requests on several connections and measures the latency of each, for the given time or number of \
            requests, after a warm-up. If the mix reads, the key space (--records) is loaded first. The type of every \
            response is checked, and the content of one in 128.

            Mixes: get, create, update, inc ($inc of one field), mixed (80 % get, 10 % update, 10 % create), query (a key \
            range), scan (a filter over the whole collection), batch (BATCH_WRITE of --batch-size documents), ping, and ycsb-a \
            to ycsb-f. Keys are uniform, and zipfian where YCSB says so. Documents are users of 58 bytes of MessagePack \
            besides their key; --document-bytes adds a string to each that brings it to that size.

            With --rate the loop is open: requests are sent on schedule and latency counts from the scheduled time, \
            which avoids coordinated omission. Without it the loop is closed, which measures peak throughput.

            --target redis drives a RESP server with the same documents by the same loop: get is GET, create and update are SET of \
            the whole document, batch is MSET.

            With --write-concern N a write is acknowledged when N nodes have it on disk; for redis, SET is followed by \
            WAIT N-1, and both count as one operation.

            EXAMPLES
              nexadb bench                                         reads, 16 connections, 5 seconds
              nexadb bench --mix create -c 64 -d 16                durable creates, 64 connections x 16 in flight
              nexadb bench --mix mixed --rate 20000 --duration 30  latencies at a fixed load
              nexadb bench --mix ycsb-a --json a.json              results for a script
              nexadb bench --target redis --port 6379 --mix get    the peer, driven by the same generator

            EXIT CODES  0 no error, 1 error responses or the run failed, 5 the server cannot be reached, 64 usage error.
            """)

    @OptionGroup var node: NodeOptions

    enum Target: String, ExpressibleByArgument, CaseIterable { case nexa, redis }
    enum Durability: String, ExpressibleByArgument, CaseIterable { case disk, os }
    enum Distribution: String, ExpressibleByArgument, CaseIterable { case uniform, zipfian }

    @Option(help: "Kind of server: nexa or redis.") var target: Target = .nexa
    @Option(help: ArgumentHelp("Workload: see above.", valueName: "name")) var mix = "get"
    @Option(name: .shortAndLong, help: "Connections.") var connections = 16
    @Option(name: [.customShort("d"), .customLong("depth")], help: "Requests in flight on each connection.") var depth = 1
    @Option(help: "Threads of the generator; one drives several hundred thousand requests a second.") var threads = 1
    @Option(help: "Seconds to measure.") var duration: Double = 5
    @Option(help: "Stop after this many requests, even before --duration ends.") var requests: UInt64?
    @Option(help: "Seconds of warm-up that are not counted.") var warmUp: Double = 0.5
    @Option(help: "Open loop: total requests per second.") var rate: Double?
    @Option(help: "Size of the key space that is read and updated.") var records: UInt64 = 100_000
    @Option(help: "Documents per batch.") var batchSize: UInt64 = 1_000
    @Option(help: "Size of a document without its key: 58, or 65 to 1,000,000.") var documentBytes = BenchRecord.byteCount
    @Option(help: "Documents that a query asks for (1 to 100).") var queryLimit: UInt8 = 10
    @Option(help: "How keys are chosen; YCSB mixes have their own.") var distribution: Distribution?
    @Option(help: "Database (NEXA).") var database = "default"
    @Option(help: "Collection (NEXA).") var collection = "bench"
    @Option(help: "Durability of writes: disk or os. (default: the server's setting)") var durability: Durability?
    @Option(help: "Nodes that must acknowledge a write. (default: the server's setting)") var writeConcern: Int?
    @Flag(help: "Give every create or batch an op_id (idempotency key).") var opID = false
    @Flag(help: "Use the compact form with bound handles instead of maps with names.") var compact = false
    @Flag(help: "Do not load the key space.") var noLoad = false
    @Flag(help: "Load the key space and stop.") var loadOnly = false
    @Flag(help: "Drop the collection before loading.") var drop = false
    @Option(help: "Random seed, for reproducible runs.") var seed: UInt64 = 1
    @Option(help: "First id that creates use; by default one that earlier runs have not used.") var firstID: UInt64?
    @Option(help: "PID of a local server, to report its CPU time.") var serverPID: Int32?
    @Option(help: ArgumentHelp("Write the results as JSON to this file; - for standard output.", valueName: "file")) var json:
        String?

    func validate() throws {
        guard Workload.named(mix) != nil else {
            throw ValidationError("--mix is one of \(Workload.all.map(\.name).joined(separator: ", "))")
        }
        guard (1...100_000).contains(connections) else { throw ValidationError("--connections is 1 to 100,000") }
        guard (1...10_000).contains(depth) else { throw ValidationError("--depth is 1 to 10,000") }
        guard threads >= 1 && threads <= min(connections, 256) else {
            throw ValidationError("--threads is 1 to the connections, at most 256")
        }
        guard duration > 0 && duration <= 86_400, warmUp >= 0 && warmUp <= 3_600 else {
            throw ValidationError("--duration is up to 86,400 seconds, --warm-up up to 3,600")
        }
        guard (1...1_000_000_000).contains(records) else { throw ValidationError("--records is 1 to 1,000,000,000") }
        guard (1...100_000).contains(batchSize) else { throw ValidationError("--batch-size is 1 to 100,000") }
        guard documentBytes == BenchRecord.byteCount || (RecordText.smallestDocument...1_000_000).contains(documentBytes) else {
            throw ValidationError("--document-bytes is 58, or 65 to 1,000,000")
        }
        guard (1...100).contains(queryLimit) else { throw ValidationError("--query-limit is 1 to 100") }
        if opID && (mix != "create" && mix != "batch" || target != .nexa) {
            throw ValidationError("--op-id goes with --mix create or batch, on nexa")
        }
        if let writeConcern, !(1...64).contains(writeConcern) { throw ValidationError("--write-concern is 1 to 64") }
        if let rate, !(1e-6...1e8).contains(rate) { throw ValidationError("--rate is 0.000001 to 100,000,000") }
        if requests == 0 { throw ValidationError("--requests is at least 1") }
    }

    func run() throws {
        try ToolExit.guarded {
            let endpoint = try node.endpoint(defaultPort: target == .redis ? 6379 : Endpoint.defaultPort)
            let target = try loadTarget()
            guard var workload = Workload.named(mix) else { return }
            if let distribution { workload.keyChoice = distribution == .zipfian ? .zipfian : .uniform }
            let space = KeySpace(target: target, endpoint: endpoint, records: records, documentByteCount: documentBytes)
            if drop { try space.drop() }
            if workload.readsRecords || loadOnly, !noLoad, let (count, seconds) = try space.load() {
                let perSecond = UInt64(Double(count) / max(seconds, 1e-9))
                Console.note(
                    "loaded \(Console.counted(count, "record")) in \(Console.fixed(seconds, 2)) s = \(Console.grouped(perSecond))/s"
                )
            }
            if loadOnly { return }
            try measure(
                LoadRun(target: target, endpoint: endpoint, plan: plan(workload), workload: workload) { [serverPID] in
                    serverPID.flatMap(Self.processorSeconds)
                })
        }
    }

    private func measure(_ run: LoadRun) throws {
        let result = try run.run()
        let name = compact ? "\(target.rawValue) (compact)" : target.rawValue
        let report = LoadReport(run: run, targetName: name, result: result)
        if json == "-" {
            Console.say(JSONLayout.pretty(report.json))
        } else {
            Console.say(report.text)
            do throws(TransferError) {
                if let json { try ExportFile.write(JSONLayout.pretty(report.json) + "\n", to: json) }
            } catch {
                throw LoadFailure(description: error.description)
            }
        }
        if let failure = result.failure { throw LoadFailure(description: failure) }
        if result.tally.errors > 0 { throw ToolExit.failed }
        if result.tally.completed == 0 { throw LoadFailure(description: "no request was answered within the time") }
    }

    private func loadTarget() throws -> LoadTarget {
        switch target {
        case .redis:
            // NEXADB_TLS describes a node, so only flags turn TLS on here.
            let options = node.logIn.hasTLSFlag ? try node.clientOptions(name: "nexadb-bench") : ClientConnection.Options()
            return .redis(options, replicas: (writeConcern ?? 1) - 1)
        case .nexa:
            var requests = NexaRequestOptions()
            requests.database = database
            requests.collection = collection
            requests.durability = durability?.rawValue
            requests.writeConcern = writeConcern
            requests.namesOperations = opID
            return .nexa(try node.clientOptions(name: "nexadb-bench"), requests, isCompact: compact)
        }
    }

    private func plan(_ workload: Workload) -> LoadPlan {
        var plan = LoadPlan()
        plan.connections = connections
        plan.threads = threads
        plan.depth = depth
        plan.warmUpNanoseconds = UInt64(warmUp * 1e9)
        plan.durationNanoseconds = UInt64(duration * 1e9)
        plan.requests = requests
        plan.rate = rate
        plan.records = records
        plan.firstNewID = firstID ?? Self.unusedID()
        plan.batchCount = batchSize
        plan.documentByteCount = documentBytes
        plan.queryLimit = workload.name == "ycsb-e" ? 0 : queryLimit
        plan.seed = seed
        return plan
    }

    /// User and system time of a process: fields 14 and 15 of /proc/PID/stat. Counted from the end of the command name, which can
    /// contain spaces and brackets.
    private static func processorSeconds(of pid: Int32) -> Double? {
        guard let text = try? SmallFile.read("/proc/\(pid)/stat"), let close = text.lastIndex(of: ")") else { return nil }
        let fields = text[text.index(after: close)...].split(separator: " ")
        guard fields.count > 12, let user = Double(fields[11]), let system = Double(fields[12]) else { return nil }
        return (user + system) / Double(sysconf(Int32(_SC_CLK_TCK)))
    }

    /// The first id for new records, above the ids `0..<records` that reads use. It advances by ten
    /// million a second, faster than a node inserts, so consecutive runs create different ids.
    private static func unusedID() -> UInt64 {
        (10_000_000 + MonotonicClock.nanoseconds(of: CLOCK_REALTIME) / 1_000_000 % 90_000_000) * 10_000
    }
}
