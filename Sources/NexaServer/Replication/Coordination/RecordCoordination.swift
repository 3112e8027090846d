// A witness or etcd as the replication core sees it. For each request the record is read, `LeadershipRecord.decide` says what
// becomes of it, and the new one is written over the version that was read. If another node wrote meanwhile, the request begins
// again with the read.
//
// One request at a time, in order. A request without an answer in time is given up, and the core repeats it. The write of the old
// one may still arrive later, but has no effect: it finds a newer version, because every granted request writes the record, also
// where its content stays the same.
//
// A periodic probe reads and writes, because a store that can only be read allows no failover.

import NIOCore
import NexaReplication
import NexaStorage

package final class RecordCoordination: CoordinationStore {
    private let eventLoop: any EventLoop
    private let line: NIOLoopBoundBox<Line>

    /// - Parameters:
    ///   - limit: For one request: log-in, read and write, of which each has a limit of its own.
    ///   - lookInterval: How often the store is probed, so that its state can be shown. Nil: never.
    package init(
        _ record: any SharedRecord, configuration: ClusterConfiguration, eventLoop: any EventLoop, health: CoordinationHealth,
        limit: TimeAmount = .seconds(4), lookInterval: TimeAmount? = nil
    ) {
        self.eventLoop = eventLoop
        line = .makeBoxSendingValue(
            Line(record, configuration: configuration, eventLoop: eventLoop, health: health, limit: limit), eventLoop: eventLoop)
        guard let lookInterval else { return }
        eventLoop.scheduleRepeatedTask(initialDelay: .zero, delay: lookInterval) { [weak self] task in
            guard let self else { return task.cancel() }
            line.value.probe()
        }
    }

    package func submit(_ request: CoordinationRequest, deliver: @escaping @Sendable (CoordinationEvent) -> Void) {
        let (eventLoop, line) = (eventLoop, line)
        eventLoop.execute { line.value.add(request, deliver) }
    }
}

extension EtcdRecord {
    package var keepsRevisions: Bool { true }
}

/// The requests. Confined to the event loop.
private final class Line {
    private let record: any SharedRecord
    private let configuration: ClusterConfiguration
    private let eventLoop: any EventLoop
    private let health: CoordinationHealth
    private let limit: TimeAmount
    /// The first one is under way. A nil request is a probe.
    private var waiting: [(request: CoordinationRequest?, receivers: [@Sendable (CoordinationEvent) -> Void])] = []
    /// Names the request that is under way: answers that belong to an older one have no effect.
    private var turn = 0
    private var patience: Scheduled<Void>?

    init(
        _ record: any SharedRecord, configuration: ClusterConfiguration, eventLoop: any EventLoop, health: CoordinationHealth,
        limit: TimeAmount
    ) {
        self.record = record
        self.configuration = configuration
        self.eventLoop = eventLoop
        self.health = health
        self.limit = limit
    }

    /// The core repeats requests faster than a slow store responds: a repeat joins the waiting request.
    func add(_ request: CoordinationRequest?, _ deliver: @escaping @Sendable (CoordinationEvent) -> Void) {
        if let index = waiting.lastIndex(where: { $0.request == request }), request == .look || index == waiting.count - 1 {
            return waiting[index].receivers.append(deliver)
        }
        waiting.append((request, [deliver]))
        if waiting.count == 1 { begin() }
    }

    /// Not behind a change of the record, which tells as much.
    func probe() { if waiting.allSatisfy({ $0.request == .look }) { add(nil) { _ in } } }

    private func begin() {
        turn += 1
        let (turn, bound) = (turn, NIOLoopBound(self, eventLoop: eventLoop))
        patience = eventLoop.scheduleTask(in: limit) { bound.value.fail("no answer in time", turn) }
        read(turn)
    }

    private func read(_ turn: Int) {
        let (eventLoop, bound) = (eventLoop, NIOLoopBound(self, eventLoop: eventLoop))
        record.read { result in eventLoop.execute { bound.value.take(result, turn) } }
    }

    private func take(_ result: Result<SharedValue?, SharedRecordFailure>, _ turn: Int) {
        guard turn == self.turn else { return }
        switch result {
        case .failure(let failure): fail(failure.reason, turn)
        case .success(let value):
            let present = value.flatMap { LeadershipRecord(text: String(decoding: $0.bytes, as: UTF8.self)) }
            guard value == nil || present != nil else {
                return fail("what is there is no leadership record of NexaDB; it is left alone", turn)
            }
            health.note(present, configuration)
            guard let request = waiting[0].request else { return probe(value, present, turn) }
            switch LeadershipRecord.decide(request, present: present, configuration: configuration) {
            case .answer(let event): finish(event)
            case .write(let next, let event):
                write(Array(next.text(configuration).utf8), over: value?.version ?? 0, turn) { line, isWritten in
                    guard isWritten else { return line.read(turn) }
                    line.health.note(next, line.configuration)
                    line.finish(event)
                }
            }
        }
    }

    /// Writes the same bytes again. Where that would use up space, the write names a version that never
    /// matches: etcd checks its quota and the user's permissions before it compares.
    private func probe(_ value: SharedValue?, _ present: LeadershipRecord?, _ turn: Int) {
        let version = record.keepsRevisions ? nil : value?.version
        // A change of the record that has arrived meanwhile must not wait for the probe.
        guard waiting.allSatisfy({ $0.request == nil || $0.request == .look }) else { return finish(.present(present)) }
        write(value?.bytes ?? [0], over: version ?? UInt64(Int64.max), turn) { line, _ in line.finish(.present(present)) }
    }

    private func write(_ bytes: [UInt8], over version: UInt64, _ turn: Int, then: @escaping @Sendable (Line, Bool) -> Void) {
        let (eventLoop, bound) = (eventLoop, NIOLoopBound(self, eventLoop: eventLoop))
        record.write(bytes, over: version) { result in
            eventLoop.execute {
                let line = bound.value
                guard turn == line.turn else { return }
                switch result {
                case .failure(let failure): line.fail(failure.reason, turn, isWrite: true)
                case .success(let isWritten):
                    line.health.noteWritable()
                    then(line, isWritten)
                }
            }
        }
    }

    private func finish(_ event: CoordinationEvent) {
        turn += 1
        patience?.cancel()
        let first = waiting.removeFirst()
        if !waiting.isEmpty { begin() }
        for deliver in first.receivers { deliver(event) }
    }

    /// The requests that wait behind a failed one fail with it: they would be sent only when the core has already repeated them.
    private func fail(_ reason: String, _ turn: Int, isWrite: Bool = false) {
        guard turn == self.turn else { return }
        self.turn += 1
        patience?.cancel()
        health.note(failure: reason, isWrite: isWrite)
        let failed = waiting
        waiting.removeAll()
        for entry in failed {
            switch entry.request {
            case .look, .acquire: for deliver in entry.receivers { deliver(.refused("\(health.store): \(reason)")) }
            case .setVoters, .restore, nil: break
            }
        }
    }
}
