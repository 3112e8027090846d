/// The ids that a dry run of `--mode insert` has seen, as 64-bit hashes. Among the most ids that it
/// keeps, two different ones have the same hash in one of a million imports.
///
/// Invariant: only the thread whose batch is the oldest unfinished one uses it, so the later record
/// of a pair is the one that is rejected.
final class SeenIDs: @unchecked Sendable {
    /// Limits the set to 64 MiB. Later ids are compared with these, but not with each other.
    private static let countMax: Int = 6_000_000

    private var hashes: Set<UInt64> = []

    /// Adds an id, and returns whether it was seen before.
    func isRepeated(_ hash: UInt64) -> Bool {
        hashes.count < Self.countMax ? !hashes.insert(hash).inserted : hashes.contains(hash)
    }
}
