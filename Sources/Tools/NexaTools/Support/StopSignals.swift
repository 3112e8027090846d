import Glibc
import NexaSystem
import Synchronization

/// Handles SIGINT and SIGTERM as a request to stop: the first one sets `isRaised`, the second one ends the process at once.
struct StopSignals {
    private static let raised = Atomic<Bool>(false)

    init() {
        for number in [SIGINT, SIGTERM] {
            signal(number) { number in
                StopSignals.raised.store(true, ordering: .relaxed)
                signal(number, SIG_DFL)
            }
        }
    }

    var isRaised: Bool { Self.raised.load(ordering: .relaxed) }

    /// Calls `action` on another thread soon after a request to stop. It polls, because a signal
    /// handler may not take locks.
    static func whenRaised(_ action: @escaping @Sendable () -> Void) {
        _ = NexaThread.startIfPossible(name: "stop-signals") {
            while !raised.load(ordering: .relaxed) { usleep(100_000) }
            action()
        }
    }
}
