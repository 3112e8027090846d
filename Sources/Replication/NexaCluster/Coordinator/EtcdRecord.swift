// The leadership record in etcd. A write is a compare-and-swap on the key's revision; there is no
// lease and no keep-alive.

import NIOCore
import NexaReplication

package final class EtcdRecord: SharedRecord {
    private let client: EtcdClient
    private let key: String

    init(_ client: EtcdClient, name: String) { (self.client, key) = (client, "/nexadb/\(name)/leadership") }

    package func read(_ deliver: @escaping @Sendable (Result<SharedValue?, SharedRecordFailure>) -> Void) {
        client.perform(.read(key)).flatMapThrowing { try $0.value() }.deliver(deliver)
    }

    package func write(
        _ bytes: [UInt8], over version: UInt64, _ deliver: @escaping @Sendable (Result<Bool, SharedRecordFailure>) -> Void
    ) {
        client.perform(.write(bytes, to: key, over: version)).map(\.isWritten).deliver(deliver)
    }
}
