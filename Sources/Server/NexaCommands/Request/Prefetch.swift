/// Software prefetching for pipelined requests: their documents are loaded into the CPU cache
/// before the requests execute.

import NexaDocuments
import NexaQuery
import NexaWire

extension Executor {
    /// Prefetches the documents that the requests at the front of `frames` read or update. Call it
    /// with all available input before executing the first frame, and again after the returned
    /// number of bytes. Returns 0 if there is at most one frame.
    ///
    /// Only a hint: it skips anything but a plain frame with a key in the most recently used
    /// collection. It takes the session's `database` because copying the session would cost four
    /// retains.
    package func prefetch(_ frames: UnsafeRawBufferPointer, in database: [UInt8]) -> Int {
        var position = 0
        for _ in 0..<Prefetcher.countMax {
            let rest = UnsafeRawBufferPointer(rebasing: frames[position...])
            guard let frame = Self.lookAhead.plainFrame(rest) else { break }
            // A single frame is executed at once, which leaves no time to load anything before.
            if position == 0, frame.byteCount == frames.count { return 0 }
            position += frame.byteCount
            if let names = KeyNames(frame) { note(names, database) }
        }
        worker.prefetcher.prefetch()
        return position
    }

    /// The same for single requests of several connections: announce each, up to `Prefetcher.countMax`, then call `prefetchAnnounced`. `input`
    /// must stay until then.
    package func announce(_ input: UnsafeRawBufferPointer, in database: [UInt8]) {
        guard let frame = Self.lookAhead.plainFrame(input), frame.byteCount == input.count, let names = KeyNames(frame) else {
            return
        }
        note(names, database)
    }

    package func prefetchAnnounced() { worker.prefetcher.prefetch() }

    /// The keys of the requests at the front of `frames`, whose first one has to wait for the disk.
    /// Nil if there is at most one. Overwrites `fields`.
    package func upcomingKeys(in frames: UnsafeRawBufferPointer, _ session: Session) -> UpcomingKeys? {
        guard let first = Self.lookAhead.plainFrame(frames), first.byteCount < frames.count else { return nil }
        let upcoming = UpcomingKeys()
        var rest: UnsafeRawBufferPointer = frames
        while !upcoming.keys.isFull, let frame = Self.lookAhead.plainFrame(rest), let (id, key) = target(of: frame, session) {
            upcoming.keys.append(key, in: id)
            rest = UnsafeRawBufferPointer(rebasing: rest[frame.byteCount...])
        }
        return upcoming.keys.count > 1 ? upcoming : nil
    }

    /// The collection and the key of a small request that looks up one document.
    private func target(of frame: Frame, _ session: Session) -> (collectionID: UInt32, key: Bytes)? {
        guard let type = frame.type, type == .read || type == .update || type == .delete, frame.payload.count <= 4096,
            fields.scan(frame.payload, type: type, acceptsCompact: session.features.contains(.compact)),
            let key = try? fields.requiredKey(""),
            let collection = try? lookUpCollection(session, create: false, missing: "", transaction: nil)
        else { return nil }
        return (collection.id, key)
    }

    private static let lookAhead = FrameParser()

    @inline(__always)
    private func note(_ names: KeyNames, _ database: [UInt8]) {
        let id: UInt32?
        if database.isEmpty {
            id = worker.lastCollectionID(database: Bytes(start: nil, count: 0), name: names.collection)
        } else {
            id = database.span.withUnsafeBytes { worker.lastCollectionID(database: $0, name: names.collection) }
        }
        if let id { worker.prefetcher.add(id, key: names.key) }
    }
}

/// The documents of pipelined requests. The pool thread that executes the first request reads the
/// blocks of all of them in parallel.
package final class UpcomingKeys {
    package var keys = DocumentKeys()
}

/// Collection and key of a request, read without a check of anything but the bounds.
private struct KeyNames {
    var collection = Bytes(start: nil, count: 0)
    var key = Bytes(start: nil, count: 0)

    /// Nil unless the payload begins with a short text under each of the two names.
    @inline(__always)
    init?(_ frame: Frame) {
        // Compares type bytes, because a table lookup costs more here than a wrong hint.
        switch frame.header.type {
        case MessageType.read.rawValue, MessageType.update.rawValue, MessageType.delete.rawValue: break
        default: return nil
        }
        let payload = frame.payload
        guard payload.count > 1, payload[0] & 0xF0 == 0x80 else { return nil }
        var position = 1
        for _ in 0..<2 {
            guard let name = Self.text(payload, &position), let value = Self.text(payload, &position) else { return nil }
            if name.isEqual(to: "collection") { collection = value } else if name.isEqual(to: "key") { key = value }
        }
        if collection.isEmpty || key.isEmpty { return nil }
    }

    @inline(__always)
    private static func text(_ payload: Bytes, _ position: inout Int) -> Bytes? {
        guard position < payload.count, payload[position] & 0xE0 == 0xA0 else { return nil }
        let start = position + 1
        position = start + Int(payload[position] & 0x1F)
        return position <= payload.count ? Bytes(rebasing: payload[start..<position]) : nil
    }
}
