// Simulates machines that pause (because of a debugger, the writeback of a full disk or an overloaded hypervisor) and clocks
// that jump forward. Events for a paused machine wait and are delivered in order when it continues.

import NexaReplication

extension ClusterSimulation {
    func slowDown() {
        guard !isHealed, majority == nil else { return }
        schedule.add(.slowDown, at: now + UInt64(random.below(400_000)))
        let index = random.below(machines.count)
        if random.chance(0.3) {
            machines[index].clockOffset += UInt64(random.below(random.chance(0.2) ? 5_000_000 : 100_000))
            machines[index].disturbedUntil = max(machines[index].disturbedUntil, now)
            note("the clock of \(machines[index].name) jumps")
        } else {
            // An earlier pause is never shortened: waiting events would then be delivered after newer ones.
            let end = now + UInt64(random.below(random.chance(0.2) ? 900_000 : 60_000))
            machines[index].standsStillUntil = max(machines[index].standsStillUntil, end)
            machines[index].disturbedUntil = machines[index].standsStillUntil
            note("\(machines[index].name) stands still")
        }
    }

    /// The machine that handles this event; nil for events of the environment, such as faults, clients and restarts.
    func machine(of what: SimulatedHappening) -> Int? {
        switch what {
        case .tick(let index, _), .event(let index, _, _), .work(let index, _, _), .scrub(let index): index
        case .corrupt, .ail, .mistake: nil
        case .datagram(_, let index, _): index
        case .connect(_, _, _, let target): target
        case .frame(let number, let toServer, _), .hangUp(let number, let toServer):
            toServer ? connections[number].server : connections[number].client
        case .write(let admitted, _): admitted.node
        case .client, .trouble, .operate, .disaster, .coordinate, .coordinatorTrouble, .changeMembers, .slowDown, .restart,
            .restartApart:
            nil
        }
    }
}
