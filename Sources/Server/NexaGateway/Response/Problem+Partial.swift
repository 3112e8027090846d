/// The errors of requests that the node has done only in part, and reports as a success with
/// details. An HTTP client may check nothing but the status, so they are errors here.

import HTTPTypes
import NIOCore
import NexaServer
import NexaWire

extension Problem {
    /// A 4xx, because a retry would duplicate what is stored. `errors` may be only the first ones.
    static func rejection(count: Int, errorCount: Int, errors: [MessagePackValue]) -> Problem {
        let first: String = errors.first?["error"]?.stringValue ?? "see the dead letters of an earlier attempt"
        return Problem(
            .rejected, "Documents written: \(count); rejected: \(errorCount). The first error: \(first)",
            details: batchDetails(count: count, errorCount: errorCount, errors: errors))
    }

    static func batchDetails(count: Int, errorCount: Int, errors: [MessagePackValue]) -> [MessagePackValue.Entry] {
        [.init("count", .int(Int64(count))), .init("error_count", .int(Int64(errorCount))), .init("errors", .array(errors))]
    }

    /// Adds the headers of the write that did the part, so that a later read can observe it.
    func noting(_ token: PositionToken?, isSlowDown: Bool) -> Problem {
        var problem: Problem = self
        problem.token = token
        if isSlowDown { problem.fields[.nexaSlowDown] = "1" }
        return problem
    }
}

extension Exchange {
    /// Throws if the response to a BATCH_WRITE lists failed items.
    func checkAllWritten(_ response: LocalFrame) async throws(Problem) {
        guard response.payload.withUnsafeReadableBytes({ findValue("errors", in: $0) != nil }) else { return }
        throw try await work(on: response.payload.readableBytes) { () throws(Problem) -> Problem in
            let result: MessagePackValue? = response.payload.withUnsafeReadableBytes { try? MessagePackValue(decoding: $0) }
            guard let count = result?["count"]?.intValue, let errors = result?["errors"]?.arrayValue,
                let ids = result?["ids"]
            else { throw JSONBody.unreadable }
            var problem: Problem = .rejection(count: Int(count), errorCount: errors.count, errors: errors)
            problem.details.append(.init("document_ids", ids))
            return problem.noting(response.token, isSlowDown: response.isSlowDown)
        }
    }

    /// An error with the fields of a response, which say how far the request has come.
    func unfinished(_ kind: Problem.Kind, _ detail: String, _ response: LocalFrame, in target: Target? = nil) -> Problem {
        var details: [MessagePackValue.Entry] = []
        if let target {
            details = [.init("database", .string(databaseName(of: target))), .init("collection", .string(target.collection))]
        }
        let result: MessagePackValue? = response.payload.withUnsafeReadableBytes { try? MessagePackValue(decoding: $0) }
        details += result?.mapValue ?? []
        return Problem(kind, detail, details: details).noting(response.token, isSlowDown: response.isSlowDown)
    }
}
