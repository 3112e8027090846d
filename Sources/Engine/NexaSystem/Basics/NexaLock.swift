import Glibc

/// A mutex for tiny sections: no call that can block, and no callback of another module, runs under it.
///
/// A pthread mutex that spins briefly before it sleeps; sanitizers understand it. Not recursive.
/// `@unchecked Sendable`: the mutex has a stable address of its own and is only touched through pthread calls.
@usableFromInline
package final class NexaLock: @unchecked Sendable {
    @usableFromInline
    let mutex: UnsafeMutablePointer<pthread_mutex_t>

    package init() {
        mutex = .allocate(capacity: 1)
        mutex.initializeMutex()
    }

    deinit {
        pthread_mutex_destroy(mutex)
        mutex.deallocate()
    }

    @inlinable
    package func lock() { mutex.lockMutex() }

    @inlinable
    package func unlock() { mutex.unlockMutex() }

    @inlinable
    package func withLock<R, E>(_ body: () throws(E) -> R) throws(E) -> R {
        lock()
        defer { unlock() }
        return try body()
    }
}

/// Many such mutexes in one allocation, by index: to lock one, no reference is counted and no other object is read.
@usableFromInline
package final class NexaLockArray: @unchecked Sendable {
    @usableFromInline let mutexes: UnsafeMutablePointer<pthread_mutex_t>
    private let count: Int

    package init(count: Int) {
        self.count = count
        mutexes = .allocate(capacity: count)
        for index in 0..<count { (mutexes + index).initializeMutex() }
    }

    deinit {
        for index in 0..<count { pthread_mutex_destroy(mutexes + index) }
        mutexes.deallocate()
    }

    @inlinable package func lock(_ index: Int) { (mutexes + index).lockMutex() }
    @inlinable package func unlock(_ index: Int) { (mutexes + index).unlockMutex() }

    /// Takes the lock, trying for about that long; false when other threads held it all the time.
    package func lock(_ index: Int, spinningAtMost nanoseconds: UInt64) -> Bool {
        if pthread_mutex_trylock(mutexes + index) == 0 { return true }
        let start = MonotonicClock.nanoseconds()
        while MonotonicClock.nanoseconds() - start < nanoseconds {
            sched_yield()
            if pthread_mutex_trylock(mutexes + index) == 0 { return true }
        }
        return false
    }
}

extension UnsafeMutablePointer where Pointee == pthread_mutex_t {
    func initializeMutex() {
        var attributes = pthread_mutexattr_t()
        pthread_mutexattr_init(&attributes)
        pthread_mutexattr_settype(&attributes, Int32(PTHREAD_MUTEX_ADAPTIVE_NP))
        let status = pthread_mutex_init(self, &attributes)
        precondition(status == 0, "pthread_mutex_init failed with \(status)")
        pthread_mutexattr_destroy(&attributes)
    }

    @inlinable
    func lockMutex() {
        let status = pthread_mutex_lock(self)
        precondition(status == 0, "pthread_mutex_lock failed")
    }

    @inlinable
    func unlockMutex() {
        let status = pthread_mutex_unlock(self)
        precondition(status == 0, "pthread_mutex_unlock failed")
    }
}
