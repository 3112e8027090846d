import NexaCluster
import NexaReplication
import NexaSettings
import NexaStorage

/// The defaults and bounds that apply to every request. They are copied from the configuration,
/// whose getters may copy all of it.
package final class RequestPolicy: Sendable {
    package let durability: Durability
    package let requestLimit: TimeLimit
    let frameByteCountMax: Int
    let workerCount: Int
    /// How long an `op_id` is remembered.
    let operationWindowMilliseconds: Int
    let isClustered: Bool
    /// On a standalone node all read concerns are the same.
    let defaultReadConcern: DefaultReadConcern
    private let writeConcern: DefaultWriteConcern
    /// Decides the default write concern, and under which leadership a write waits for it.
    let replicationState: ReplicationState

    init(_ configuration: ServerConfiguration, _ membership: Membership) {
        durability = configuration.durability
        requestLimit = configuration.requestLimit
        frameByteCountMax = configuration.frameByteCountMax.value
        workerCount = configuration.workerCount
        operationWindowMilliseconds = configuration.operationWindow.milliseconds
        isClustered = membership.replication != nil
        defaultReadConcern = membership.replication == nil ? .local : configuration.defaultReadConcern
        writeConcern = configuration.defaultWriteConcern
        replicationState = membership.replicationState
    }

    /// The write concern of a request that names no `w`.
    @inline(__always)
    var defaultWriteConcern: WriteConcern {
        writeConcern.resolved(hasAutomaticFailover: replicationState.hasAutomaticFailover)
    }
}
