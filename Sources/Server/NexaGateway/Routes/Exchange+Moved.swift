/// Some writes read first. A former owner of the database redirects that read, although it may have applied an earlier attempt
/// of the write, which the new owner would apply again.

import HTTPTypes
import NexaServer
import NexaWire

extension Exchange {
    /// Whether `problem` is the redirect of such a read, and this cluster has a record of the request's `Idempotency-Key`. The
    /// request's writes can then only repeat their response.
    func isAppliedHere(despite problem: Problem, _ target: Target) async throws(Problem) -> Bool {
        guard problem.code == ErrorCode.moved.rawValue, method != .get, method != .head, request.headers.contains(.idempotencyKey)
        else { return false }
        // An empty batch writes nothing, and differs from any write that has a record.
        var probe: NodeRequest = nodeRequest(.batchWrite, capacity: 256)
        probe.add("database", optional: target.database ?? database)
        let empty: [UInt8] = MessagePackValue.array([]).encoded()
        empty.withUnsafeBytes { probe.add("operations", raw: $0) }
        try probe.addWriteOptions(self)
        do throws(Problem) {
            _ = try await ask(probe.frame(), isWrite: true)
            return false
        } catch {
            if error.isOfOtherRequest { return true }
            // The redirect stands for a user who may not send the probe.
            guard error.code == ErrorCode.moved.rawValue || error.status == 403 else { throw error }
            return false
        }
    }
}
