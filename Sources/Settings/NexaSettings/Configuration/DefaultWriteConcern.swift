import NexaReplicationOptions

/// The setting `default-write-concern`: the write concern of a request that names no `w`.
package enum DefaultWriteConcern: Equatable, Sendable {
    /// Majority where failover is automatic, because an election discards writes that only the leader
    /// has. Elsewhere 1: there an operator decides about such a loss.
    case auto
    case fixed(WriteConcern)

    init?(parsing text: String) {
        let count = Int(text, in: 1...WriteConcern.nodeCountMax).map { Self.fixed(.nodes($0)) }
        guard let value = ["auto": Self.auto, "majority": .fixed(.majority)][text.lowercased()] ?? count else { return nil }
        self = value
    }

    package var text: String {
        switch self {
        case .auto: "auto"
        case .fixed(.majority): "majority"
        case .fixed(.nodes(let count)): "\(count)"
        }
    }

    @inline(__always)
    package func resolved(hasAutomaticFailover: Bool) -> WriteConcern {
        guard case .fixed(let concern) = self else { return hasAutomaticFailover ? .majority : .nodes(1) }
        return concern
    }
}
