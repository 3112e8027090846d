import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaWire
import Synchronization

/// Turns changes into the CHANGE_EVENT frames of one subscription. It holds no position.
///
/// `@unchecked Sendable`: one thread at a time uses it, apart from `visibility` and `tenancy`.
package final class EventWriter: @unchecked Sendable {
    /// A turn ends after the event with which it has written this many bytes.
    package static let turnByteCount: Int = 64 << 10
    /// On an event loop, a turn evaluates filters on about this many bytes.
    private static let turnWork: Int = 4 << 20

    package let selector: ChangeSelector
    package let format: EventFormat
    package let requestID: UInt32?
    /// Updated by the event loop, also while a pool thread has the writer.
    package let visibility: Mutex<DatabaseVisibility>
    /// Set for a restricted user, like `visibility`.
    package let tenancy = Mutex<DatabaseTenancy?>(nil)
    private let parts: EventFormat.Parts
    private let weight: Int
    private let compresses: Bool
    private let frameByteCountMax: Int

    package init(
        _ selector: ChangeSelector, _ format: EventFormat, showsBeforeImages: Bool = true, requestID: UInt32? = nil,
        visibility: DatabaseVisibility = .all, compresses: Bool = false, frameByteCountMax: Int = .max
    ) {
        (self.selector, self.format, self.requestID, self.compresses) = (selector, format, requestID, compresses)
        self.visibility = Mutex(visibility)
        self.frameByteCountMax = frameByteCountMax
        parts = showsBeforeImages ? .all : .description
        weight = selector.weight
    }

    /// One turn on an event loop, over changes in memory.
    package func write(_ backlog: ChangeWindow.Backlog, from start: StreamPosition, to output: OutputBytes) -> StreamTurn {
        var turn = StreamTurn(start)
        if let outcome = tenancy.withLock({ $0.flatMap { Self.edge(of: $0, at: start.log.nextLSN) } }) {
            return turn.ending(outcome)
        }
        var (work, end) = (0, output.byteCount + Self.turnByteCount)
        for segment in backlog.segments {
            let entries: ContiguousArray<ChangeChunk.Entry> = segment.chunk.entries
            for place in segment.places where start.log.precedes(entries[Int(place)].position) {
                let entry: ChangeChunk.Entry = entries[Int(place)]
                let cost: Int = (entry.change.byteCount + 256) * weight
                if cost > Self.turnWork { return turn.ending(.needsPool) }
                guard write(entry.change, at: entry.position, &turn, to: output) else { return turn }
                work += cost
                if output.byteCount >= end || work >= Self.turnWork { return turn }
            }
        }
        guard let last = backlog.end else { return turn }
        if !last.precedes(turn.position.log), last.nextLSN > turn.position.log.nextLSN || last.chain != 0 {
            turn.position.log = last
        }
        return turn.ending(.caughtUp)
    }

    /// The rare streams near either end of their tenancy are left to `CatchUp`.
    private static func edge(of tenancy: DatabaseTenancy, at lsn: LSN) -> StreamTurn.Outcome? {
        if let end = tenancy.endLSN { return lsn > end ? .tenancyEnded : .needsPool }
        return tenancy.past(from: lsn) == .clear ? nil : .needsPool
    }

    /// Writes the event of a change, if it has one, and moves `turn` behind it. Returns false if
    /// the turn has to end.
    func write(_ change: Change, at position: ChangePosition, _ turn: inout StreamTurn, to output: OutputBytes) -> Bool {
        do throws(DocumentError) {
            let next = StreamPosition(position, scanKey: turn.position.scanKey, generation: turn.position.generation)
            if case .release = change.kind, selector.scope.database != nil { throw redirect(after: change, next) }
            switch try selector.select(change, scanKey: next.scanKey) {
            case .skip: break
            case .report(let change): if try report(change, at: next, to: output) { turn.eventCount += 1 }
            case .rescan:
                turn.position = StreamPosition(position, scanKey: [], generation: next.generation)
                return false
            }
            turn.position = next
            return true
        } catch {
            turn.outcome = .failed(error)
            return false
        }
    }

    /// Ends a stream at the release of its database, with the token that continues it on the new owner.
    private func redirect(after release: Change, _ position: StreamPosition) -> DocumentError {
        guard let placement = Placement(stored: release.note, at: 0) else {
            return DocumentError(.corruption, "The placement of a database cannot be read; run `nexadb check`")
        }
        guard var next = placement.continuation else { return Placement.lostHistory }
        next.scanKey = position.scanKey
        var error: DocumentError = placement.redirect(release.database)
        error.details.append(.init("resume_token", token(at: next)))
        return error
    }

    /// Returns false if `event_filters` reject the event.
    func report(_ change: Change, at position: StreamPosition, to output: OutputBytes) throws(DocumentError) -> Bool {
        var change: Change = change
        if case .renameCollection = change.kind { change = change.hidingNames(unless: visibility.withLock { $0 }.shows) }
        if let filter = selector.eventFilter {
            let start: Int = output.byteCount
            EventFormat(subscription: format.subscription, shape: format.shape).append(
                change, at: position, parts: parts, to: output)
            change.isExcluded = !filter.matches(UnsafeRawBufferPointer(rebasing: output.bytes[start...]))
            output.truncate(to: start)
            try filter.expressions?.check()
            // A drop or rename is sent anyway: it removes documents that the subscriber may hold.
            if change.isExcluded, change.kind.operation != nil { return false }
        }
        // An event is one frame of the size limit known to client and node.
        var parts: EventFormat.Parts = parts
        while true {
            let mark = output.beginFrame(.changeEvent, requestID: requestID)
            format.append(change, at: position, parts: parts, to: output)
            if output.payloadByteCount(since: mark) <= frameByteCountMax {
                if compresses { output.endFrameCompressed(mark, codec: .liblz4) } else { output.endFrame(mark) }
                return true
            }
            output.abandonFrame(mark)
            // Without its description an update reads as a replacement, which is as true.
            guard parts.remove(.description) != nil else { throw tooLarge(change, at: position) }
        }
    }

    /// The token is not named `resume_token`, with which a client might resume by itself.
    private func tooLarge(_ change: Change, at position: StreamPosition) -> DocumentError {
        DocumentError(
            .resultTooLarge,
            "The event of document '\(change.key.idText)' exceeds \(frameByteCountMax) bytes (max-frame): resume with a "
                + "projection or without before-images, raise max-frame, or resume after 'skip_token' to omit the event",
            details: [
                .init("limit", .int(Int64(frameByteCountMax))), .init("id", MessagePackValue(key: change.key)),
                .init("skip_token", token(at: position)),
            ])
    }

    func token(at position: StreamPosition) -> MessagePackValue {
        .binary(ResumeToken.encode(position, scope: format.consumerScope))
    }

    package func write(marker: StaticString, at position: StreamPosition, to output: OutputBytes) {
        let mark = output.beginFrame(.changeEvent, requestID: requestID)
        format.append(marker: marker, at: position, to: output)
        output.endFrame(mark)
    }
}
