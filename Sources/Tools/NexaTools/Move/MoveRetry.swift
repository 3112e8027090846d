import Glibc
import NexaDocuments

/// Repeats the steps of a move after failures that may pass, such as a failover.
struct MoveRetry {
    /// For how long failures in a row are retried.
    let patience: Duration
    let notify: (String) -> Void
    let isInterrupted: () -> Bool

    /// Sends a step that can be repeated. It fails at once for a cluster that was never reached, whose
    /// address may be mistyped.
    @discardableResult
    func read<Step: MoveRequest>(_ step: Step, from peer: MovePeer) throws(MoveError) -> Step.Response {
        func wasReached() -> Bool { peer.wasReached }
        return try run(while: wasReached) { () throws(MoveError) -> Step.Response? in try peer.run(step) }
    }

    /// Repeats `body` until it returns a value, or has failed for `patience` without advancing.
    @discardableResult
    func run<Value>(
        hasAdvanced: () -> Bool = { false }, while isRetried: () -> Bool = { true }, _ body: () throws(MoveError) -> Value?
    ) throws(MoveError) -> Value {
        var (failingSince, lastMessage): (ContinuousClock.Instant?, String?)
        while true {
            do throws(MoveError) {
                if let value = try body() { return value }
            } catch {
                if hasAdvanced() { failingSince = nil }
                let since: ContinuousClock.Instant = failingSince ?? .now
                guard error.isTransient, isRetried(), .now - since < patience else { throw error }
                if isInterrupted() { throw .interrupted }
                if exchange(&lastMessage, with: error.description) != error.description { notify("retrying: \(error)") }
                if exchange(&failingSince, with: since) != nil { usleep(100_000) }
            }
        }
    }
}
