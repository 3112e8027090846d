import Glibc
import Histogram

/// The counts of one thread of the load generator for each operation. They are added up after the run.
package struct LoadTally: Sendable {
    /// Latencies of up to one minute in nanoseconds, with three significant digits.
    package typealias Latencies = Histogram<UInt64>
    private static let longest: UInt64 = 60_000_000_000

    package private(set) var latencies: [Latencies?]
    package var misses: UInt64 = 0
    /// Records that did not exist, in workloads that read records while they are being created.
    package var toleratedMisses: UInt64 = 0
    package var refused: UInt64 = 0
    package var wrong: UInt64 = 0
    package var verified: UInt64 = 0
    package var sentByteCount: UInt64 = 0
    package var receivedByteCount: UInt64 = 0
    package var firstProblem: String?
    /// The time from the end of the warm-up to the end of the run, and the processor time of this thread in it.
    package var elapsedNanoseconds: UInt64 = 0
    package var cpuNanoseconds: UInt64 = 0

    init(_ operations: [LoadOperation]) {
        latencies = LoadOperation.allCases.map { operation in
            operations.contains(operation) ? Latencies(highestTrackableValue: Self.longest) : nil
        }
    }

    mutating func record(_ operation: LoadOperation, nanoseconds: UInt64, count: UInt64) {
        latencies[Int(operation.rawValue)]?.record(min(nanoseconds, Self.longest), count: count)
    }

    /// Keeps only the first problem.
    mutating func note(_ problem: String) { firstProblem = firstProblem ?? problem }

    /// Removes the counts of the warm-up, but keeps its problems.
    mutating func restart() {
        for index in latencies.indices { latencies[index]?.reset() }
        sentByteCount = 0
        receivedByteCount = 0
    }

    mutating func merge(_ other: LoadTally) {
        for index in latencies.indices {
            if let theirs = other.latencies[index] { latencies[index]?.add(theirs) }
        }
        misses += other.misses
        toleratedMisses += other.toleratedMisses
        refused += other.refused
        wrong += other.wrong
        verified += other.verified
        sentByteCount += other.sentByteCount
        receivedByteCount += other.receivedByteCount
        firstProblem = firstProblem ?? other.firstProblem
        elapsedNanoseconds = max(elapsedNanoseconds, other.elapsedNanoseconds)
        cpuNanoseconds += other.cpuNanoseconds
    }

    /// The number of finished operations. A read-modify-write counts once.
    package var completed: UInt64 { latencies.reduce(0) { $0 + ($1?.totalCount ?? 0) } }

    /// The latencies of all operations together; nil if there were none.
    package var allLatencies: Latencies? {
        let counted = latencies.compactMap { $0 }.filter { $0.totalCount > 0 }
        guard var all = counted.first else { return nil }
        for more in counted.dropFirst() { all.add(more) }
        return all
    }

    package var errors: UInt64 { misses + refused + wrong }
}
