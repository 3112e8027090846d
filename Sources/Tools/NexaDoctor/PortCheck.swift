/// Whether a node could listen at the address in its settings.

package enum PortState: Equatable, Sendable {
    case free
    case taken
    /// The system's error message.
    case refused(String)
}

package enum PortCheck {
    /// - Parameters:
    ///   - setting: `port`, `http-port` or `admin-port`.
    ///   - nodeRuns: a node uses the data directory, so the port is taken by that node.
    package static func finding(setting: String, host: String, port: Int, state: PortState, nodeRuns: Bool) -> Finding {
        let place = "\(host.contains(":") ? "[\(host)]" : host):\(port)"
        switch state {
        case .free: return .good(setting, "\(place) is free")
        case .taken where nodeRuns: return .good(setting, "\(place) is in use, and a node runs on this data directory")
        case .taken:
            return .problem(
                setting, "\(place) is in use by another process",
                do: "ss -ltnp 'sport = :\(port)' shows the process; or choose another \(setting)")
        case .refused(let reason):
            return .problem(
                setting, "cannot listen on \(place): \(reason)",
                do: "set \(setting) to 1024 or higher, and host to a local address")
        }
    }
}
