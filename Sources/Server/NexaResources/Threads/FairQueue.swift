import HeapModule

/// One client's share of a pool's threads.
///
/// `@unchecked Sendable`: guarded by the lock of the one pool with which it is used.
package final class ClientShare: @unchecked Sendable {
    /// The virtual time, in nanoseconds, up to which the client has been served.
    fileprivate var servedUntil: UInt64 = 0
    /// Its thread time is divided by this.
    package var weight: UInt64 = 1

    package init() {}
}

/// Start-time fair queueing (Goyal, Vin and Cheng, 1996): the client with the least thread time
/// goes first, and an idle client restarts level with the others. The jobs of one client, and jobs
/// without a client, stay in FIFO order. An expired or expedited job goes before all others,
/// because it only has to end.
package struct FairQueue<Job> {
    /// A job's place in the queue. `@unchecked Sendable`: guarded like the queue.
    package final class Ticket: @unchecked Sendable {
        fileprivate var job: Job?
        fileprivate let share: ClientShare?

        fileprivate init(_ job: Job, _ share: ClientShare?) {
            self.job = job
            self.share = share
        }
    }

    private struct Entry: Comparable {
        let time: UInt64
        let sequence: UInt64
        let ticket: Ticket

        static func < (left: Entry, right: Entry) -> Bool { (left.time, left.sequence) < (right.time, right.sequence) }
        static func == (left: Entry, right: Entry) -> Bool { left.sequence == right.sequence }
    }

    /// Charged when a job is queued, so that many jobs of one client cannot all start before the
    /// first has been measured.
    private static var depositNanoseconds: UInt64 { 1_000_000 }

    // A ticket is in both heaps. Its other entry is dropped when that reaches the top.
    private var byStart = Heap<Entry>()
    private var byDeadline = Heap<Entry>()
    private var virtualTime: UInt64 = 0
    private var sequence: UInt64 = 0
    package private(set) var count: Int = 0

    package init() {}

    package mutating func add(_ job: Job, for share: ClientShare?, deadline: UInt64 = .max) -> Ticket {
        let (ticket, start) = (Ticket(job, share), max(virtualTime, share?.servedUntil ?? 0))
        if let share { share.servedUntil = start + Self.depositNanoseconds / share.weight }
        sequence += 1
        count += 1
        byStart.insert(Entry(time: start, sequence: sequence, ticket: ticket))
        if deadline != .max { byDeadline.insert(Entry(time: deadline, sequence: sequence, ticket: ticket)) }
        return ticket
    }

    package mutating func expedite(_ ticket: Ticket) {
        guard ticket.job != nil else { return }
        sequence += 1
        byDeadline.insert(Entry(time: 0, sequence: sequence, ticket: ticket))
    }

    /// Removes the next job. `now` is on the clock of the deadlines.
    package mutating func take(now: @autoclosure () -> UInt64) -> (job: Job, share: ClientShare?)? {
        while let first = byDeadline.min, first.ticket.job == nil || first.time <= now() {
            byDeadline.removeMin()
            if let job = first.ticket.job.take() { return taken(job, first.ticket) }
        }
        while let first = byStart.popMin() {
            guard let job = first.ticket.job.take() else { continue }
            virtualTime = first.time
            return taken(job, first.ticket)
        }
        return nil
    }

    private mutating func taken(_ job: Job, _ ticket: Ticket) -> (job: Job, share: ClientShare?) {
        count -= 1
        return (job, ticket.share)
    }

    /// Charges a job's run time to `share`.
    package mutating func charge(_ share: ClientShare, nanoseconds: UInt64) {
        share.servedUntil += (nanoseconds - min(nanoseconds, Self.depositNanoseconds)) / share.weight
    }
}
