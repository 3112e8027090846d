// Tells of every write to the keys under a prefix, on a leader and on a follower: for caches of what is derived from them.
//
// Invariant: a batch behind `KeyWatch.start` is told of before it counts as applied. So a reader at an applied position has been
// told of all writes that it sees. Batches are told of on their own threads, not in the order of their positions.

import NexaSystem

/// Watches until it is released.
package final class KeyWatch: Sendable {
    /// Gets a key that was put or deleted, which is valid during the call; nil: a range delete may have reached into the prefix. It must
    /// not block, and must not call the engine.
    package typealias Body = @Sendable (_ key: UnsafeRawBufferPointer?, _ lsn: LSN) -> Void

    /// Batches up to here may not be told of.
    package let start: LSN
    private let pipeline: CommitPipeline
    private let token: ObserverToken

    fileprivate init(_ pipeline: CommitPipeline, batches body: @escaping @Sendable (LSN, UnsafeRawBufferPointer) -> Void) {
        self.pipeline = pipeline
        (token, start) = pipeline.watch(.all, body)
    }

    fileprivate init(_ pipeline: CommitPipeline, prefix: UInt32, _ body: @escaping @Sendable (BatchOperation, LSN) -> Void) {
        self.pipeline = pipeline
        (token, start) = pipeline.watch(PrefixMask(prefix)) { Self.tell(body, of: $1, under: prefix, at: $0) }
    }

    deinit { pipeline.unwatch(token) }

    private static func tell(
        _ body: (BatchOperation, LSN) -> Void, of payload: UnsafeRawBufferPointer, under prefix: UInt32, at lsn: LSN
    ) {
        var cursor = BatchCursor(payload)
        // The payload was applied, so it is a batch.
        while let operation = try? cursor.next() {
            let first = EntryCounting.prefix(of: operation.key)
            if operation.kind != .rangeDelete {
                if first == prefix { body(operation, lsn) }
            } else if first ?? 0 <= prefix, EntryCounting.prefix(of: operation.value) ?? .max >= prefix {
                body(operation, lsn)
            }
        }
    }
}

/// A superset of some key prefixes: one bit for each residue modulo 64.
struct PrefixMask: OptionSet {
    var rawValue: UInt64

    static var all: PrefixMask { PrefixMask(rawValue: .max) }
}

extension PrefixMask {
    init(_ prefix: UInt32) { rawValue = 1 &<< UInt64(prefix) }

    @inline(__always)
    init(_ operation: BatchOperation) {
        self = operation.kind == .rangeDelete ? .all : PrefixMask(EntryCounting.prefix(of: operation.key) ?? 0)
    }
}

extension CommitPipeline {
    /// Passes `body` every batch after `start` that writes under one of `prefixes`, and maybe
    /// others.
    func watch(
        _ prefixes: PrefixMask = .all, _ body: @escaping @Sendable (LSN, UnsafeRawBufferPointer) -> Void
    ) -> (token: ObserverToken, start: LSN) {
        let token: ObserverToken = watches.add(body)
        return gate.withLock {
            state.pointee.watchMasks.append((token, prefixes))
            state.pointee.watched.formUnion(prefixes)
            return (token, state.pointee.nextLSN - 1)
        }
    }

    func unwatch(_ token: ObserverToken) {
        gate.withLock {
            state.pointee.watchMasks.removeAll { $0.token == token }
            state.pointee.watched = state.pointee.watchMasks.reduce([]) { $0.union($1.prefixes) }
        }
        watches.remove(token)
    }
}

extension Engine {
    /// Passes the payload of every batch to `body`, under the rules of `KeyWatch.Body`.
    package func watchBatches(_ body: @escaping @Sendable (LSN, UnsafeRawBufferPointer) -> Void) -> KeyWatch {
        KeyWatch(pipeline, batches: body)
    }

    /// `prefix`: the first four bytes of the keys, big-endian.
    package func watch(prefix: UInt32, _ body: @escaping KeyWatch.Body) -> KeyWatch {
        KeyWatch(pipeline, prefix: prefix) { body($0.kind == .rangeDelete ? nil : $0.key, $1) }
    }

    /// The same with the value of a put, or nil for a delete. Range deletes are not reported.
    package func watchValues(
        prefix: UInt32, _ body: @escaping @Sendable (_ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer?, LSN) -> Void
    ) -> KeyWatch {
        KeyWatch(pipeline, prefix: prefix) { if $0.kind != .rangeDelete { body($0.key, $0.kind == .put ? $0.value : nil, $1) } }
    }
}
