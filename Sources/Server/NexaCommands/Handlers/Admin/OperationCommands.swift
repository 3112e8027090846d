import Logging
import NIOCore
import NexaAccess
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaTelemetry
import NexaWire

/// LIST_OPERATIONS and KILL_OPERATION. Both run on the event loop, so they respond while the work
/// pool is saturated. An entry has names and counters only: no filter, key or document.
struct OperationCommands {
    let running: RunningOperations
    let store: DocumentStore
    let logger: Logger
    let fields: RequestFields

    /// Bounds the response to about 1 MiB.
    private static let listedCountMax: Int = 1_000

    func list(_ session: Session) -> Reply {
        let visible: [RunningOperation] = running.all.filter { $0.isVisible(to: session) }
        let (now, memory) = (MonotonicClock.nanoseconds(), store.memory)
        let load = memory.counters.load
        let totals: MessagePackValue = .map([
            .init("limit_bytes", .int(Int64(memory.policy.capacity))),
            .init("granted_bytes", .int(Int64(load.grantedByteCount))),
            .init("waiting", .int(Int64(memory.counters.waitingCount))),
            .init("temporary_bytes", .int(Int64(memory.temporaryByteCount))),
            .init("temporary_limit_bytes", memory.temporaryLimitValue),
        ])
        let response: MessagePackValue = .map([
            .init("operations", .array(visible.prefix(Self.listedCountMax).map { $0.entry(at: now) })),
            .init("truncated", .bool(visible.count > Self.listedCountMax)),
            .init("memory", totals),
        ])
        return Reply(response, at: store.engine.visibleLSN)
    }

    func kill(_ payload: Bytes, _ session: Session) throws(DocumentError) -> Reply {
        guard let id = try fields.operationNumber(payload) else { throw RequestFields.badOperationNumber }
        guard let operation = running[id], operation.isVisible(to: session) else {
            return Reply(["killed": .bool(false)], at: store.engine.visibleLSN)
        }
        guard let kill = operation.kill else {
            throw DocumentError(
                .badRequest,
                "Operation \(id) (\(operation.kind)) is a background job, which cannot be killed; DROP_INDEX stops a build",
                details: [.init("field", "operation")])
        }
        kill()
        logger.notice(
            "operation killed",
            metadata: [
                "operation": "\(id)", "type": "\(operation.kind)", "user": "\(operation.user ?? "anonymous")",
                "client": "\(operation.client?.hostAndPort ?? "none")", "by": "\(session.principal?.user.name ?? "anonymous")",
            ])
        return Reply(["killed": .bool(true)], at: store.engine.visibleLSN)
    }
}

extension RequestFields {
    /// The field `operation`; nil if it is absent.
    func operationNumber(_ payload: Bytes) throws(DocumentError) -> UInt64? {
        var field: Bytes?
        eachOther(in: payload) { name, value in if name.isEqual(to: "operation") { field = value } }
        guard let field else { return nil }
        var reader = MessagePackReader(field)
        guard let id = try? reader.readUInt64() else { throw Self.badOperationNumber }
        return id
    }

    static var badOperationNumber: DocumentError {
        DocumentError(.badRequest, "'operation' must be an id from LIST_OPERATIONS", details: [.init("field", "operation")])
    }
}

extension MemoryAccountant {
    /// `max-temp-space`; nil: no limit.
    var temporaryLimitValue: MessagePackValue { temporaryByteCountMax == .max ? .null : .int(Int64(temporaryByteCountMax)) }
}

extension RunningOperation {
    /// Names are listed before the request has validated them, so they can have any length.
    static let textByteCountMax: Int = 200

    fileprivate func isVisible(to session: Session) -> Bool { session.owns(user, in: status.database) }

    fileprivate func entry(at now: UInt64) -> MessagePackValue {
        let (status, deadline) = (status, context.deadline)
        return .map([
            .init("id", .uint(id)),
            .init("type", .string(kind)),
            .init("user", Self.text(user)),
            .init("client", Self.text(client?.hostAndPort)),
            .init("database", Self.text(status.database)),
            .init("collection", Self.text(status.collection)),
            .init("age_ms", .uint((now - min(now, startedAt)) / 1_000_000)),
            .init("state", .string(status.state.rawValue)),
            .init("plan", Self.text(status.plan?.summary)),
            .init("memory_bytes", .int(Int64(context.memoryByteCount))),
            .init("temporary_bytes", .int(Int64(context.temporaryByteCount))),
            .init("documents_examined", .int(Int64(status.examinedCount))),
            .init("documents_returned", .int(Int64(status.resultCount))),
            .init("timeout_ms", deadline == .max ? .null : .uint((deadline - min(now, deadline)) / 1_000_000)),
        ])
    }

    private static func text(_ text: String?) -> MessagePackValue {
        guard let text, !text.isEmpty else { return .null }
        return .string(text.truncated(to: textByteCountMax))
    }
}

extension QueryPlan {
    /// The access path without its bounds, which would reveal the filter.
    var summary: String {
        let path: String =
            switch access {
            case .nothing: "no scan"
            case .keys: "key lookup"
            case .range: "key range scan"
            case .collection: "collection scan"
            case .keyIndex(let kind, let name): "\(kind) \(name)"
            case .indexes(let uses): (uses.count == 1 ? "index " : "indexes ") + uses.map(\.name).joined(separator: ", ")
            }
        return order == .memory ? path + ", sort" : path
    }
}
