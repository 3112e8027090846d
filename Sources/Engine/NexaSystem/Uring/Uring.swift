import CUring
import Glibc

/// An io_uring instance. Used by one thread at a time.
final class Uring {
    let ring: UnsafeMutablePointer<io_uring>
    /// A submission failed and left entries in the queue: nothing more may be submitted.
    private(set) var isBroken: Bool = false

    /// Nil where the kernel lacks io_uring or is older than 5.7, or where it is forbidden.
    init?(depth: Int) {
        let ring: UnsafeMutablePointer<io_uring> = .allocate(capacity: 1)
        // The flag, from Linux 5.19 on, saves an interrupt for each completion.
        var status: Int32 = io_uring_queue_init(UInt32(depth), ring, IORING_SETUP_COOP_TASKRUN)
        if status == -EINVAL { status = io_uring_queue_init(UInt32(depth), ring, 0) }
        // A seccomp profile can allow the setup and deny the submission.
        guard status == 0, ring.pointee.features & IORING_FEAT_FAST_POLL != 0, Self.executesNop(ring) else {
            if status == 0 { io_uring_queue_exit(ring) }
            ring.deallocate()
            return nil
        }
        self.ring = ring
    }

    deinit {
        io_uring_queue_exit(ring)
        ring.deallocate()
    }

    private static func executesNop(_ ring: UnsafeMutablePointer<io_uring>) -> Bool {
        io_uring_prep_nop(io_uring_get_sqe(ring))
        var entry: UnsafeMutablePointer<io_uring_cqe>?
        guard io_uring_submit(ring) == 1, io_uring_wait_cqe(ring, &entry) == 0 else { return false }
        io_uring_cqe_seen(ring, entry)
        return true
    }

    /// Returns how many of the prepared entries the kernel took; it takes them in order.
    func submit(_ count: Int) -> Int {
        var takenCount: Int = 0
        while takenCount < count, !isBroken {
            let result: Int32 = io_uring_submit(ring)
            if result > 0 { takenCount += Int(result) } else if result != -EINTR { isBroken = true }
        }
        return takenCount
    }

    /// Returns the user data and result of a completion. If there is none, the thread sleeps until
    /// there are `awaitedCount`.
    func nextCompletion(awaitedCount: Int) -> (place: Int, result: Int) {
        var entry: UnsafeMutablePointer<io_uring_cqe>?
        while io_uring_peek_cqe(ring, &entry) != 0 {
            DiskWait.during {
                let status: Int32 = io_uring_wait_cqe_nr(ring, &entry, UInt32(awaitedCount))
                // Completions arrive even if the call keeps failing, and must be awaited.
                if status != 0, status != -EINTR { usleep(100) }
            }
        }
        defer { io_uring_cqe_seen(ring, entry) }
        return (Int(entry!.pointee.user_data), Int(entry!.pointee.res))
    }
}
