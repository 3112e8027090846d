/// The setting `replication-compression`: whether WAL batches are compressed for a follower.
package enum ReplicationCompression: String, Sendable {
    /// Only for remote followers. Over loopback, bandwidth is cheaper than compression.
    case auto
    case on, off

    /// `address` is the follower's IP address as the socket reports it, or nil if it is unknown.
    package func applies(to address: String?) -> Bool {
        switch self {
        case .on: true
        case .off: false
        case .auto: !(address.map { ServerConfiguration.isLoopback($0) || $0.hasPrefix("::ffff:127.") } ?? false)
        }
    }
}
