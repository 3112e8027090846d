// The passage of time: the tick of each role, and when the next one is due.

extension ReplicaNode {
    mutating func tick(into effects: inout [NodeEffect]) {
        tickedAt = now
        stepSurvey(into: &effects)
        updateStanding(into: &effects)
        switch state {
        case .follower:
            if following.resumeIfDue(at: now) { return becomePreCandidate(into: &effects) }
            if !stepFollowerPreVote(into: &effects) { tickFollower(into: &effects) }
        case .preCandidate(let preVote): stepPreCandidate(preVote, into: &effects)
        case .candidate(let campaign): stepCandidate(campaign, into: &effects)
        case .leader: tickLeader(into: &effects)
        case .modifyingLeader, .fenced, .failed: break
        }
        tickServing(into: &effects)
        tickGossip(into: &effects)
    }

    /// When the next `tick` is due at the latest. It counts from the last tick, not from the last
    /// event: under load events never stop, and timeouts still have to be checked.
    package var nextDeadline: Microseconds {
        var due = tickedAt + setup.options.heartbeatInterval
        if let deadline = survey.deadline { due = min(due, deadline, survey.retry.dueAt) }
        switch state {
        case .follower:
            if following.phase == .idle && following.address != nil { due = min(due, following.retryAt) }
            due = min(due, following.resumeAt ?? due, following.reads.earliestDeadline ?? due)
            if let preVote = election.preVote {
                due = min(due, preVote.retry.dueAt, preVote.deadline, preVote.graceEnd)
            } else if mayCampaign {
                due = min(due, electionDeadline)
            }
        case .preCandidate(let preVote): due = min(due, preVote.retry.dueAt, preVote.deadline)
        case .candidate(let campaign): due = min(due, campaign.retry.dueAt, campaign.deadline)
        case .leader(let leading):
            due = min(due, leading.reads.earliestDeadline ?? due)
            if let transfer = leading.transfer { due = min(due, transfer.deadline, transfer.retry.dueAt) }
        case .modifyingLeader, .fenced, .failed: break
        }
        for downstream in downstreams where downstream.phase == .streaming {
            due = min(due, downstream.lastSent + setup.options.heartbeatInterval)
        }
        return max(due, now + 1)
    }
}
