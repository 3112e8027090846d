/// A group of a node's event loops, with what is confined to each.

import NIOCore
import NexaSettings

/// `@unchecked Sendable`: written while the node starts, by one task.
final class SocketLoops: @unchecked Sendable {
    private(set) var loops: [SocketLoop] = []
    var contexts: [NIOLoopBound<LoopContext>] = []

    func start(_ name: String, count: Int, _ stalls: StallMonitor, allowsIOUring: Bool) throws(StartError) {
        for index in 0..<count {
            loops.append(try SocketLoop(name: "\(name)-\(index)", stalls, allowsIOUring: allowsIOUring))
        }
    }

    /// Accepts clients of the NEXA protocol on the first loop, which serves them until
    /// `LoopBalancer` gives some to others. `contexts` has to be complete.
    func listen(_ configuration: ServerConfiguration, slots: ConnectionSlots) throws -> SocketListener {
        let (loop, context) = (loops[0], contexts[0])
        do {
            return try SocketListener(.nexa, at: (configuration.host, configuration.port), slots: slots, loop: loop) {
                _ = SocketConnection(descriptor: $0, slot: $1, loop: loop, context: context.value)
            }
        } catch {
            throw BindFailure.error(
                error, host: configuration.host, port: configuration.port, hostSetting: "host", portSetting: "port")
        }
    }

    /// The loops balance their connections from now on. `contexts` has to be complete.
    func balance(_ policy: BalancePolicy) {
        for (index, loop) in loops.enumerated() {
            loop.post { loop.balancer = LoopBalancer(self, own: index, policy: policy) }
        }
    }

    /// Closes the remaining sockets and ends the threads. Blocks.
    func stop() {
        for loop in loops { loop.stop() }
        loops.removeAll()
    }
}
