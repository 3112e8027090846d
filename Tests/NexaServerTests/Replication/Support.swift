import Glibc
import NexaReplication
import NexaServer
import NexaTestKit
import NexaWire

extension ReplicationMessage {
    /// The message as a frame of the protocol.
    var frame: [UInt8] {
        let output = OutputBytes(capacity: 1024)
        writeFrame(into: output)
        return [UInt8](output.bytes)
    }
}

/// Makes a new node lead, although the other members of its cluster never start.
func foundCluster(on node: NexaNode) throws {
    let administrator = try RawClient(port: node.port)
    administrator.setTimeout(seconds: 30)
    _ = try administrator.call(.connect, ["purpose": "replication"])
    let response = try administrator.call(.promote, ["force": true])
    guard response.type == .success else { throw RawClientError("not promoted: \(response.value)") }
}

/// Waits until `condition` holds, at most thirty seconds.
func wait(_ what: String, _ condition: () -> Bool) throws {
    for _ in 0..<15_000 {
        if condition() { return }
        usleep(2_000)
    }
    throw RawClientError("no \(what) in time")
}
