import NexaBlockingClient
import NexaWire

/// Reclaims and drops the channels of an import while no sender runs.
final class ChannelKeeper {
    private let plan: ImportPlan
    private let topology: Topology
    private let exchange: ImportExchange
    /// Why channels that are no longer needed could not be dropped.
    private(set) var dropFailure: ClientError?

    init(_ plan: ImportPlan, _ topology: Topology, _ exchange: ImportExchange) {
        self.plan = plan
        self.topology = topology
        self.exchange = exchange
    }

    /// Opens the channels of earlier runs, which fences their requests, and learns what they have committed.
    func reclaim(of earlier: ImportState, into state: inout ImportState, at leader: Endpoint) throws(TransferError) {
        let connection = LeaderConnection(topology, leader: leader, limit: .seconds(plan.retrySeconds))
        let lanes: [Lane] = earlier.channels.lanes
        for lane in lanes {
            let writer = BlockingChannelWriter(connection, name: lane.channelName(of: state.id), target: plan.writeFields)
            try client { () throws(ClientError) in try writer.open() }
            state.channels[lane] = writer.offset ?? 0
            exchange.note(offset: writer.offset ?? 0, of: lane)
        }
        if !plan.forcesResume, lanes.contains(where: { state.channels[$0] ?? 0 < earlier.channels[$0] ?? 0 }) {
            drop(lanes.filter { state.channels[$0] == 0 }, of: state.id, in: plan)
            throw plan.notResumable(
                "the collection lacks batches of the earlier run: it wrote to another node or cluster, they were rolled back, "
                    + "or its channels were dropped")
        }
        // A valid record that a channel has passed would be counted as written.
        if earlier.mayAcceptMore(with: state.settings),
            lanes.contains(where: { state.channels[$0] ?? 0 > earlier.position.record })
        {
            throw .unusable(
                "\(plan.statePath ?? ""): the earlier run was cut off, so it can be resumed only with its own options")
        }
    }

    /// The outcome of the import does not depend on this, since the node bounds the channels that remain.
    func drop(_ lanes: [Lane], of id: ImportID, in plan: ImportPlan, after failure: TransferError? = nil) {
        if case .client(let error)? = failure, FailureClass(error) != .permanent { return }
        let connection = LeaderConnection(topology, limit: .seconds(plan.retrySeconds))
        do throws(ClientError) {
            for lane in lanes {
                try BlockingChannelWriter(connection, name: lane.channelName(of: id), target: plan.writeFields).drop()
            }
        } catch {
            dropFailure = error
        }
    }
}
