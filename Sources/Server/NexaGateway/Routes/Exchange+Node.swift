/// Information about the node: health, status, metrics. The requests that need no log-in read neither the disk nor data.

import HTTPTypes
import NIOCore
import NexaAccess
import NexaCommands
import NexaServer
import NexaSettings
import NexaWire

extension Exchange {
    func live() -> Answer { Answer(value: .map([.init("status", "ok")])) }

    /// 503 while the node is stopping, and on a follower that is too far behind or may be.
    func ready() throws(Problem) -> Answer {
        let limit = try parameters.count("max_lag_ms")
        let staleness = node.stalenessMilliseconds()
        var reason: String?
        if !node.isReady() {
            reason =
                node.isDraining
                ? "The node is shutting down" : node.isDamaged() ? "A table is damaged" : "No contact with the leader yet"
        } else if let limit, let staleness, staleness > limit {
            reason = "This node may be \(staleness) ms behind"
        }
        return Answer(
            status: reason == nil ? 200 : 503,
            value: .map(
                [.init("status", .string(reason == nil ? "ready" : "not ready")), .init("role", .string(role))]
                    + (staleness.map { [.init("staleness_ms", .int(Int64($0)))] } ?? [])
                    + (reason.map { [.init("reason", .string($0))] } ?? [])))
    }

    func health() -> Answer {
        let healthProblem = node.healthProblem(for: node.authenticator.isRequired ? .nothing : .all)
        return Answer(
            status: healthProblem == nil ? 200 : 503,
            value: .map(
                [
                    .init("status", .string(healthProblem == nil ? "ok" : "degraded")), .init("ready", .bool(node.isReady())),
                    .init("role", .string(role)), .init("uptime_seconds", .double(node.telemetry.uptimeSeconds)),
                ] + (healthProblem.map { [.init("reason", .string($0))] } ?? [])))
    }

    /// Existing clients send this request first. `port` and `tls` are those of the NEXA protocol.
    func status() -> Answer {
        Answer(
            value: .map([
                .init("status", "ok"), .init("version", .string(node.membership.identity.version)), .init("database", "NexaDB"),
                .init("node_id", .string(node.membership.identity.id)), .init("role", .string(role)),
                .init("port", .int(Int64(session.nodePort))), .init("tls", .bool(node.tls != nil)),
                .init("op_id_window_s", .int(Int64(node.configuration.operationWindow.milliseconds / 1_000))),
            ]))
    }

    /// The metrics of STATUS; requires log-in if the node does.
    func statistics() async throws(Problem) -> Answer {
        let frame = try await ask(NodeRequest(.status).frame())
        let body = JSONBody(style: style, capacity: 4 << 10)
        body.append("{\"status\":\"success\",\"message\":\"Figures of this node\",\"stats\":")
        let failure = frame.payload.withUnsafeReadableBytes { bytes -> Problem? in
            do throws(Problem) {
                try body.append(raw: bytes)
                return nil
            } catch {
                return error
            }
        }
        if let failure { throw failure }
        body.append("}")
        return finish(Answer(json: body.output), frame)
    }

    /// The metrics in Prometheus text format; requires log-in if the node does.
    func metrics() async throws(Problem) -> Answer {
        let account = try await withNode { connection throws(Problem) in await connection.client.account() }
        let visibility = DatabaseVisibility(account.user, isUnlimited: account.isUnlimited)
        return Answer(text: node.metricsText(for: visibility), type: "text/plain; version=0.0.4; charset=utf-8")
    }

    var role: String { node.membership.role }
}
