/// Moves connections from a loop that does not keep up to one that has time, as `BalancePolicy` says. Each loop has its own, confined to it.
///
/// A connection moves when its socket can be read and no earlier request is under way. Its input is left for the other loop to
/// read.

import Glibc
import NIOCore
import NexaSystem

final class LoopBalancer {
    private let policy: BalancePolicy
    private let own: Int
    private let loops: [SocketLoop]
    private let contexts: [NIOLoopBound<LoopContext>]
    private var windowBegin = MonotonicClock.nanoseconds()
    private var busyBefore: [UInt64]
    private var busyShares: [Double]
    /// Idle time of all processors together at the beginning of the window; nil: not measured.
    private var idleBefore: Double?
    /// Where connections go in this window.
    private var move: BalancePolicy.Move?
    /// Number of the decision: each connection is considered once for each.
    private var decision: UInt32 = 0
    private var nextGoes = false

    init(_ sockets: SocketLoops, own: Int, policy: BalancePolicy) {
        self.policy = policy
        self.own = own
        loops = sockets.loops
        contexts = sockets.contexts
        busyBefore = loops.map(\.busyNanoseconds)
        busyShares = loops.map { _ in 0 }
    }

    /// After each turn of the loop.
    @inline(__always)
    func turnEnded(at now: UInt64) {
        if now &- windowBegin >= policy.windowNanoseconds { decide(now) }
    }

    private func decide(_ now: UInt64) {
        let elapsed = Double(now &- windowBegin)
        windowBegin = now
        for index in loops.indices {
            let busy = loops[index].busyNanoseconds
            busyShares[index] = Double(busy &- busyBefore[index]) / elapsed
            busyBefore[index] = busy
        }
        // Read only when the loop does not keep up: it costs some microseconds.
        let idle = busyShares[own] >= policy.busyShareMax && loops.count > 1 ? ProcessorTime.idleSeconds() : nil
        var idleCoreCount: Double?
        if let idle, let idleBefore { idleCoreCount = (idle - idleBefore) * 1e9 / elapsed }
        idleBefore = idle
        move = policy.move(from: own, busyShares: busyShares, idleCoreCount: idleCoreCount)
        decision &+= 1
    }

    /// Whether connections are being moved away.
    @inline(__always)
    var isMoving: Bool { move != nil }

    /// Where a connection moves, if it was not considered for the present decision yet; nil: it stays.
    func destination(_ lastDecision: inout UInt32) -> (loop: SocketLoop, context: NIOLoopBound<LoopContext>)? {
        guard let move, lastDecision != decision else { return nil }
        lastDecision = decision
        switch move {
        case .all(let target): return (loops[target], contexts[target])
        case .half(let target):
            nextGoes.toggle()
            return nextGoes ? (loops[target], contexts[target]) : nil
        }
    }
}

enum ProcessorTime {
    /// How long the machine's processors have been idle since it started, all added up; nil where the system does not say.
    static func idleSeconds() -> Double? {
        let descriptor = open("/proc/uptime", O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        var text = [UInt8](repeating: 0, count: 64)
        let count = read(descriptor, &text, text.count)
        guard count > 0 else { return nil }
        let fields = text[..<count].split(whereSeparator: { $0 <= UInt8(ascii: " ") })
        return fields.count == 2 ? Double(String(decoding: fields[1], as: UTF8.self)) : nil
    }
}
