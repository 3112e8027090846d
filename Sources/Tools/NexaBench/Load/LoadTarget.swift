import Glibc
import NexaBlockingClient
import NexaWire

/// The kind of server: how to open connections for `LoadLoop`, and how to write and check the records before a run.
package enum LoadTarget: Sendable {
    case nexa(ClientConnection.Options, NexaRequestOptions, isCompact: Bool)
    /// A write counts as answered only after `replicas` replicas have it.
    case redis(ClientConnection.Options, replicas: Int)

    /// Returns `count` connected, logged in and non-blocking descriptors, and the collection's handle, which is the same on all
    /// of them.
    func open(_ endpoint: Endpoint, count: Int, timeout: Duration) throws(ClientError) -> (descriptors: [Int32], handle: UInt64?)
    {
        var descriptors: [Int32] = []
        var handle: UInt64?
        for _ in 0..<count {
            switch self {
            case .redis(let options, _):
                descriptors.append(try options.connect(to: endpoint, timeout: timeout).releaseDescriptor())
            case .nexa(var options, let requests, let isCompact):
                if isCompact { options.features.append("compact") }
                let connection = try ClientConnection.open(endpoint, options)
                if isCompact {
                    let bound = try Self.bind(connection, requests)
                    guard handle == nil || handle == bound else {
                        throw .protocolViolation("BIND gave different handles on different connections")
                    }
                    handle = bound
                }
                descriptors.append(connection.releaseDescriptor())
            }
        }
        return (descriptors, handle)
    }

    /// Binds the collection on this connection and returns its handle.
    private static func bind(_ connection: ClientConnection, _ requests: NexaRequestOptions) throws(ClientError) -> UInt64 {
        let answer = try connection.request(
            .bind, ["database": .string(requests.database), "collection": .string(requests.collection)])
        let value = answer.payload["handle"] ?? answer.payload
        guard let handle = value.intValue, handle >= 0 else { throw .protocolViolation("BIND gave no handle") }
        return UInt64(handle)
    }
}
