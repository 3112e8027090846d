import Glibc

/// The scheduler of a thread, which can run other work while the thread waits for the disk.
package protocol DiskWaitObserver: AnyObject {
    func diskWaitBegan()
    func diskWaitEnded()
    /// The thread is about to load or copy a large block. May wait until fewer threads hold one.
    func admitLargeBlock()
}

/// Reports waits for the disk to the observer of the current thread. Used only after a cache miss.
package enum DiskWait {
    /// Longer reads are not reported: their buffers would add up over all waiting threads.
    static var byteCountMax: Int { 256 << 10 }

    private final class Slot {
        let observer: any DiskWaitObserver
        var isWaiting: Bool = false
        var nanoseconds: UInt64 = 0

        init(_ observer: any DiskWaitObserver) { self.observer = observer }
    }

    private static let key: pthread_key_t = {
        var key: pthread_key_t = 0
        let status: Int32 = pthread_key_create(&key, nil)
        precondition(status == 0, "pthread_key_create failed with \(status)")
        return key
    }()

    private static var slot: Slot? {
        pthread_getspecific(key).map { Unmanaged<Slot>.fromOpaque($0).takeUnretainedValue() }
    }

    /// Makes `observer` that of the current thread while `body` runs.
    package static func observed(by observer: any DiskWaitObserver, _ body: () -> Void) {
        let slot = Slot(observer)
        pthread_setspecific(key, Unmanaged.passUnretained(slot).toOpaque())
        withExtendedLifetime(slot, body)
        pthread_setspecific(key, nil)
    }

    /// Whether `during` would report a wait.
    static var isObserved: Bool { slot?.isWaiting == false }

    /// Runs `body`, which waits for the disk. Nested calls count once.
    package static func during<Value, Failure>(_ body: () throws(Failure) -> Value) throws(Failure) -> Value {
        guard let slot, !slot.isWaiting else { return try body() }
        slot.isWaiting = true
        slot.observer.diskWaitBegan()
        let start: UInt64 = MonotonicClock.nanoseconds()
        defer {
            slot.nanoseconds &+= MonotonicClock.nanoseconds() &- start
            slot.observer.diskWaitEnded()
            slot.isWaiting = false
        }
        return try body()
    }

    /// Runs `body`, a read that is not reported, and adds its time to `nanoseconds`.
    static func timing<Value, Failure>(_ body: () throws(Failure) -> Value) throws(Failure) -> Value {
        guard let slot, !slot.isWaiting else { return try body() }
        let start: UInt64 = MonotonicClock.nanoseconds()
        defer { slot.nanoseconds &+= MonotonicClock.nanoseconds() &- start }
        return try body()
    }

    /// The time that the current thread has waited for reads so far; 0 if it has no observer.
    package static var nanoseconds: UInt64 { slot?.nanoseconds ?? 0 }

    package static func admitLargeBlock() { slot?.observer.admitLargeBlock() }
}
