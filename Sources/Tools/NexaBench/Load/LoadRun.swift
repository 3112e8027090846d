import NexaBlockingClient
import NexaSystem
import Synchronization

/// Runs a plan: opens the connections, starts one loop per thread, and adds up the counts.
package struct LoadRun {
    let target: LoadTarget
    package let endpoint: Endpoint
    package let plan: LoadPlan
    package let workload: Workload
    /// Reads the server's processor time in seconds; nil if it is not known.
    private let serverClock: @Sendable () -> Double?

    package init(
        target: LoadTarget, endpoint: Endpoint, plan: LoadPlan, workload: Workload,
        serverClock: @escaping @Sendable () -> Double? = { nil }
    ) {
        self.target = target
        self.endpoint = endpoint
        self.plan = plan
        self.workload = workload
        self.serverClock = serverClock
    }

    package struct Result: Sendable {
        package var tally: LoadTally
        /// The processor time of the server during the measurement, in seconds.
        package var serverCPUSeconds: Double?
        /// The reason why the run ended early.
        package var failure: String?
    }

    package func run() throws -> Result {
        let opened = try target.open(endpoint, count: plan.connections, timeout: .seconds(10))
        let text = RecordText(documentByteCount: plan.documentByteCount)
        switch target {
        case .redis(_, let replicas):
            return try drive(RespDialect(batchCount: Int(plan.batchCount), replicas: replicas, text: text), opened.descriptors)
        case .nexa(_, var requests, _):
            requests.handle = opened.handle
            requests.batchCount = Int(plan.batchCount)
            return try drive(NexaDialect(requests, text: text), opened.descriptors)
        }
    }

    private func drive<Dialect: LoadDialect>(_ dialect: Dialect, _ descriptors: [Int32]) throws -> Result {
        for part in workload.parts {
            if let reason = dialect.whyNot(part.operation) {
                throw LoadFailure(description: "cannot run \(workload.name): \(reason)")
            }
        }
        let zipfian = ZipfianDistribution(count: workload.keyChoice == .uniform ? 1 : plan.records)
        let serverCPU = Stopwatch(serverClock)
        let box = ResultBox()
        let threads = (0..<plan.threads).map { index in
            let mine = stride(from: index, to: descriptors.count, by: plan.threads).map { descriptors[$0] }
            return NexaThread(name: "bench-load") { [plan, workload] in
                do throws(LoadFailure) {
                    var loop = try LoadLoop(
                        dialect: dialect, plan: plan, workload: workload, thread: index, descriptors: mine, zipfian: zipfian)
                    do throws(LoadFailure) {
                        try loop.run { if index == 0 { serverCPU.begin() } }
                    } catch {
                        box.add(loop.tally, failure: error.description)
                        return
                    }
                    if index == 0 { serverCPU.end() }
                    box.add(loop.tally, failure: nil)
                } catch {
                    box.add(nil, failure: error.description)
                }
            }
        }
        for thread in threads { thread.join() }
        return Result(
            tally: box.tally ?? LoadTally(workload.parts.map(\.operation)), serverCPUSeconds: serverCPU.seconds,
            failure: box.failure)
    }
}

/// Collects the counts of all threads.
private final class ResultBox: Sendable {
    private let state = Mutex<(tally: LoadTally?, failure: String?)>((nil, nil))

    func add(_ tally: LoadTally?, failure: String?) {
        state.withLock { state in
            if let tally, state.tally?.merge(tally) == nil { state.tally = tally }
            state.failure = state.failure ?? failure
        }
    }

    var tally: LoadTally? { state.withLock { $0.tally } }
    var failure: String? { state.withLock { $0.failure } }
}

/// The time between two readings of a clock.
private final class Stopwatch: Sendable {
    private let clock: @Sendable () -> Double?
    private let span = Mutex<(begin: Double?, end: Double?)>((nil, nil))

    init(_ clock: @escaping @Sendable () -> Double?) { self.clock = clock }

    func begin() { span.withLock { $0.begin = clock() } }
    func end() { span.withLock { $0.end = clock() } }
    var seconds: Double? { span.withLock { span in span.begin.flatMap { begin in span.end.map { $0 - begin } } } }
}
