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
    private let prefix: UInt32?

    fileprivate init(_ pipeline: CommitPipeline, batches body: @escaping @Sendable (LSN, UnsafeRawBufferPointer) -> Void) {
        (self.pipeline, prefix) = (pipeline, nil)
        (token, start) = pipeline.watch(body)
    }

    fileprivate init(_ pipeline: CommitPipeline, prefix: UInt32, _ body: @escaping PrefixWatches.Body) {
        (self.pipeline, self.prefix) = (pipeline, prefix)
        token = pipeline.prefixWatches.add(prefix, body)
        start = pipeline.updateWatched(adding: 0)
    }

    deinit {
        guard let prefix else {
            pipeline.unwatch(token)
            return
        }
        pipeline.prefixWatches.remove(prefix, token)
        pipeline.updateWatched(adding: 0)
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
    /// Passes `body` every batch after `start`.
    func watch(_ body: @escaping @Sendable (LSN, UnsafeRawBufferPointer) -> Void) -> (token: ObserverToken, start: LSN) {
        (watches.add(body), updateWatched(adding: 1))
    }

    func unwatch(_ token: ObserverToken) {
        updateWatched(adding: -1)
        watches.remove(token)
    }

    /// `count` is the change in the number of `watches`. Returns the last LSN that is not affected.
    @discardableResult
    fileprivate func updateWatched(adding count: Int) -> LSN {
        gate.withLock {
            state.pointee.watchCount += count
            state.pointee.watched = state.pointee.watchCount > 0 ? .all : prefixWatches.mask
            return state.pointee.nextLSN - 1
        }
    }

    func notifyWatches(_ lsn: LSN, _ payload: UnsafeRawBufferPointer) {
        prefixWatches.notify(lsn, payload)
        watches.notify(lsn, payload)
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
