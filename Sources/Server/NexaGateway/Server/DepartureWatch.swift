/// Ends the node's work for an HTTP client that has disconnected during its request.
///
/// A client that closes only its sending side looks the same as one that has disconnected, until
/// something is written to it. So it gets one more second for its response, or for each part of a
/// streamed response; then the work ends. Confined to its event loop.

import NIOCore
import NexaServer

final class DepartureWatch {
    private static let patience = TimeAmount.seconds(1)

    private let eventLoop: any EventLoop
    private var client: LocalClient?
    /// Counts the requests and stream steps, to identify the current one.
    private var number: Int = 0
    private var inputHasEnded: Bool = false
    private var isClosed: Bool = false

    init(_ eventLoop: any EventLoop) { self.eventLoop = eventLoop }

    /// Records that `client` works on one request to the node, or one step of a stream. Returns the
    /// number for `end`.
    func begin(_ client: LocalClient) -> Int {
        number += 1
        if isClosed { client.close() } else { self.client = client }
        if inputHasEnded { loseHope() }
        return number
    }

    func end(_ number: Int) {
        if self.number == number { client = nil }
    }

    func inputEnded() {
        inputHasEnded = true
        loseHope()
    }

    func closed() {
        isClosed = true
        client.take()?.close()
    }

    private func loseHope() {
        guard client != nil else { return }
        eventLoop.assumeIsolated().scheduleTask(in: Self.patience) { [number] in
            if self.number == number { self.client?.close() }
        }
    }
}
