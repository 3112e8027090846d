/// Runs the requests of each transaction in order without blocking the connection: while one is
/// offloaded, the later ones of its transaction queue behind it. A stream stops doing so with its
/// first chunk, because it has its snapshot by then.

import NIOCore
import NexaCommands
import NexaSystem
import NexaTransactions

extension ConnectionHandler {
    /// The order of the request that is being offloaded.
    func order(holdsConnection: Bool, isParsed: Bool) -> TaskOrder {
        var order = TaskOrder(holdsConnection: holdsConnection)
        guard let table = session.transactions else { return order }
        if isParsed {
            order.transactionNumber = loop.executor.transactionNumber
        } else if !table.isEmpty {
            order.mayBeInTransaction = true
            order.holdsConnection = true
        }
        return order
    }

    /// Called when a task is added or ends, or becomes a stream.
    func noteOffloaded(_ task: PoolTask) {
        guard task.order.transactionNumber != nil else { return }
        session.transactions?.setOffloaded(tasks.compactMap { $0.isStream ? nil : $0.order.transactionNumber })
    }

    // MARK: Claims

    /// Queues a parked BEGIN for its claim. At `deadline` it begins without one.
    func awaitClaim(_ request: Claims.Request, for task: PoolTask, until deadline: UInt64) {
        // Only a BEGIN too large for the event loop to parse has no number here.
        guard let number = task.order.transactionNumber else { return unpark(task) }
        claimDeadlines[number] = deadline
        machine.waitingTransactionCount = claimDeadlines.count
        let (home, claims): (TaskHome, Claims) = (TaskHome(handler: self, loop: loop), loop.node.transactions.claims)
        claims.wait(request, on: home.eventLoop) { [weak task] in
            home.eventLoop.execute { [task] in
                guard let task, task.state == .parked, home.handler.value.awaitsClaim(task) else {
                    return claims.release(request.owner)
                }
                home.handler.value.unpark(task)
            }
        }
    }

    /// Whether the BEGIN of the task's transaction is queued for a claim.
    func awaitsClaim(_ task: PoolTask) -> Bool { task.order.transactionNumber.flatMap { claimDeadlines[$0] } != nil }

    func endClaimWait(_ task: PoolTask) {
        if let number = task.order.transactionNumber { claimDeadlines[number] = nil }
        machine.waitingTransactionCount = claimDeadlines.count
    }

    /// A BEGIN that fails after its wait passes its turn on at once.
    func releaseUnusedClaim(of task: PoolTask) {
        guard let owner = task.wait.claimOwner, task.order.transactionNumber.flatMap({ session.transactions?[$0] })?.id != owner
        else {
            return
        }
        loop.node.transactions.claims.release(owner)
    }

    func expireClaimWaits() {
        guard !claimDeadlines.isEmpty else { return }
        let now: UInt64 = MonotonicClock.nanoseconds()
        for task in tasks where task.order.transactionNumber.flatMap({ claimDeadlines[$0] }) ?? .max <= now { unpark(task) }
    }

    // MARK: Order

    /// Lets the response at `start`, which has a request id and is not held, overtake held ones if
    /// it belongs to a transaction that may write. Those read undurable writes anyway, and
    /// transactions that share a connection would otherwise wait for each other's syncs.
    func passHeld(from start: Int, in number: UInt64) {
        if session.transactions?[number]?.isReadOnly == false { machine.responses.passHeld(from: start) }
    }

    func waitsForItsTransaction(_ task: PoolTask) -> Bool {
        guard task.order.transactionNumber != nil || task.order.mayBeInTransaction else { return false }
        return tasks.prefix { $0 !== task }.contains { earlier in
            !earlier.isStream && earlier.order.transactionNumber != nil
                && (task.order.mayBeInTransaction || earlier.order.transactionNumber == task.order.transactionNumber)
        }
    }
}
