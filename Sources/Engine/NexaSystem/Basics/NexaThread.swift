import CSupport
import Glibc

/// A joinable system thread for work that blocks. The control plane has few of them, each with a name that shows in `top -H`.
///
/// `@unchecked Sendable`: the handle is written once in `init`; `join` is called once, by the owner.
package final class NexaThread: @unchecked Sendable {
    private final class Body {
        let name: String
        let run: @Sendable () -> Void
        init(name: String, run: @escaping @Sendable () -> Void) {
            self.name = name
            self.run = run
        }
    }

    private let handle: pthread_t

    private init(handle: pthread_t) { self.handle = handle }

    /// Starts a thread. `name` has at most 15 bytes: that is what the system keeps.
    package convenience init(name: String, _ run: @escaping @Sendable () -> Void) {
        let (handle, status): (pthread_t, Int32) = Self.create(name, run)
        precondition(status == 0, "pthread_create failed with \(status)")
        self.init(handle: handle)
    }

    /// The same for a thread that is optional. Nil if the system allows no more threads.
    package static func startIfPossible(name: String, _ run: @escaping @Sendable () -> Void) -> NexaThread? {
        let (handle, status): (pthread_t, Int32) = create(name, run)
        return status == 0 ? NexaThread(handle: handle) : nil
    }

    private static func create(_ name: String, _ run: @escaping @Sendable () -> Void) -> (pthread_t, Int32) {
        var handle: pthread_t = pthread_t()
        precondition(name.utf8.count <= 15, "thread names have at most 15 bytes")
        let body = Unmanaged.passRetained(Body(name: name, run: run))
        let status = pthread_create(
            &handle, nil,
            { argument in
                let body = Unmanaged<Body>.fromOpaque(argument!).takeRetainedValue()
                nexa_os_name_thread(body.name)
                body.run()
                return nil
            }, body.toOpaque())
        if status != 0 { body.release() }
        return (handle, status)
    }

    /// The share of a busy core that a thread gets beside one of normal priority, as a nice value.
    package enum Priority: Int32 {
        /// A quarter: scans, large batches and index builds.
        case bulk = 5
        /// A tenth: compactions and scrubbing.
        case maintenance = 10
    }

    /// Lets threads that serve point requests preempt the calling one. This cannot be undone, and
    /// threads that it starts inherit it.
    package static func lowerPriority(to priority: Priority) {
        let which: __priority_which_t = __priority_which_t(PRIO_PROCESS.rawValue)
        // Linux keeps a nice value for each thread; that of the main thread is the operator's.
        _ = setpriority(which, 0, getpriority(which, id_t(getpid())) + priority.rawValue)
    }

    /// Waits until the thread has returned. Exactly once.
    package func join() {
        let status = pthread_join(handle, nil)
        precondition(status == 0, "pthread_join failed with \(status)")
    }
}
