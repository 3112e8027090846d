// Admission control for accepted replication connections. Their number is limited, and part of the
// limit is reserved for members so that other clients cannot lock a member out. A connection is
// idle if it neither follows nor awaits a response. An idle connection is closed after a timeout,
// or evicted in favor of a new one.
//
// Pure; `ConnectionAcceptor` applies the decisions. If the node requires authentication, only users
// who may replicate get this far. Otherwise any client can claim to be a member, but it is evicted
// in the same way when idle.

import NexaReplication

package enum ConnectionAdmission {
    /// Includes followers, candidates, administrators and draining connections.
    package static let countMax = 256
    package static let nonMemberCountMax = 192
    /// Longer than a node needs to send its hello, or a tool between two requests.
    package static let idleTimeout: Microseconds = 15_000_000

    /// What the decision depends on for one connection.
    package struct Entry {
        package let session: SessionID
        /// Its CONNECT gave the name of a member.
        package let isMember: Bool
        /// It follows or awaits a response.
        package let isBusy: Bool
        /// When its last complete frame arrived, or else when it was accepted.
        package let lastFrameAt: Microseconds

        package init(session: SessionID, isMember: Bool, isBusy: Bool, lastFrameAt: Microseconds) {
            self.session = session
            self.isMember = isMember
            self.isBusy = isBusy
            self.lastFrameAt = lastFrameAt
        }
    }

    package enum Decision: Equatable {
        case admit
        /// Admit the new connection and close this one, which has been idle the longest.
        case replace(SessionID)
        case refuse
    }

    /// `draining` connections are closed but still sending. They count as non-members.
    /// `affordableCount` lowers `nonMemberCountMax` to what the limit on open files allows.
    package static func decide(isMember: Bool, among entries: [Entry], draining: Int, affordableCount: Int = .max) -> Decision {
        let nonMemberCountMax = min(nonMemberCountMax, affordableCount)
        let countMax = nonMemberCountMax + min(countMax - Self.nonMemberCountMax, 2 * nonMemberCountMax)
        let count = entries.count + draining
        let nonMemberCount = entries.count { !$0.isMember } + draining
        guard count >= countMax || !isMember && nonMemberCount >= nonMemberCountMax else { return .admit }
        // An evicted connection counts until it has drained, so only one is evicted at a time.
        guard count <= countMax, isMember || nonMemberCount <= nonMemberCountMax else { return .refuse }
        let idle = entries.filter { !$0.isBusy && (isMember || !$0.isMember) }
        let longest = idle.min { ($0.isMember ? 1 : 0, $0.lastFrameAt) < ($1.isMember ? 1 : 0, $1.lastFrameAt) }
        return longest.map { .replace($0.session) } ?? .refuse
    }

    /// Returns the connections that have been idle for longer than `idleTimeout`.
    package static func timedOut(_ entries: [Entry], now: Microseconds) -> [SessionID] {
        entries.filter { !$0.isBusy && now - min(now, $0.lastFrameAt) > idleTimeout }.map(\.session)
    }
}
