import HeapModule

/// One connection's share of its database's time in a pool.
///
/// `@unchecked Sendable`: guarded by the lock of the one pool with which it is used.
package final class ClientShare: @unchecked Sendable {
    /// The virtual time, in nanoseconds, up to which the client has been served.
    fileprivate var servedUntil: UInt64 = 0
    /// The `Tenant.id` whose virtual time that is.
    fileprivate var tenantID: UInt64 = 0
    /// Its thread time is divided by this.
    package var weight: UInt64 = 1

    package init() {}
}

/// A job's place in a `FairOrder`. `@unchecked Sendable`: guarded like that.
package class FairTicket: @unchecked Sendable {
    fileprivate var isQueued = true
    fileprivate var share: ClientShare?
    /// Nil once the job has finished.
    fileprivate var tenant: FairOrder.Tenant?
    /// It is the first job of its client, or of its database.
    fileprivate var isFirst: (ofClient: Bool, ofTenant: Bool) = (false, false)
}

/// The virtual time of one level of a `FairOrder`.
///
/// Newcomers have used no time. If each started at `now`, a steady supply of them would hold the clock
/// still, and nobody else would ever be served. So they start on a clock of their own, which their
/// first jobs advance as in generalized processor sharing.
struct VirtualClock {
    /// The start of the job that was taken last.
    var now: UInt64 = 0
    private var newcomersServedUntil: UInt64 = 0

    var startOfNewcomer: UInt64 { max(now, newcomersServedUntil) }

    mutating func chargeNewcomer(_ nanoseconds: UInt64, waitingCount: Int) {
        if waitingCount > 0 { newcomersServedUntil = startOfNewcomer + nanoseconds / UInt64(waitingCount + 1) }
    }
}

/// Hierarchical start-time fair queueing (Goyal, Vin and Cheng, 1996): the database with the least
/// thread time goes first, and within it the client with the least. One that was idle restarts level
/// with the others. The jobs of one client, and jobs without a client, stay in FIFO order. An
/// expired or expedited job goes before all others, because it only has to end.
struct FairOrder {
    typealias Ticket = FairTicket

    /// A database.
    final class Tenant {
        let id: UInt64
        /// In the queue's virtual time.
        var servedUntil: UInt64 = 0
        /// The virtual time of its clients.
        var clock = VirtualClock()
        var byStart = Heap<Entry<Ticket>>()
        var queuedCount: Int = 0
        var runningCount: Int = 0
        var isListed = false
        var isNew: Bool = true

        init(id: UInt64) { self.id = id }
    }

    struct Entry<Subject>: Comparable {
        let time: UInt64
        let sequence: UInt64
        let subject: Subject

        static func < (left: Entry, right: Entry) -> Bool { (left.time, left.sequence) < (right.time, right.sequence) }
        static func == (left: Entry, right: Entry) -> Bool { left.sequence == right.sequence }
    }

    /// Charged in advance, so that many jobs of one client or database cannot all start before the
    /// first has been measured.
    private static var depositNanoseconds: UInt64 { 1_000_000 }

    private var tenants: [String: Tenant] = [:]
    /// Of the jobs without a database, which so need no lookup.
    private let common = Tenant(id: 1)
    /// With this many tenants, the idle ones are removed.
    private var tenantCountMax: Int = 64
    /// The tenants that are listed. An entry that a charge has outdated is corrected at the top.
    private var byStart = Heap<Entry<Tenant>>()
    /// A ticket is also in its tenant's heap. Its other entry is dropped when that reaches the top.
    private var byDeadline = Heap<Entry<Ticket>>()
    private var clock = VirtualClock()
    private var sequence: UInt64 = 1
    private var runningCount: Int = 0
    private(set) var count: Int = 0

    mutating func add(_ ticket: Ticket, of database: String, for share: ClientShare?, deadline: UInt64) {
        let tenant: Tenant = database.isEmpty ? common : tenants[database] ?? addTenant(database)
        if let share, share.tenantID != tenant.id {
            (share.tenantID, share.servedUntil) = (tenant.id, tenant.clock.startOfNewcomer)
            ticket.isFirst.ofClient = true
        }
        (ticket.share, ticket.tenant) = (share, tenant)
        let start: UInt64 = max(tenant.clock.now, share?.servedUntil ?? 0)
        if let share { share.servedUntil = start + Self.depositNanoseconds / share.weight }
        sequence += 1
        count += 1
        tenant.queuedCount += 1
        tenant.byStart.insert(Entry(time: start, sequence: sequence, subject: ticket))
        if deadline != .max { byDeadline.insert(Entry(time: deadline, sequence: sequence, subject: ticket)) }
        if !tenant.isListed {
            (tenant.isListed, tenant.servedUntil) = (true, max(clock.now, tenant.servedUntil))
            byStart.insert(Entry(time: tenant.servedUntil, sequence: sequence, subject: tenant))
        }
    }

    private mutating func addTenant(_ database: String) -> Tenant {
        if tenants.count >= tenantCountMax {
            tenants = tenants.filter { $0.value.queuedCount + $0.value.runningCount > 0 }
            tenantCountMax = 2 * tenants.count + 64
        }
        sequence += 1
        let tenant = Tenant(id: sequence)
        tenant.servedUntil = clock.startOfNewcomer
        tenants[database] = tenant
        return tenant
    }

    mutating func expedite(_ ticket: Ticket) {
        guard ticket.isQueued else { return }
        sequence += 1
        byDeadline.insert(Entry(time: 0, sequence: sequence, subject: ticket))
    }

    /// Whether it is the turn of a database that has no running job, while another has one.
    mutating func isNextShutOut() -> Bool { runningCount > 0 && nextTenant()?.runningCount == 0 }

    /// Removes the next job, which must be followed by `finish`. `now` is on the clock of the deadlines.
    mutating func take(now: @autoclosure () -> UInt64) -> Ticket? {
        while let first = byDeadline.min, !first.subject.isQueued || first.time <= now() {
            byDeadline.removeMin()
            if first.subject.isQueued { return taken(first.subject) }
        }
        guard let tenant: Tenant = nextTenant() else { return nil }
        clock.now = tenant.servedUntil
        while let first = tenant.byStart.popMin() {
            guard first.subject.isQueued else { continue }
            tenant.clock.now = first.time
            return taken(first.subject)
        }
        preconditionFailure("a tenant's heap has all its queued jobs")
    }

    private mutating func nextTenant() -> Tenant? {
        while let first = byStart.min {
            let tenant: Tenant = first.subject
            if tenant.queuedCount == 0 {
                byStart.removeMin()
                tenant.isListed = false
                if !tenant.byStart.isEmpty { tenant.byStart = Heap() }
            } else if first.time == tenant.servedUntil || byStart.count == 1 {
                return tenant
            } else {
                sequence += 1
                byStart.replaceMin(with: Entry(time: tenant.servedUntil, sequence: sequence, subject: tenant))
            }
        }
        return nil
    }

    private mutating func taken(_ ticket: Ticket) -> Ticket {
        ticket.isQueued = false
        let tenant: Tenant = ticket.tenant!
        (count, runningCount) = (count - 1, runningCount + 1)
        (tenant.queuedCount, tenant.runningCount) = (tenant.queuedCount - 1, tenant.runningCount + 1)
        tenant.servedUntil += Self.depositNanoseconds
        (ticket.isFirst.ofTenant, tenant.isNew) = (tenant.isNew, false)
        return ticket
    }

    /// Charges the run time of a job to its database and its client.
    mutating func finish(_ ticket: Ticket, nanoseconds: UInt64) {
        guard let tenant: Tenant = ticket.tenant.take() else { preconditionFailure("a job finishes once") }
        let rest: UInt64 = nanoseconds - min(nanoseconds, Self.depositNanoseconds)
        runningCount -= 1
        tenant.runningCount -= 1
        tenant.servedUntil += rest
        if let share = ticket.share, share.tenantID == tenant.id { share.servedUntil += rest / share.weight }
        let charged: UInt64 = Self.depositNanoseconds + rest
        if ticket.isFirst.ofClient { tenant.clock.chargeNewcomer(charged, waitingCount: tenant.queuedCount) }
        if ticket.isFirst.ofTenant { clock.chargeNewcomer(charged, waitingCount: byStart.count - (tenant.isListed ? 1 : 0)) }
    }
}
