/// Runs work on many bytes outside the event loop, which has other connections to serve: 16 MB of JSON can take a good part of
/// a second. The connection of the request waits meanwhile, so the order of its requests and its memory limits do not change.

import NIOCore

extension Exchange {
    /// Work on fewer bytes takes less than a millisecond, and changing threads costs more than it gains.
    private static let largeByteCount = 64 << 10

    /// Runs `work` on `byteCount` bytes: on the event loop if they are few, otherwise on Swift's global thread pool, which has
    /// a thread for each core.
    func work<Result>(on byteCount: Int, _ work: () throws(Problem) -> Result) async throws(Problem) -> Result {
        if byteCount < Self.largeByteCount { return try work() }
        return try await workOffLoop(work)
    }

    /// For work of unknown length, or that may wait for the disk.
    func workOffLoop<Result>(_ work: () throws(Problem) -> Result) async throws(Problem) -> Result {
        guard channel.isActive else { throw BodyReader.departed }
        // The connection's state has no locks, so the rest of the request must run on its loop.
        defer { channel.eventLoop.preconditionInEventLoop() }
        return try await withTaskExecutorPreference(globalConcurrentExecutor) { () async throws(Problem) -> Result in try work() }
    }
}
