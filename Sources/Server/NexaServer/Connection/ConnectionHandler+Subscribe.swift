/// A SUBSCRIBE_CHANGES that waits for the directory. The work pool, where other requests wait, cannot
/// begin a subscription. Later requests are held, so that none overtakes it to end it.

import NIOCore
import NexaCommands
import NexaSystem
import NexaWire

extension ConnectionHandler {
    func subscribe(after wait: RequestWait, _ payload: [UInt8], requestID: UInt32?, wantsToken: Bool) {
        var state = WaitState()
        state.since = MonotonicClock.nanoseconds()
        isSubscribing = true
        machine.offload(holds: true)
        subscribe(at: wait.deadline, state, payload, requestID: requestID, wantsToken: wantsToken)
    }

    private func subscribe(at time: UInt64, _ state: WaitState, _ payload: [UInt8], requestID: UInt32?, wantsToken: Bool) {
        let bound = NIOLoopBound(self, eventLoop: loop.eventLoop)
        loop.eventLoop.scheduleTask(in: .nanoseconds(Int64(time - min(time, MonotonicClock.nanoseconds())))) {
            guard bound.value.machine.phase != .closed else { return }
            bound.value.subscribeAgain(state, payload, requestID: requestID, wantsToken: wantsToken)
        }
    }

    private func subscribeAgain(_ state: WaitState, _ payload: [UInt8], requestID: UInt32?, wantsToken: Bool) {
        payload.withUnsafeBytes { bytes in
            var concern: PendingConcern?
            let outcome: Outcome = loop.executor.execute(
                type: .subscribeChanges, requestID: requestID, wantsToken: wantsToken, payload: bytes, session: &session,
                floor: floor, wait: state, into: machine.responses.bytes, concern: &concern)
            if case .wait(let wait) = outcome {
                return subscribe(at: wait.deadline, state, payload, requestID: requestID, wantsToken: wantsToken)
            }
            isSubscribing = false
            machine.complete(holds: true)
            if case .subscribe(let request) = outcome, machine.phase == .open {
                makeChangePump().subscribe(request, requestID: requestID)
            }
            if loop.executor.audits { audit(.subscribeChanges, bytes, loop.executor) }
            recordLatency(since: state.since)
        }
        if !isSubscribing { resume() }
    }
}
