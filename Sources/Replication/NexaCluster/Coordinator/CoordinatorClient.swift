// The external coordinator (a witness or etcd) as the state machine sees it. Each request is an
// optimistic read-modify-write: read the record, apply `LeadershipRecord.decide`, and
// compare-and-swap on the version that was read. A conflict restarts the request.
//
// Requests run one at a time, in order. One that times out is dropped, and the state machine
// retries it. The dropped write may still arrive but then fails its comparison, because every
// granted request writes the record, even if the content is unchanged.
//
// A periodic probe both reads and writes, because a read-only coordinator allows no failover.

import NIOCore
import NexaReplication

package final class CoordinatorClient: CoordinationStore {
    private let eventLoop: any EventLoop
    private let queue: NIOLoopBoundBox<RequestQueue>

    /// - Parameters:
    ///   - limit: The timeout of one request, including authentication, read and write.
    ///   - probeInterval: How often the health is probed. Nil disables probes.
    package init(
        _ record: any SharedRecord, configuration: ClusterConfiguration, eventLoop: any EventLoop, health: CoordinatorHealth,
        limit: TimeAmount = .seconds(4), probeInterval: TimeAmount? = nil
    ) {
        self.eventLoop = eventLoop
        queue = .makeBoxSendingValue(
            RequestQueue(record, configuration: configuration, eventLoop: eventLoop, health: health, limit: limit),
            eventLoop: eventLoop)
        guard let probeInterval else { return }
        eventLoop.scheduleRepeatedTask(initialDelay: .zero, delay: probeInterval) { [weak self] task in
            guard let self else { return task.cancel() }
            queue.value.probe()
        }
    }

    package func submit(_ request: CoordinationRequest, deliver: @escaping @Sendable (CoordinationEvent) -> Void) {
        let (eventLoop, queue) = (eventLoop, queue)
        eventLoop.execute { queue.value.add(request, deliver) }
    }
}

extension EtcdRecord {
    package var keepsRevisions: Bool { true }
}

/// Confined to the event loop.
private final class RequestQueue {
    private let record: any SharedRecord
    private let configuration: ClusterConfiguration
    private let eventLoop: any EventLoop
    private let health: CoordinatorHealth
    private let limit: TimeAmount
    /// The first one is in progress. A nil request is a probe.
    private var waiting: [(request: CoordinationRequest?, receivers: [@Sendable (CoordinationEvent) -> Void])] = []
    /// Identifies the request in progress. Responses to earlier ones are ignored.
    private var generation = 0
    private var timer: Scheduled<Void>?

    init(
        _ record: any SharedRecord, configuration: ClusterConfiguration, eventLoop: any EventLoop, health: CoordinatorHealth,
        limit: TimeAmount
    ) {
        self.record = record
        self.configuration = configuration
        self.eventLoop = eventLoop
        self.health = health
        self.limit = limit
    }

    /// Retries come faster than a slow coordinator responds, so a duplicate joins the queued request.
    func add(_ request: CoordinationRequest?, _ deliver: @escaping @Sendable (CoordinationEvent) -> Void) {
        if let index = waiting.lastIndex(where: { $0.request == request }), request == .read || index == waiting.count - 1 {
            return waiting[index].receivers.append(deliver)
        }
        waiting.append((request, [deliver]))
        if waiting.count == 1 { begin() }
    }

    /// Skipped while a write is queued, whose result shows the same.
    func probe() { if waiting.allSatisfy({ $0.request == .read }) { add(nil) { _ in } } }

    private func begin() {
        generation += 1
        let (generation, bound) = (generation, NIOLoopBound(self, eventLoop: eventLoop))
        timer = eventLoop.scheduleTask(in: limit) { bound.value.fail("timed out", generation) }
        read(generation)
    }

    private func read(_ generation: Int) {
        let (eventLoop, bound) = (eventLoop, NIOLoopBound(self, eventLoop: eventLoop))
        record.read { result in eventLoop.execute { bound.value.didRead(result, generation) } }
    }

    private func didRead(_ result: Result<SharedValue?, SharedRecordFailure>, _ generation: Int) {
        guard generation == self.generation else { return }
        switch result {
        case .failure(let failure): fail(failure.reason, generation)
        case .success(let value):
            let present = value.flatMap { LeadershipRecord(text: String(decoding: $0.bytes, as: UTF8.self)) }
            guard value == nil || present != nil else {
                return fail("the stored value is not a NexaDB leadership record; it is left unchanged", generation)
            }
            health.record(present, configuration)
            guard let request = waiting[0].request else { return probe(value, present, generation) }
            switch LeadershipRecord.decide(request, present: present, configuration: configuration) {
            case .answer(let event): finish(event)
            case .write(let next, let event):
                write(Array(next.text(configuration).utf8), over: value?.version ?? 0, generation) { queue, isWritten in
                    guard isWritten else { return queue.read(generation) }
                    queue.health.record(next, queue.configuration)
                    queue.finish(event)
                }
            }
        }
    }

    /// Writes the same bytes again. Where that would use up space, the write names a version that never
    /// matches: etcd checks its quota and the user's permissions before it compares.
    private func probe(_ value: SharedValue?, _ present: LeadershipRecord?, _ generation: Int) {
        let version = record.keepsRevisions ? nil : value?.version
        // A change of the record that has arrived meanwhile must not wait for the probe.
        guard waiting.allSatisfy({ $0.request == nil || $0.request == .read }) else { return finish(.present(present)) }
        write(value?.bytes ?? [0], over: version ?? UInt64(Int64.max), generation) { queue, _ in queue.finish(.present(present)) }
    }

    private func write(
        _ bytes: [UInt8], over version: UInt64, _ generation: Int, then: @escaping @Sendable (RequestQueue, Bool) -> Void
    ) {
        let (eventLoop, bound) = (eventLoop, NIOLoopBound(self, eventLoop: eventLoop))
        record.write(bytes, over: version) { result in
            eventLoop.execute {
                let queue = bound.value
                guard generation == queue.generation else { return }
                switch result {
                case .failure(let failure): queue.fail(failure.reason, generation, isWrite: true)
                case .success(let isWritten):
                    queue.health.recordWriteSuccess()
                    then(queue, isWritten)
                }
            }
        }
    }

    private func finish(_ event: CoordinationEvent) {
        generation += 1
        timer?.cancel()
        let first = waiting.removeFirst()
        if !waiting.isEmpty { begin() }
        for deliver in first.receivers { deliver(event) }
    }

    /// Fails the queued requests too: the state machine would retry them before they were sent.
    private func fail(_ reason: String, _ generation: Int, isWrite: Bool = false) {
        guard generation == self.generation else { return }
        self.generation += 1
        timer?.cancel()
        health.record(failure: reason, isWrite: isWrite)
        let failed = waiting
        waiting.removeAll()
        for entry in failed {
            switch entry.request {
            case .read, .acquire: for deliver in entry.receivers { deliver(.refused("\(health.store): \(reason)")) }
            case .setVoters, .restore, nil: break
            }
        }
    }
}
