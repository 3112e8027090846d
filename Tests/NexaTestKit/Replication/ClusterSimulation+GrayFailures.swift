// Gray failures, and the check of liveness. Some runs with elections have read replicas, mix gray
// failures into the other faults, and end with one more phase:
//
//     converged ---> calm ---> one or two faults that leave a healthy majority
//
// Throughout that phase writes have to commit, and healthy nodes to catch up, within a bound. A leader
// that is healthy has to stay, and no wrong clock may become the time by which data expires. The
// timeouts of the simulation are a tenth of the defaults, and the bounds about that.

import NexaReplication
import NexaSystem

/// The gray failures of one machine.
struct SimulatedAilments: Sendable {
    /// No work of the disk completes before this.
    var stalledUntil: Microseconds = 0
    /// Added to each sync.
    var syncDelay: Microseconds = 0
    /// It refuses writes, and drops the batches of its upstream.
    var isFull = false
    /// The links into the machine have `ClusterSimulation.byteTime`.
    var hasSlowLink = false
    var wallClockSkew: Int64 = 0
}

struct SimulatedGrayPhase: Sendable {
    enum Fault: CaseIterable, Sendable {
        case leaderStalls, leaderIsSlow, leaderIsFull, leaderCrashes, leaderIsCutOff
        case followerStalls, followerIsFull, allDisksAreSlow, slowLinks, clockJumps
    }

    let since: Microseconds
    let leader: Int
    let epoch: Epoch
    /// This record takes `ClusterSimulation.largeRecordTime` on a slow link.
    let largeLSN: LSN
    /// The read replicas that followed the leader directly, and that the members can reach.
    let promptReplicas: [Int]
    /// The members that were cut off from the leader until now, and so follow through another.
    let detouring: [NodeID]
    var faults: [Fault] = []
    var unhealthy: [Int] = []
    /// What the faults add to the bounds.
    var allowance: Microseconds = 0
    /// When the commit point advanced, and to where.
    var commits: [(at: Microseconds, lsn: LSN)]
}

extension ClusterSimulation {
    static let byteTime: Microseconds = 30
    /// Longer than every timeout.
    static let largeRecordTime: Microseconds = 900_000
    private static let grayPhaseTime: Microseconds = 2_600_000
    private static let commitGapMax: Microseconds = 1_000_000
    private static let promptReplicaLagMax: Microseconds = 130_000
    /// A node that has to search may wait for a dead upstream and then for a dead member.
    private static let lagMax: Microseconds = 1_500_000
    private static let clockErrorMax: Int64 = 5_000_000

    /// What the shell of a machine would observe.
    func hostState(of index: Int) -> HostState {
        let machine = machines[index]
        var host = HostState()
        host.wallClockOffset = trueTime + machine.ailments.wallClockSkew - Int64(clock(index))
        host.isLowOnSpace = machine.ailments.isFull
        host.isPaused = machine.ailments.isFull
        host.diskBusySince = machine.syncing.map { $0.since + machine.clockOffset }
        return host
    }

    private var trueTime: Int64 { 1_800_000_000_000_000 + Int64(now) }

    /// The time that a frame takes on the link into `index`.
    func transmissionTime(of frame: SimulatedFrame, to index: Int) -> Microseconds {
        guard machines[index].ailments.hasSlowLink, case .batch(let header, let records) = frame else { return 0 }
        let isLarge = gray.map { (header.first...header.last).contains($0.largeLSN) } ?? false
        return UInt64(records.count) * SimulatedDisk.recordByteCount * Self.byteTime + (isLarge ? Self.largeRecordTime : 0)
    }

    /// Among the other faults, where only safety is checked.
    func ail() {
        guard !isHealed, majority == nil else { return }
        schedule.add(.ail, at: now + UInt64(random.below(500_000)))
        let index = random.chance(0.5) ? believedLeader : random.below(machines.count)
        let machine = machines[index]
        switch random.below(5) {
        case 0: machine.ailments.stalledUntil = max(machine.ailments.stalledUntil, min(now + 700_000, Self.healAt))
        case 1: machine.ailments.syncDelay = UInt64(random.below(150_000))
        case 2: fill(index)
        case 3: machine.ailments.hasSlowLink = true
        default: machine.ailments = SimulatedAilments(stalledUntil: machine.ailments.stalledUntil)
        }
        note("\(machine.name) has \(machine.ailments)")
    }

    /// As under the disk budget, the slots yield before writes are refused.
    private func fill(_ index: Int) {
        machines[index].ailments.isFull = true
        deliver(.logReleased(below: machines[index].disk.synced + 1), to: index)
    }

    // MARK: - The phase

    func beginGrayPhase() {
        let leader = machines.firstIndex { $0.role == .leader }!
        let detouring = machines.indices.filter { cut[leader][$0] || cut[$0][leader] }.map { machines[$0].id }
        for a in cut.indices { for b in cut.indices { cut[a][b] = false } }
        let direct = machines[leader].core.status().peers.map(\.node)
        var phase = SimulatedGrayPhase(
            since: now, leader: leader, epoch: machines[leader].core.vote.epoch, largeLSN: machines[leader].disk.end + 10,
            promptReplicas: machines.indices.filter { machines[$0].replica == .reachable && direct.contains(machines[$0].id) },
            detouring: detouring, commits: [(now, judge.committedLSN)])
        for _ in 0...random.below(2) { inject(SimulatedGrayPhase.Fault.allCases.randomElement(using: &random)!, into: &phase) }
        note("gray phase: \(phase.faults), unhealthy \(phase.unhealthy)")
        report.grayFaultCount += phase.faults.count
        gray = phase
        hasTightBounds = true
    }

    /// Does nothing if the fault would leave no healthy majority.
    private func inject(_ fault: SimulatedGrayPhase.Fault, into phase: inout SimulatedGrayPhase) {
        let (leader, end) = (phase.leader, now + 2 * Self.grayPhaseTime)
        let other = (leader + 1 + random.below(machines.count - 1)) % machines.count
        let victim: Int? =
            switch fault {
            case .leaderStalls, .leaderIsSlow, .leaderIsFull, .leaderCrashes, .leaderIsCutOff: leader
            case .followerStalls, .followerIsFull: other
            case .allDisksAreSlow, .slowLinks, .clockJumps: nil
            }
        guard !phase.faults.contains(fault), victim.map({ leavesMajority(phase.unhealthy + [$0]) }) ?? true,
            victim.map(phase.unhealthy.contains) != true, isCombinable(fault, with: phase)
        else { return }
        switch fault {
        case .leaderStalls, .followerStalls: machines[victim!].ailments.stalledUntil = end
        case .leaderIsSlow: machines[leader].ailments.syncDelay = 80_000 + UInt64(random.below(200_000))
        case .leaderIsFull, .followerIsFull: fill(victim!)
        case .leaderCrashes: crash(leader)
        case .leaderIsCutOff: unreachable = leader
        case .allDisksAreSlow:
            let delay = 80_000 + UInt64(random.below(350_000))
            for machine in machines { machine.ailments.syncDelay = delay }
            phase.allowance += 8 * delay
        case .slowLinks:
            for index in random.chance(0.5) ? [other] : Array(machines.indices) { machines[index].ailments.hasSlowLink = true }
            phase.allowance += Self.largeRecordTime
        case .clockJumps:
            machines[random.chance(0.6) ? leader : other].ailments.wallClockSkew = (random.chance(0.7) ? 3 : -3) * 86_400_000_000
        }
        phase.faults.append(fault)
        phase.unhealthy += victim.map { [$0] } ?? []
    }

    private func leavesMajority(_ unhealthy: [Int]) -> Bool {
        machines.indices.count { !unhealthy.contains($0) && present.isVoter(machines[$0].id) } >= present.electionQuorum
    }

    /// A slow leader is one that its followers outrun, and a transfer needs a direct follower.
    private func isCombinable(_ fault: SimulatedGrayPhase.Fault, with phase: SimulatedGrayPhase) -> Bool {
        let all = phase.faults + [fault]
        if all.contains(.allDisksAreSlow) { return all.allSatisfy { $0 == .allDisksAreSlow || $0 == .clockJumps } }
        if all.contains(.leaderIsSlow), all.contains(.slowLinks) { return false }
        guard fault == .leaderIsSlow || fault == .leaderIsFull else { return true }
        return machines[phase.leader].core.status().unconnectedPeers.allSatisfy {
            !$0.isVoter || $0.state != "relayed" || phase.detouring.contains($0.node)
        }
    }

    // MARK: - Checks

    /// After each step of the clients.
    func checkLiveness() {
        guard let phase = gray else { return }
        if judge.committedLSN > phase.commits.last!.lsn {
            // An ACK that was in transit commits records that an isolated leader cannot ship.
            if unreachable == phase.leader, judge.committed.last!.by == phase.epoch {
                gray!.commits[0].lsn = judge.committedLSN
            } else {
                gray!.commits.append((now, judge.committedLSN))
            }
        } else if now > phase.commits.last!.at + Self.commitGapMax + phase.allowance {
            violateLiveness("no write has committed for too long")
        }
        for index in machines.indices where machines[index].isRunning {
            checkClock(of: index)
            let unsynced = (machines[index].disk.end - machines[index].disk.synced) * SimulatedDisk.recordByteCount
            if index != phase.leader, unsynced > (options.backlogWindowCountMax + 3) * options.windowByteCount {
                violateLiveness("n\(index) holds \(unsynced) bytes in memory")
            }
            guard !phase.unhealthy.contains(index) else { continue }
            // A slow link may lie on each hop of a cascade.
            let lagMax = phase.promptReplicas.contains(index) ? Self.promptReplicaLagMax : Self.lagMax + phase.allowance
            let due = phase.commits.dropFirst().last { $0.at + lagMax + phase.allowance < now }
            if let due, machines[index].visible < due.lsn { violateLiveness("n\(index) does not show LSN \(due.lsn) in time") }
        }
    }

    private func checkClock(of index: Int) {
        guard present.isVoter(machines[index].id) else { return }
        let (bounds, own) = (machines[index].core.clockBounds, hostState(of: index).wallClockOffset!)
        let correct = trueTime - Int64(clock(index))
        if bounds.expiryOffset(own: own) > correct + Self.clockErrorMax {
            violateLiveness("n\(index) expires data by a time that the majority contradicts")
        }
        if abs(bounds.offset(own: own) - correct) > Self.clockErrorMax {
            violateLiveness("n\(index) stamps data with a time that the majority contradicts")
        }
    }

    var isGrayPhaseOver: Bool {
        guard let phase = gray, now >= phase.since + Self.grayPhaseTime + phase.allowance else { return false }
        let stillLeads = machines[phase.leader].role == .leader && machines[phase.leader].core.vote.epoch == phase.epoch
        if !phase.unhealthy.contains(phase.leader), !stillLeads { violateLiveness("a healthy leader was replaced") }
        if phase.unhealthy.contains(phase.leader), stillLeads { violateLiveness("an unhealthy node still leads") }
        return true
    }

    private func violateLiveness(_ what: String) {
        judge.violate("\(what), with \(gray!.faults): \(machines.map(describe).joined(separator: "; "))")
    }
}
