import CSupport
import Glibc
import NexaSystem
import Synchronization

/// The two threads of a `SocketLoop`: one serves it, and the other stands by.
///
/// The serving thread may make a system call that is expected to be short, a WAL sync, without the
/// two context switches of a hand-over. If the call lasts a whole period, the standby takes the
/// loop and the caller becomes the standby. Go's scheduler treats blocking system calls in the same
/// way.
///
/// Invariant: the loop's state belongs to the thread in `owner`, which is nobody during `block`.
final class LoopThreads: Sendable {
    /// A blocked loop is taken over after one to two periods.
    private static let periodNanoseconds: UInt64 = 2_500_000
    /// After so many periods without a call the standby sleeps until the next one.
    private static let idlePeriodCountMax: Int = 20

    private let owner: Atomic<UInt> = Atomic(0)
    /// Odd during a call. Whoever makes it even again has the loop.
    private let phase: Atomic<UInt64> = Atomic(0)
    private let isParked: Atomic<Bool> = Atomic(false)
    private let bell = NexaCondition()
    // Guarded by `bell`.
    nonisolated(unsafe) private var isStopped: Bool = false
    nonisolated(unsafe) private var threads: [NexaThread] = []
    nonisolated(unsafe) private var clocks: [clockid_t] = []

    /// `serve` returns true when the loop has ended, and false when `block` has. Its argument says
    /// that it continues after another thread's `block`.
    func start(name: String, serve: @escaping @Sendable (_ isTakeover: Bool) -> Bool) {
        bell.withLock {
            threads = [true, false].map { isFirst in
                NexaThread(name: isFirst ? name : "nexa-standby") { self.run(name, isFirst: isFirst, serve) }
            }
            while clocks.count < threads.count { bell.wait() }
        }
    }

    /// Waits until `serve` has returned true and both threads have ended.
    func join() {
        for thread: NexaThread in bell.withLock({ exchange(&threads, with: []) }) { thread.join() }
    }

    var isCurrent: Bool { owner.load(ordering: .relaxed) == UInt(pthread_self()) }

    /// The CPU time of both threads; 0 once the loop has ended.
    var cpuNanoseconds: UInt64 { bell.withLock { clocks.reduce(0) { $0 + MonotonicClock.nanoseconds(of: $1) } } }

    /// Runs `call`, which must not touch the loop's state. Returns false if the loop was taken
    /// over.
    func block(_ call: () -> Void) -> Bool {
        owner.store(0, ordering: .relaxed)
        let entered: UInt64 = phase.add(1, ordering: .sequentiallyConsistent).newValue
        if isParked.load(ordering: .sequentiallyConsistent) { bell.withLock { bell.broadcast() } }
        call()
        return acquire(from: entered)
    }

    private func acquire(from entered: UInt64) -> Bool {
        guard phase.compareExchange(expected: entered, desired: entered + 1, ordering: .sequentiallyConsistent).exchanged else {
            return false
        }
        owner.store(UInt(pthread_self()), ordering: .relaxed)
        return true
    }

    private func run(_ name: String, isFirst: Bool, _ serve: (Bool) -> Bool) {
        var clock: clockid_t = 0
        pthread_getcpuclockid(pthread_self(), &clock)
        if isFirst { owner.store(UInt(pthread_self()), ordering: .relaxed) }
        bell.withLock {
            clocks.append(clock)
            bell.broadcast()
        }
        var hasEnded: Bool = isFirst && serve(false)
        while !hasEnded {
            nexa_os_name_thread("nexa-standby")
            guard standBy() else { return }
            nexa_os_name_thread(name)
            hasEnded = serve(true)
        }
        bell.withLock {
            (isStopped, clocks) = (true, [])
            bell.broadcast()
        }
    }

    /// Returns true with the loop, and false when it has ended.
    private func standBy() -> Bool {
        bell.withLock {
            var idleCount: Int = Self.idlePeriodCountMax
            while !isStopped {
                let seen: UInt64 = phase.load(ordering: .sequentiallyConsistent)
                if idleCount >= Self.idlePeriodCountMax, seen % 2 == 0 {
                    isParked.store(true, ordering: .sequentiallyConsistent)
                    if phase.load(ordering: .sequentiallyConsistent) == seen { bell.wait() }
                    isParked.store(false, ordering: .relaxed)
                    idleCount = 0
                } else if !bell.wait(nanoseconds: Self.periodNanoseconds) {
                    if seen % 2 == 1, acquire(from: seen) { return true }
                    idleCount = phase.load(ordering: .relaxed) == seen ? idleCount + 1 : 0
                }
            }
            return false
        }
    }
}
