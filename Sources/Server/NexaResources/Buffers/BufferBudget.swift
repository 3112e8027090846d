/// The memory of requests and responses in all connections (`max-buffers`), lent by the block cache.
///
/// A request or response of more than `smallByteCount` needs a `BufferClaim` before it is buffered. Claims are granted in the
/// order of arrival, except that databases take turns for output. Smaller buffers never wait; they
/// are counted afterwards (`add`).
///
/// Claims wait in four lanes: input and output, each up to 1 MiB and above. A lane that holds at most a sixteenth of the capacity
/// is granted its next claim even if that does not fit. So requests that hold input cannot lock out their own output, the chunks
/// of a stream do not queue behind the largest frames, and a frame that is larger than the capacity is admitted. Claims exceed
/// the capacity by at most those sixteenths and about one frame.

import Logging
import NIOCore
import Synchronization

package final class BufferBudget: Sendable {
    package enum Kind: Int, Sendable {
        case input, output

        fileprivate func lane(_ byteCount: Int) -> Int { 2 * rawValue + (byteCount > 1 << 20 ? 1 : 0) }
    }

    package static let smallByteCount: Int = 64 << 10
    private static let loanStepByteCount: Int = 1 << 20

    /// `@unchecked Sendable`: guarded by the budget's lock.
    fileprivate final class Entry: @unchecked Sendable {
        enum Phase { case queued, granted, held, released }

        let kind: Kind
        let database: String
        var byteCount: Int
        var phase: Phase
        var number: UInt64 = 0
        var wake: (@Sendable () -> Void)?
        var lane: Int { kind.lane(byteCount) }

        init(_ kind: Kind, _ byteCount: Int, _ phase: Phase, of database: String) {
            self.kind = kind
            self.database = database
            self.byteCount = byteCount
            self.phase = phase
        }
    }

    fileprivate struct State {
        var used: Int = 0
        var lent: Int = 0
        /// By lane.
        var claimed: [Int] = [0, 0, 0, 0]
        var queues: [[Entry]] = [[], [], [], []]
        /// By lane: the database of the last grant.
        var served: [String] = ["", "", "", ""]
        var shares: OutputShares
        var wanted: Int = 0
        var nextNumber: UInt64 = 0
        var eviction = EvictionPolicy()

        var waiterCount: Int { queues.reduce(0) { $0 + $1.count } }

        /// `byteCount`: the size of a whole claim; negative to release it.
        mutating func charge(_ byteCount: Int, _ entry: Entry) {
            used += byteCount
            claimed[entry.kind.lane(abs(byteCount))] += byteCount
            if entry.kind == .output { shares.hold(byteCount, for: entry.database) }
        }

        /// The first waiter of a database goes ahead of the database that has just had its turn.
        mutating func enqueue(_ entry: Entry) {
            let lane: Int = entry.lane
            let isFirst: Bool = !queues[lane].contains { $0.database == entry.database }
            let place: Int? = isFirst ? queues[lane].firstIndex(where: { $0.database == served[lane] }) : nil
            queues[lane].insert(entry, at: place ?? queues[lane].count)
            want(entry.byteCount, entry)
        }

        mutating func dequeue(_ entry: Entry) {
            queues[entry.lane].removeAll { $0 === entry }
            want(-entry.byteCount, entry)
        }

        /// Ends the turn of the entry's database: its other waiters go to the back.
        mutating func grant(_ entry: Entry) {
            charge(entry.byteCount, entry)
            guard entry.kind == .output else { return }
            let queue: [Entry] = queues[entry.lane]
            queues[entry.lane] = queue.filter { $0.database != entry.database } + queue.filter { $0.database == entry.database }
            served[entry.lane] = entry.database
        }

        private mutating func want(_ byteCount: Int, _ entry: Entry) {
            wanted += byteCount
            if entry.kind == .output { shares.want(byteCount, for: entry.database) }
        }
    }

    package let capacity: Int
    private let logger: Logger
    private let lend: @Sendable (Int) -> Void
    private let state: Mutex<State>
    private let tight = Atomic<Bool>(false)
    private let evictions = Atomic<Int>(0)

    /// `lend` takes bytes from the block cache, or returns them if the count is negative.
    package init(capacity: Int, logger: Logger, lend: @escaping @Sendable (Int) -> Void) {
        self.capacity = capacity
        self.logger = logger
        self.lend = lend
        state = Mutex(State(shares: OutputShares(harmlessByteCountMax: capacity / 16)))
    }

    package var byteCount: Int { state.withLock { $0.used } }
    package var waiterCount: Int { state.withLock { $0.waiterCount } }
    package var evictionCount: Int { evictions.load(ordering: .relaxed) }
    /// Claims wait, or the capacity is exceeded. Takes no lock.
    package var isTight: Bool { tight.load(ordering: .relaxed) }

    package func isBacklogged(_ database: String) -> Bool { state.withLock { $0.shares.isBacklogged(database) } }
    package func keepsOthersWaiting(_ database: String) -> Bool { state.withLock { $0.shares.keepsOthersWaiting(database) } }

    /// Counts small buffers; a negative count releases them.
    package func add(_ byteCount: Int) { change { $0.used += byteCount } }

    /// Nil: the caller has to `wait`. Output is charged to `database`, which is empty for input
    /// and for requests that concern the whole node.
    package func claim(_ byteCount: Int, for kind: Kind, of database: String = "") -> BufferClaim? {
        let entry = Entry(kind, byteCount, .held, of: database)
        let isGranted: Bool = change { state in
            guard state.queues[kind.lane(byteCount)].isEmpty, admits(byteCount, kind, isFirst: state.waiterCount == 0, state)
            else {
                return false
            }
            state.grant(entry)
            return true
        }
        return isGranted ? BufferClaim(self, entry) : nil
    }

    /// For bytes that exist already and cannot be dropped.
    package func force(_ byteCount: Int, for kind: Kind, of database: String = "") -> BufferClaim {
        let entry = Entry(kind, byteCount, .held, of: database)
        change { $0.charge(byteCount, entry) }
        return BufferClaim(self, entry)
    }

    /// Queues a claim. It is pending until `body` runs on `eventLoop`, which does not happen if it is released before.
    package func wait(
        _ byteCount: Int, for kind: Kind, of database: String = "", on eventLoop: any EventLoop,
        _ body: @escaping @Sendable () -> Void
    ) -> BufferClaim {
        let entry = Entry(kind, byteCount, .queued, of: database)
        entry.wake = {
            eventLoop.execute {
                let isWanted: Bool = self.state.withLock { _ in
                    if entry.phase == .granted { entry.phase = .held }
                    return entry.phase == .held
                }
                if isWanted { body() }
            }
        }
        change { state in
            entry.number = state.nextNumber
            state.nextNumber += 1
            state.enqueue(entry)
        }
        return BufferClaim(self, entry)
    }

    /// Whether a connection that holds `byteCount` and has waited `stalled` milliseconds for its client has to be closed. Such a
    /// connection calls this once in each `EvictionPolicy.periodMilliseconds`.
    package func evicts(_ byteCount: Int, stalled: UInt64, now: UInt64, client: @autoclosure () -> SocketAddress?) -> Bool {
        let isEvicted: Bool = state.withLock { state in
            // Large requests take turns among themselves, so a stream whose client pauses is not in their way.
            let isOnlyLargeInput: Bool = state.waiterCount == state.queues[Kind.input.lane(.max)].count
            let others: Int = state.used - state.claimed[Kind.input.lane(.max)]
            if byteCount <= 1 << 20, isOnlyLargeInput, others <= capacity / 2 { return false }
            let (shortage, waiterCount) = (state.used + state.wanted - capacity, state.waiterCount)
            return state.eviction.evicts(byteCount, stalled: stalled, shortage: shortage, waiterCount: waiterCount, now: now)
        }
        guard isEvicted else { return false }
        evictions.add(1, ordering: .relaxed)
        logger.warning(
            "connection evicted: its client was too slow while others waited for buffers (max-buffers)",
            metadata: ["address": "\(client()?.ipAddress ?? "unknown")", "bytes": "\(byteCount)", "stalled_ms": "\(stalled)"])
        return true
    }

    private func admits(_ byteCount: Int, _ kind: Kind, isFirst: Bool, _ state: State) -> Bool {
        (isFirst && state.used + byteCount <= capacity) || state.claimed[kind.lane(byteCount)] <= capacity / 16
    }

    /// The first waiter of a lane that can be granted now.
    private func nextGranted(_ state: State) -> Entry? {
        guard state.waiterCount > 0 else { return nil }
        let heads: [Entry] = state.queues.compactMap(\.first).sorted { $0.number < $1.number }
        return heads.first { admits($0.byteCount, $0.kind, isFirst: $0 === heads[0], state) }
    }

    /// Applies `body` and grants what fits then. The cache and the waiters are called outside the lock.
    fileprivate func change<Result: Sendable>(_ body: (inout State) -> Result) -> Result {
        var wakes: [@Sendable () -> Void] = []
        var loan: Int = 0
        let result: Result = state.withLock { state in
            let result = body(&state)
            while let entry = nextGranted(state) {
                state.dequeue(entry)
                state.grant(entry)
                entry.phase = .granted
                if let wake = entry.wake.take() { wakes.append(wake) }
            }
            tight.store(state.waiterCount > 0 || state.used > capacity, ordering: .relaxed)
            loan = state.used / Self.loanStepByteCount * Self.loanStepByteCount - state.lent
            state.lent += loan
            return result
        }
        if loan != 0 { lend(loan) }
        for wake in wakes { wake() }
        return result
    }
}

/// Room in the `BufferBudget` for large requests or responses. It is released at the latest when this object is destroyed.
package final class BufferClaim: Sendable {
    private let budget: BufferBudget
    private let entry: BufferBudget.Entry

    fileprivate init(_ budget: BufferBudget, _ entry: BufferBudget.Entry) {
        self.budget = budget
        self.entry = entry
    }

    deinit { release() }

    package var database: String { entry.database }
    package var isPending: Bool { budget.read { entry.phase == .queued || entry.phase == .granted } }
    /// 0 while it is pending.
    package var byteCount: Int { budget.read { entry.phase == .held ? entry.byteCount : 0 } }

    /// Sets the size of a granted claim to that of its buffer, without waiting.
    package func resize(to byteCount: Int) {
        budget.change { state in
            guard entry.phase == .held else { return }
            state.charge(-entry.byteCount, entry)
            state.charge(byteCount, entry)
            entry.byteCount = byteCount
        }
    }

    /// Takes over the room of another granted claim of the same kind.
    package func absorb(_ other: BufferClaim) {
        resize(to: byteCount + other.byteCount)
        other.release()
    }

    /// Returns the room, or leaves the queue.
    package func release() {
        // Destroyed outside the lock: the closure may hold the last reference to other claims.
        _ = budget.change { state -> (@Sendable () -> Void)? in
            switch entry.phase {
            case .queued: state.dequeue(entry)
            case .granted, .held: state.charge(-entry.byteCount, entry)
            case .released: break
            }
            entry.phase = .released
            return entry.wake.take()
        }
    }
}

extension BufferBudget {
    fileprivate func read<Result: Sendable>(_ body: () -> Result) -> Result { state.withLock { _ in body() } }
}
