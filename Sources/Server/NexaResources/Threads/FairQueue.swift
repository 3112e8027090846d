/// Jobs in `FairOrder`. That is a type of its own because generic code is not specialized across
/// modules, and would look up metadata for each step of its heaps.
package struct FairQueue<Job> {
    /// `@unchecked Sendable`: guarded like the queue.
    package final class Ticket: FairTicket, @unchecked Sendable {
        fileprivate var job: Job?
    }

    private var order = FairOrder()

    package init() {}

    package var count: Int { order.count }

    package mutating func add(_ job: Job, of database: String = "", for share: ClientShare?, deadline: UInt64 = .max) -> Ticket {
        let ticket = Ticket()
        ticket.job = job
        order.add(ticket, of: database, for: share, deadline: deadline)
        return ticket
    }

    /// The job must be followed by `finish`.
    package mutating func take(now: @autoclosure () -> UInt64) -> (job: Job, ticket: Ticket)? {
        guard let taken: FairTicket = order.take(now: now()) else { return nil }
        let ticket: Ticket = unsafeDowncast(taken, to: Ticket.self)
        return (ticket.job.take()!, ticket)
    }

    package mutating func expedite(_ ticket: Ticket) { order.expedite(ticket) }
    package mutating func isNextShutOut() -> Bool { order.isNextShutOut() }
    package mutating func finish(_ ticket: Ticket, nanoseconds: UInt64) { order.finish(ticket, nanoseconds: nanoseconds) }
}
