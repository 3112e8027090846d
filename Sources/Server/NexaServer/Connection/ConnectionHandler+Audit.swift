/// Writes a connection's logins and audited requests to the node's `AuditLog`.

import NexaAccess
import NexaCluster
import NexaCommands
import NexaDocumentModel
import NexaDocuments
import NexaTelemetry
import NexaWire

extension ConnectionHandler {
    /// After a request that the event loop has executed.
    @inline(never)
    func audit(_ type: MessageType, _ payload: UnsafeRawBufferPointer, _ executor: Executor) {
        if let record = executor.auditRecord(type, payload, session) { audit(record, error: executor.errorCode) }
    }

    func audit(_ attempt: LogInAttempt, as principal: Principal?, error: ErrorCode?) {
        guard loop.node.telemetry.audit != nil else { return }
        var record = AuditRecord("LOGIN", user: principal?.user.name)
        record.details = [.init("method", .string(attempt.credentials.method))]
        if principal == nil || attempt.credentials.method == "api_key" {
            record.details.append(
                .init("claimed", .string(String(decoding: attempt.credentials.claimedUser.utf8.prefix(120), as: UTF8.self))))
        }
        attempt.payload.withUnsafeBytes { payload in
            for name: StaticString in ["client", "purpose"] {
                findValue(name, in: payload).map { record.add("\(name)", raw: $0, byteCountMax: 64) }
            }
        }
        audit(record, error: error)
    }

    func audit(_ record: AuditRecord, error: ErrorCode?) {
        var record: AuditRecord = record
        record.address = peer?.hostAndPort
        if let error { record.result = error.rawValue }
        loop.node.telemetry.audit?.write(record)
    }

    /// For the administrative requests of a connection that replication takes over.
    func adminAudit(_ principal: Principal?) -> AdminAudit.Sink? {
        guard let log = loop.node.telemetry.audit else { return nil }
        return { [user = principal?.user.name, address = peer?.hostAndPort] type, payload, target, result in
            var record = AuditRecord(type.name, user: user, address: address)
            record.result = result
            if let target { record.details.append(.init("to", .string(target))) }
            if payload.count > 1 { payload.withUnsafeBytes { record.add("request", raw: $0) } }
            log.write(record)
        }
    }
}
