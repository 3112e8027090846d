import CUring
import Glibc

/// Receives from or sends to several sockets with one system call, through io_uring. Without
/// io_uring, and for few sockets, each gets a `recv` or `send` of its own. Used by one thread at a
/// time.
///
/// Invariant: no transfer waits for its socket, so none is in flight when `run` returns.
package final class SocketBatch {
    package enum Direction { case receive, send }

    package static let countMax: Int = 32
    /// With fewer sockets, io_uring costs more than the system calls that it saves.
    package static let countMin: Int = 4

    private typealias Transfer = (descriptor: Int32, buffer: UnsafeRawBufferPointer, result: Int)

    private let uring: Uring?
    private let transfers: UnsafeMutablePointer<Transfer> = .allocate(capacity: countMax)
    private var count: Int = 0

    package init(allowsIOUring: Bool) { uring = allowsIOUring && Descriptors.areSpare ? Uring(depth: Self.countMax) : nil }

    deinit { transfers.deallocate() }

    package var usesIOUring: Bool { uring?.isBroken == false }

    /// `buffer` must stay valid until `run` returns.
    package func add(_ descriptor: Int32, _ buffer: UnsafeRawBufferPointer) {
        precondition(count < Self.countMax)
        transfers[count] = (descriptor, buffer, 0)
        count += 1
    }

    /// Executes the added transfers. Returns whether that took a single system call.
    @discardableResult
    package func run(_ direction: Direction) -> Bool {
        let count: Int = exchange(&count, with: 0)
        let doneCount: Int = count >= Self.countMin ? submit(count, direction) : 0
        for place: Int in doneCount..<count {
            let (descriptor, buffer, _): Transfer = transfers[place]
            let result: Int =
                direction == .send
                ? send(descriptor, buffer.baseAddress, buffer.count, Int32(MSG_NOSIGNAL))
                : recv(descriptor, UnsafeMutableRawPointer(mutating: buffer.baseAddress), buffer.count, 0)
            transfers[place].result = result < 0 ? -Int(errno) : result
        }
        return doneCount > 0
    }

    /// What `recv` or `send` returns for a transfer of the last run; sets `errno` like them.
    package func result(at place: Int) -> Int {
        if transfers[place].result < 0 { errno = Int32(-transfers[place].result) }
        return max(transfers[place].result, -1)
    }

    /// Returns how many transfers io_uring has executed, counted from the first.
    private func submit(_ count: Int, _ direction: Direction) -> Int {
        guard let uring, !uring.isBroken else { return 0 }
        for place: Int in 0..<count {
            let (descriptor, buffer, _): Transfer = transfers[place]
            let entry: UnsafeMutablePointer<io_uring_sqe> = io_uring_get_sqe(uring.ring)
            // io_uring ignores O_NONBLOCK on sockets.
            if direction == .send {
                io_uring_prep_send(entry, descriptor, buffer.baseAddress, buffer.count, Int32(MSG_DONTWAIT | MSG_NOSIGNAL))
            } else {
                io_uring_prep_recv(entry, descriptor, .init(mutating: buffer.baseAddress), buffer.count, Int32(MSG_DONTWAIT))
            }
            entry.pointee.user_data = .init(place)
        }
        let takenCount: Int = uring.submit(count)
        for _ in 0..<takenCount {
            let (place, result): (Int, Int) = uring.nextCompletion(awaitedCount: 1)
            transfers[place].result = result
        }
        return takenCount
    }
}
