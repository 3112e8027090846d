import NexaSystem
import Synchronization

/// The watches of single key prefixes. A batch is read once, however many there are, and calls only
/// those of its own prefixes.
final class PrefixWatches: Sendable {
    typealias Body = @Sendable (BatchOperation, LSN) -> Void
    private typealias Watches = [(token: ObserverToken, body: Body)]

    private let lock = NexaLock()
    // Guarded by `lock`.
    nonisolated(unsafe) private var byPrefix: [UInt32: Watches] = [:]
    /// The watches for each bit of `mask`.
    nonisolated(unsafe) private var counts = [Int](repeating: 0, count: 64)
    nonisolated(unsafe) private var lastID: UInt64 = 0
    private let bits = Atomic<UInt64>(0)

    var mask: PrefixMask { PrefixMask(rawValue: bits.load(ordering: .acquiring)) }

    func add(_ prefix: UInt32, _ body: @escaping Body) -> ObserverToken {
        lock.withLock {
            lastID += 1
            byPrefix[prefix, default: []].append((ObserverToken(id: lastID), body))
            counts[Int(prefix % 64)] += 1
            bits.store(mask.union(PrefixMask(prefix)).rawValue, ordering: .releasing)
            return ObserverToken(id: lastID)
        }
    }

    func remove(_ prefix: UInt32, _ token: ObserverToken) {
        // The body is released outside the lock.
        _ = lock.withLock { () -> Watches? in
            let rest: Watches = byPrefix[prefix]?.filter { $0.token != token } ?? []
            counts[Int(prefix % 64)] -= 1
            if counts[Int(prefix % 64)] == 0 { bits.store(mask.subtracting(PrefixMask(prefix)).rawValue, ordering: .releasing) }
            return exchange(&byPrefix[prefix], with: rest.isEmpty ? nil : rest)
        }
    }

    func notify(_ lsn: LSN, _ payload: UnsafeRawBufferPointer) {
        let mask: PrefixMask = mask
        guard !mask.isEmpty else { return }
        let all: [UInt32: Watches] = lock.withLock { byPrefix }
        var last: (prefix: UInt32?, watches: Watches) = (nil, [])
        var cursor = BatchCursor(payload)
        // The payload was applied, so it is a batch.
        while let operation = try? cursor.next() {
            let first: UInt32? = EntryCounting.prefix(of: operation.key)
            if operation.kind == .rangeDelete {
                Self.notify(all, from: first ?? 0, through: EntryCounting.prefix(of: operation.value) ?? .max, operation, lsn)
            } else if let first, mask.contains(PrefixMask(first)) {
                if first != last.prefix { last = (first, all[first] ?? []) }
                for watch in last.watches { watch.body(operation, lsn) }
            }
        }
    }

    private static func notify(
        _ all: [UInt32: Watches], from first: UInt32, through last: UInt32, _ operation: BatchOperation, _ lsn: LSN
    ) {
        guard first <= last else { return }
        let prefixes: [UInt32] = last - first < all.count ? Array(first...last) : all.keys.filter((first...last).contains)
        for watch in prefixes.flatMap({ all[$0] ?? [] }) { watch.body(operation, lsn) }
    }
}
