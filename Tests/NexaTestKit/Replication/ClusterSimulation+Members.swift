// Changes of members in a simulated cluster: an operator repeatedly asks the leader to add or remove a member.

import NexaReplication

extension ClusterSimulation {
    /// The newest list of members on any disk.
    var present: ClusterConfiguration {
        machines.compactMap(\.disk.members).max { $0.stamp < $1.stamp } ?? configuration
    }

    /// Whether all voters have the newest list of members. During a change, or after an incomplete one, they would count
    /// different quorums.
    var hasAgreedMembers: Bool {
        machines.allSatisfy {
            $0.replica != nil || !present.isVoter($0.id) || ($0.disk.members ?? configuration).stamp == present.stamp
        }
    }

    func changeMembers() {
        guard !isHealed, majority == nil else { return }
        schedule.add(.changeMembers, at: now + 20_000 + UInt64(random.below(120_000)))
        let leaders = machines.indices.filter { machines[$0].role == .leader }
        guard let leader = leaders.randomElement(using: &random) else { return }
        let machine = machines[random.below(machines.count)]
        let isMember = machines[leader].core.configuration.member(machine.id) != nil
        // At least three voters have to remain.
        guard !isMember || machines[leader].core.configuration.voterCount > 3 else { return }
        note("the operator wants \(machine.name) \(isMember ? "out" : "in")")
        deliver(.changeMembers(MemberChange(isMember ? .remove : .add, name: machine.name, address: machine.address)), to: leader)
    }
}
