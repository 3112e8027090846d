import CUring

/// An io_uring instance that executes one batch of reads at a time. Confined to one thread for each
/// batch.
///
/// Invariant: no read is in flight between two calls, whatever failed, so the kernel never writes to
/// a buffer that its caller has freed.
final class ReadRing: @unchecked Sendable {
    /// The device starts on so many reads while the next ones are prepared. Later submissions grow,
    /// because each notifies the device, which is costly in a virtual machine.
    private static let submittedCountMin: Int = 8
    /// Completions for which a waiting thread is woken.
    private static let awaitedCountMax: Int = 8

    /// `RWF_NOWAIT`, which Swift does not import.
    private static let noWait: Int32 = 8

    private let uring: Uring
    /// The ring must not be used again.
    var isBroken: Bool { uring.isBroken }

    /// Nil where io_uring is unavailable.
    init?() {
        guard let uring = Uring(depth: FileRead.batchCountMax) else { return nil }
        self.uring = uring
    }

    /// As `FileSystem.read` or `readCached`, for reads of `PosixFile`s.
    func read(_ reads: [FileRead], mayBlock: Bool, completion: (Int, Bool) -> Void) {
        precondition(!isBroken && reads.count <= FileRead.batchCountMax)
        var submittedCount: Int = 0
        while submittedCount < reads.count, !isBroken {
            let end: Int = mayBlock ? min(reads.count, 2 * submittedCount + Self.submittedCountMin) : reads.count
            for place: Int in submittedCount..<end { prepare(reads[place], place: place, mayBlock: mayBlock) }
            submittedCount += uring.submit(end - submittedCount)
        }
        for pendingCount: Int in stride(from: submittedCount, to: 0, by: -1) {
            let (place, result): (Int, Int) = uring.nextCompletion(awaitedCount: min(pendingCount, Self.awaitedCountMax))
            completion(place, result == reads[place].buffer.count)
        }
        for place: Int in submittedCount..<reads.count { completion(place, false) }
    }

    private func prepare(_ read: FileRead, place: Int, mayBlock: Bool) {
        let entry: UnsafeMutablePointer<io_uring_sqe> = io_uring_get_sqe(uring.ring)
        // `as?` would cost a tenth of a read from the page cache.
        let descriptor: Int32 =
            type(of: read.file) == PosixFile.self ? unsafeDowncast(read.file, to: PosixFile.self).fileDescriptor : -1
        io_uring_prep_read(entry, descriptor, read.buffer.baseAddress, UInt32(read.buffer.count), .init(read.offset))
        entry.pointee.rw_flags = mayBlock ? 0 : Self.noWait
        entry.pointee.user_data = .init(place)
    }
}
