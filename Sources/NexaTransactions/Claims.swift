import NexaSystem
import Synchronization

/// Gives a starving transaction priority on what it keeps losing, for a bounded time. Optimistic
/// validation alone lets short writers starve a longer transaction forever.
///
/// A claim is advice, not a lock: validation does not rely on it, and it expires whatever its owner
/// does. Claims never overlap, so of the transactions that contend for a key one runs undisturbed.
package final class Claims: Sendable {
    private struct Claim {
        let owner: UInt64
        let targets: [RetryToken.Target]
        /// In `MonotonicClock`.
        let end: UInt64
    }

    /// Each write searches all claims while there is one.
    private static let countMax: Int = 64

    /// Whether there may be a claim: all that a write pays otherwise.
    package let isActive: Atomic<Bool> = Atomic(false)
    private let lock: NexaLock = NexaLock()
    nonisolated(unsafe) private var claims: [Claim] = []  // guarded by `lock`

    package init() {}

    /// Does nothing if another transaction has claimed one of the targets.
    package func claim(_ targets: [RetryToken.Target], for owner: UInt64, until end: UInt64, now: UInt64) {
        withClaims(at: now) { claims in
            let isTaken: Bool = claims.contains { $0.targets.contains { held in targets.contains(where: held.overlaps) } }
            if !isTaken, !targets.isEmpty, claims.count < Self.countMax {
                claims.append(Claim(owner: owner, targets: targets, end: end))
            }
        }
    }

    package func release(_ owner: UInt64) {
        if isActive.load(ordering: .relaxed) { withClaims(at: 0) { $0.removeAll { $0.owner == owner } } }
    }

    /// The first target that another owner has claimed and that `affects` selects.
    package func first(
        notOf owner: UInt64? = nil, at now: UInt64, where affects: (RetryToken.Target) -> Bool
    ) -> (target: RetryToken.Target, end: UInt64)? {
        // The search runs outside the lock, because it may walk a large write set.
        for claim in withClaims(at: now, { $0 }) where claim.owner != owner {
            if let target = claim.targets.first(where: affects) { return (target, claim.end) }
        }
        return nil
    }

    private func withClaims<Result>(at now: UInt64, _ body: (inout [Claim]) -> Result) -> Result {
        lock.withLock {
            claims.removeAll { $0.end <= now }
            defer { isActive.store(!claims.isEmpty, ordering: .relaxed) }
            return body(&claims)
        }
    }
}
