import Glibc
import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaWire

/// A move under one ticket: it copies, follows the WAL, builds the indexes, verifies and cuts over.
/// It keeps nothing that the two clusters do not have, so any failure simply ends it.
struct MoveAttempt {
    /// The source is fenced only once catching up takes no longer than this, since what it writes
    /// meanwhile has to be applied during the pause. The bound grows from the first to the last within
    /// `patience`.
    private static let catchUpMax: ClosedRange<Duration> = .milliseconds(100)...(.milliseconds(400))
    private static let patience: Duration = .seconds(10)
    /// For how long the cutover waits for a moment without a `$merge` or `$out`.
    private static let busyMax: Duration = .seconds(60)
    /// Between two chunks of the copy. A source that writes faster is caught up with afterwards.
    private static let logChunkCountMax: Int = 4

    let source: MovePeer<MoveOutStep>
    let target: MovePeer<MoveInStep>
    let ticket: UInt64
    let mergesUsers: Bool
    let report: (Mover.Stage, MoveProgress) throws(MoveError) -> Void
    var progress: MoveProgress
    /// The target drops what it has.
    var restarts: Bool

    private var schema: MessagePackValue = .null
    private var digest: MessagePackValue = .null
    private var retainedAt: ContinuousClock.Instant?

    init(
        _ source: MovePeer<MoveOutStep>, _ target: MovePeer<MoveInStep>, ticket: UInt64, from progress: MoveProgress,
        restarts: Bool, mergesUsers: Bool,
        report: @escaping (Mover.Stage, MoveProgress) throws(MoveError) -> Void
    ) {
        (self.source, self.target, self.ticket, self.progress) = (source, target, ticket, progress)
        (self.restarts, self.mergesUsers, self.report) = (restarts, mergesUsers, report)
    }

    /// Returns the source's committed release, and when its writes began to wait.
    mutating func run() throws(MoveError) -> (released: Placement, fencedAt: ContinuousClock.Instant) {
        var busySince: ContinuousClock.Instant?
        while true {
            let (fenced, fencedAt): (MoveFields, ContinuousClock.Instant)
            do throws(MoveError) {
                try prepare()
                let interrupts: Bool = busySince.map { .now - $0 > Self.busyMax } ?? false
                fencedAt = .now
                fenced = try source.run(.fence, ["ticket": .uint(ticket), "digest": digest, "interrupts": .bool(interrupts)])
            } catch {
                guard error.cause == .schemaChanged || error.cause == .busy else { throw error }
                if error.cause == .busy {
                    busySince = busySince ?? .now
                    usleep(10_000)
                }
                continue
            }
            return (try cutOver(fenced), fencedAt)
        }
    }

    /// Brings the target close to the source, for one schema.
    private mutating func prepare() throws(MoveError) {
        let described: MoveFields = try source.run(.schema, ["ticket": .uint(ticket)])
        (schema, digest) = (described["schema"], described["digest"])
        progress.consistentLSN = max(progress.consistentLSN, try described.count("lsn"))
        // The entries of a record depend on the schema.
        progress.offset = 0
        try synchronize()
        while !progress.uncopied.names.isEmpty {
            try report(.copying, progress)
            try copyChunk()
            for _ in 0..<Self.logChunkCountMax { if try follow() { break } }
        }
        try follow(through: progress.consistentLSN, .following)
        // An index that the source is building ends with another schema.
        while try synchronize() > 0 || schema["building"] != 0 {
            let end: ContinuousClock.Instant = .now + .milliseconds(100)
            repeat {
                try report(.indexing, progress)
                if try follow() { usleep(20_000) }
            } while progress.offset > 0 || .now < end
        }
        while !progress.unverified.names.isEmpty { try verifyChunk() }
        let (first, least, most) = (ContinuousClock.now, Self.catchUpMax.lowerBound, Self.catchUpMax.upperBound)
        while true {
            let start: ContinuousClock.Instant = .now
            let share: Double = min(1, (start - first) / Self.patience)
            try report(share < 1 ? .following : .lagging, progress)
            if try follow(), .now - start <= least + (most - least) * share { return }
        }
    }

    private mutating func cutOver(_ fenced: MoveFields) throws(MoveError) -> Placement {
        let fence: LSN = try fenced.count("lsn")
        try follow(through: fence, .cuttingOver)
        let ready: MoveFields = try target.run(
            .ready,
            [
                "ticket": .uint(ticket), "schema": schema, "fence": .uint(fence), "consumers": fenced["consumers"],
                "merges_users": .bool(mergesUsers),
            ])
        let arguments: MessagePackValue = [
            "ticket": .uint(ticket), "digest": digest, "target": ready["placement"], "position": ready["position"],
        ]
        guard let released = try source.run(.release, arguments).placement() else { throw .refused("the source has no release") }
        return released
    }

    /// Sends the schema. Returns the number of indexes that are not ready on the target.
    @discardableResult
    private mutating func synchronize() throws(MoveError) -> UInt64 {
        let response: MoveFields = try target.run(
            .schema,
            [
                "ticket": .uint(ticket), "schema": schema, "progress": progress.value, "restarts": .bool(restarts),
                "merges_users": .bool(mergesUsers),
            ])
        (progress, restarts) = (try response.progress() ?? progress, false)
        return try response.count("pending")
    }

    private func range(_ queue: MoveProgress.Queue, hashes: Bool = false) -> MessagePackValue {
        [
            "ticket": .uint(ticket), "digest": digest, "collection": .string(queue.names[0]), "after": .binary(queue.key),
            "hashes": .bool(hashes),
        ]
    }

    private mutating func copyChunk() throws(MoveError) {
        let chunk: MoveFields = try source.run(.scan, range(progress.uncopied))
        progress.uncopied.advance(to: try chunk.nextKey())
        progress.consistentLSN = max(progress.consistentLSN, try chunk.count("lsn"))
        progress.copiedCount += try chunk.count("count")
        try write(chunk)
    }

    /// Compares the hashes of one range of keys at the same LSN of the source.
    private mutating func verifyChunk() throws(MoveError) {
        try report(.verifying, progress)
        let range: MessagePackValue = range(progress.unverified, hashes: true)
        let original: MoveFields = try source.run(.scan, range)
        try follow(through: try original.count("lsn"), .verifying)
        guard try target.run(.hash, range)["hash"] == original["hash"] else {
            throw .refused("the copy of the collection '\(progress.unverified.names[0])' differs: abort the move and repeat it")
        }
        progress.unverified.advance(to: try original.nextKey())
    }

    private mutating func follow(through lsn: LSN, _ stage: Mover.Stage) throws(MoveError) {
        while progress.lsn < lsn {
            try report(stage, progress)
            let before: MoveProgress = progress
            try follow(through: lsn)
            if progress == before { usleep(1_000) }
        }
    }

    /// Applies one chunk of the WAL. Returns whether that was the end of it.
    @discardableResult
    private mutating func follow(through lsn: LSN? = nil) throws(MoveError) -> Bool {
        let retains: Bool = retainedAt.map { .now - $0 >= .seconds(1) } ?? true
        if retains { retainedAt = .now }
        let chunk: MoveFields = try source.run(
            .log,
            [
                "ticket": .uint(ticket), "digest": digest, "position": progress.position.token, "offset": .uint(progress.offset),
                "through": lsn.map { .uint($0) } ?? .null, "retains": .bool(retains),
            ])
        let before: MoveProgress = progress
        (progress.position, progress.offset) = (try chunk.position(), try chunk.count("offset"))
        if progress != before || lsn != nil { try write(chunk) }
        return try progress.lsn >= chunk.count("lsn")
    }

    /// Writes a chunk and then `progress`, in parts that fit the target's frames.
    private func write(_ chunk: MoveFields) throws(MoveError) {
        var rest: ArraySlice<UInt8> = try MoveError.reading { () throws(DocumentError) in try chunk.bytes("entries") }[...]
        repeat {
            let part: ArraySlice<UInt8> = rest.prefix(target.frameByteCountMax / 2)
            rest = rest.dropFirst(part.count)
            let arguments: MessagePackValue = [
                "ticket": .uint(ticket), "staged": .int(Int64(part.startIndex)),
                "progress": rest.isEmpty ? progress.value : .null,
            ]
            try target.run(.write, arguments, entries: part)
        } while !rest.isEmpty
    }
}
