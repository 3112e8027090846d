/// The loops of a node that serve the NEXA protocol, with what is confined to each.

import NIOCore
import NexaSettings

/// `@unchecked Sendable`: written while the node starts, by one task.
final class SocketLoops: @unchecked Sendable {
    private(set) var loops: [SocketLoop] = []
    var contexts: [NIOLoopBound<LoopContext>] = []

    func start(count: Int, _ stalls: StallMonitor, allowsIOUring: Bool) throws(StartError) {
        for index in 0..<count {
            loops.append(try SocketLoop(name: "nexa-net-\(index)", stalls, allowsIOUring: allowsIOUring))
        }
    }

    /// Accepts clients on the first loop. `contexts` has to be complete.
    func listen(_ configuration: ServerConfiguration, slots: ConnectionSlots) throws -> SocketListener {
        do {
            let listener: SocketListener = try SocketListener(
                host: configuration.host, port: configuration.port, slots: slots, loop: loops[0], context: contexts[0])
            listener.start()
            return listener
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

    /// Ends the threads. Blocks; connections are closed before.
    func stop() {
        for loop in loops { loop.stop() }
        loops.removeAll()
    }
}
