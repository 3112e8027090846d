import CSupport
import NexaDocumentModel

/// The stored texts of `SuppliedTimes`, in memory that is reused from write to write. Confined to
/// one thread.
final class TimeTexts {
    private static var byteCount: Int { TimestampFormatter.byteCount }

    private var formatter = TimestampFormatter()
    /// `_created_at`, then `_updated_at`.
    private let memory: UnsafeMutableRawPointer = .allocate(byteCount: 2 * TimeTexts.byteCount, alignment: 1)

    deinit { memory.deallocate() }

    /// Valid until the next call. `created` is that of the replaced document. A time that is not
    /// supplied is chosen so that `_updated_at` is not before `_created_at`; the texts sort by time.
    @inline(never)
    func texts(of times: SuppliedTimes, created: UnsafeRawPointer?, now: UnsafeRawPointer)
        -> (created: UnsafeRawPointer, updated: UnsafeRawPointer)
    {
        let updated: UnsafeRawPointer? = times.updated.map { text(of: $0, at: memory + Self.byteCount) }
        var first: UnsafeRawPointer = now
        if let time: Int64 = times.created {
            first = text(of: time, at: memory)
        } else if let created {
            first = created
        } else if let updated, memcmp(updated, now, Self.byteCount) < 0 {
            first = updated
        }
        return (first, updated ?? (memcmp(now, first, Self.byteCount) < 0 ? first : now))
    }

    func microseconds(of text: UnsafeRawPointer) -> Int64 {
        guard let time = TimestampFormatter.microseconds(UnsafeRawBufferPointer(start: text, count: Self.byteCount)) else {
            preconditionFailure("the formatter has written the current time")
        }
        return time
    }

    private func text(of microseconds: Int64, at target: UnsafeMutableRawPointer) -> UnsafeRawPointer {
        formatter.write(microseconds, to: target)
        return UnsafeRawPointer(target)
    }
}
