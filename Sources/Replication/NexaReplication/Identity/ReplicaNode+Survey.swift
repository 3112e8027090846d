// Detects a disk that was reverted in place, which leaves no trace in the directory. Only the nodes
// to which it made promises can tell. A leader remembers what each voter has acknowledged, and a
// follower what its leader had on disk. They report that in WELCOME and in vote responses, and a
// node that has less is suspended.
//
// A starting member therefore surveys the other voters, and takes no part in elections until all
// have responded or `preVoteTimeout` has passed.

import NexaSystem

/// The last vote response of each peer since this process started.
struct PeerSurvey: Sendable {
    struct Response: Sendable {
        let node: NodeID
        let votedEpoch: Epoch
        let isMember: Bool
        let receivedAt: Microseconds
    }

    /// A survey is a pre-vote request of this epoch. Responses echo it.
    static let epoch: Epoch = 0

    /// The end of the survey at start; nil when it is over.
    var deadline: Microseconds?
    /// Since when a provisional node lacks only the responses.
    var caughtUpAt: Microseconds?
    var retry = RetryTimer()
    private var responses: [Response] = []

    subscript(node: NodeID) -> Response? { responses.first { $0.node == node } }

    mutating func record(_ response: VoteResponse, at now: Microseconds) {
        responses.removeAll { $0.node == response.node }
        responses.append(
            Response(node: response.node, votedEpoch: response.votedEpoch, isMember: !response.isNewcomer, receivedAt: now))
    }
}

extension ReplicaNode {
    var otherVoters: [Member] { clusterMembers.filter { $0.isVoter && $0.id != setup.id } }
    var isSurveying: Bool { survey.deadline != nil }

    // MARK: - Asking

    mutating func beginSurvey(into effects: inout [NodeEffect]) {
        guard setup.incarnation != 0, vote.standing == .member, vote.epoch > PeerSurvey.epoch, configuration.isVoter(setup.id),
            setup.rules.contains(.surveysAtStart)
        else { return }
        survey.deadline = now + setup.options.preVoteTimeout
        stepSurvey(into: &effects)
    }

    mutating func stepSurvey(into effects: inout [NodeEffect]) {
        guard let deadline = survey.deadline else { return }
        let silent = otherVoters.filter { survey[$0.id] == nil }
        guard now < deadline, !silent.isEmpty else {
            survey.deadline = nil
            return
        }
        surveyPeers(silent, into: &effects)
    }

    mutating func surveyPeers(_ peers: [Member], into effects: inout [NodeEffect]) {
        guard survey.retry.fire(at: now, interval: setup.options.retryInterval) else { return }
        for peer in peers { probe(peer.id, epoch: PeerSurvey.epoch, into: &effects) }
    }

    /// Every vote response counts, whatever it responds to.
    mutating func recordInSurvey(_ response: VoteResponse, into effects: inout [NodeEffect]) {
        guard clusterMembers.contains(where: { $0.id == response.node }) else { return }
        survey.record(response, at: now)
        suspendIfBehind(response.observed, into: &effects)
        // The directory predates an upgrade that the peer has seen. Once this process streams, the
        // peer may have heard of that from it.
        if lackedOwner, response.knowsOwner, isSurveying, following.leaderStreamedAt == 0 { suspend(.reverted, into: &effects) }
        stepSurvey(into: &effects)
        if vote.standing.isProvisional { updateStanding(into: &effects) }
    }

    /// The pair (epoch of the vote, durable LSN) never falls below what a peer has observed: the log
    /// is truncated only after a vote in a later epoch.
    mutating func suspendIfBehind(_ observed: LogPosition?, into effects: inout [NodeEffect]) {
        guard let observed, LogPosition(epoch: vote.epoch, lsn: log.durable) < observed,
            setup.rules.contains(.suspendsReverted)
        else { return }
        suspend(.reverted, into: &effects)
    }

    // MARK: - Observing

    /// The epoch of a vote of `peer`, and an LSN that it had on disk in that epoch.
    func observedPosition(of peer: NodeID) -> LogPosition? {
        var positions = [observedPositions[peer]]
        if let heard = following.leaderPosition, heard.node == peer { positions.append(heard.position) }
        if case .leader(let leading) = state, let index = leading.commit.index(of: peer), leading.commit.voters[index].durable > 0
        {
            positions.append(LogPosition(epoch: leading.epoch, lsn: leading.commit.voters[index].durable))
        }
        return positions.compactMap { $0 }.max()
    }

    /// Keeps an observation beyond the state from which it stems.
    mutating func rememberPosition(of peer: NodeID) { observedPositions[peer] = observedPosition(of: peer) }

    /// Records that a voter no longer has do not count toward a commit.
    mutating func retractLostAcks(of hello: Hello) {
        rememberPosition(of: hello.node)
        withLeaderState { _, leading in
            guard let index = leading.commit.index(of: hello.node), index != leading.commit.own else { return }
            leading.commit.voters[index].durable = min(leading.commit.voters[index].durable, hello.durable)
        }
    }
}
