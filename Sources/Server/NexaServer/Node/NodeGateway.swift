/// A further listener for clients, opened when the node listens and closed before it stops: the HTTP gateway, whose module
/// depends on this one.

package protocol NodeGateway: Sendable {
    /// Where it listens, for the start line; nil: nothing to tell.
    var address: String? { get }
    /// The URL of the web console, for the start line; nil if it is off.
    var consoleAddress: String? { get }
    /// The port that a node which starts again in this process takes again.
    var port: Int { get }
    /// Takes no more requests, finishes those under way until `deadline` (in `MonotonicClock`), then cuts them.
    func close(deadline: UInt64) async
}

/// Opens the gateway of a node; nil: its configuration names none.
package typealias NodeGatewayOpener = @Sendable (NexaNode) async throws -> (any NodeGateway)?
