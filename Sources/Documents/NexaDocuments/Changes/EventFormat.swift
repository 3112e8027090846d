import NexaDocumentModel
import NexaSystem
import NexaWire

/// A projection that cannot fail.
package protocol EventProjection: AnyObject {
    func appendEvent(_ document: DocumentView, to output: OutputBytes, shape: DocumentShape)
    /// Whether any part of the top-level field is kept.
    func keeps(_ name: UnsafeRawBufferPointer) -> Bool
}

/// Encodes the payloads of one subscription's CHANGE_EVENTs. Without a projection, documents are
/// copied as they are stored.
package struct EventFormat {
    /// The optional parts of an event.
    package struct Parts: OptionSet, Sendable {
        package let rawValue: UInt8
        package init(rawValue: UInt8) { self.rawValue = rawValue }

        package static var description: Parts { Parts(rawValue: 1) }
        package static var before: Parts { Parts(rawValue: 2) }
        package static var all: Parts { Parts(rawValue: 3) }
    }

    package var subscription: UInt64
    package var shape: DocumentShape
    package var projection: (any EventProjection)?
    /// Set if the stream began at a consumer's position. Its tokens then have it.
    package var consumerScope: ConsumerScope?

    package init(subscription: UInt64, shape: DocumentShape, projection: (any EventProjection)? = nil) {
        (self.subscription, self.shape, self.projection) = (subscription, shape, projection)
    }

    /// `position` is the one behind the change.
    package func append(_ change: Change, at position: StreamPosition, parts: Parts = .all, to output: OutputBytes) {
        let document: DocumentView? = change.document
        let before: DocumentView? = parts.contains(.before) ? change.before : nil
        let describes: Bool = change.kind == .update && parts.contains(.description) && ChangeNote.describesUpdate(change.note)
        var count: Int = change.key.isEmpty && change.newName == nil ? 7 : 8
        count += (document == nil ? 0 : 1) + (before == nil ? 0 : 1) + (describes ? 1 : 0)
        count += (change.cause == nil ? 0 : 1) + (change.isExcluded ? 1 : 0)
        output.writeMapHeader(count)
        appendHead(of: change, to: output)
        if let document {
            output.writeString("fullDocument")
            append(document, to: output)
        }
        if describes, let document = change.document { appendDescription(of: document, change.note, to: output) }
        if let before {
            output.writeString("fullDocumentBeforeChange")
            append(before, to: output)
        }
        appendPosition(position, to: output)
    }

    /// An event without a change: `heartbeat` or `ready`.
    package func append(marker: StaticString, at position: StreamPosition, to output: OutputBytes) {
        output.writeMapHeader(6)
        output.writeString("operationType")
        output.writeString(marker)
        output.writeString("timestamp")
        output.writeDouble(Double(WallClock.system.microseconds()) / 1e6)
        appendPosition(position, to: output)
    }

    /// The last four fields of every event.
    package func appendPosition(_ position: StreamPosition, to output: OutputBytes) {
        output.writeString("subscription")
        output.writeUInt(subscription)
        output.writeString("resume_token")
        ResumeToken.withBytes(of: position, scope: consumerScope) { output.writeBin($0) }
        output.writeString("epoch")
        output.writeUInt(position.log.record.epoch)
        output.writeString("lsn")
        output.writeUInt(position.log.record.lsn)
    }

    private func appendHead(of change: Change, to output: OutputBytes) {
        output.writeString("operationType")
        output.writeString(change.kind.rawValue)
        output.writeString("ns")
        Self.appendName(change.database, change.collection, to: output)
        if let name = change.newName {
            output.writeString("to")
            Self.appendName(name.database, name.collection, to: output)
        }
        output.writeString("timestamp")
        output.writeDouble(Double(change.time ?? WallClock.system.microseconds()) / 1e6)
        if let cause = change.cause {
            output.writeString("cause")
            output.writeString(cause.rawValue)
        }
        if change.isExcluded {
            output.writeString("excluded")
            output.writeBool(true)
        }
        guard !change.key.isEmpty else { return }
        output.writeString("documentKey")
        output.writeMapHeader(1)
        output.writeString("_id")
        output.writeID(key: change.key)
    }

    private static func appendName(_ database: String, _ collection: String?, to output: OutputBytes) {
        output.writeMapHeader(collection == nil ? 1 : 2)
        output.writeString("db")
        output.writeString(database)
        guard let collection else { return }
        output.writeString("coll")
        output.writeString(collection)
    }

    private func append(_ document: DocumentView, to output: OutputBytes) {
        if let projection {
            projection.appendEvent(document, to: output, shape: shape)
        } else {
            document.append(to: output, shape: shape)
        }
    }

    // MARK: updateDescription

    private func appendDescription(of document: DocumentView, _ note: UnsafeRawBufferPointer, to output: OutputBytes) {
        let removed = ChangeNote.removed(in: note, fieldCount: (FieldWalk(document.bytes)?.fieldCount ?? 3) - 3)
        var (names, arrays): ([ValueBytes], [(path: ValueBytes, size: ValueBytes)]) = ([], [])
        if !removed.names.isEmpty {
            var walk = ElementWalk(removed.names)
            while let name = walk.next() { if projection?.keeps(name.textBytes ?? .none) != false { names.append(name) } }
        }
        if var walk = FieldWalk(removed.arrays) {
            while walk.next() {
                let field = UnsafeRawBufferPointer(rebasing: walk.name.prefix { $0 != UInt8(ascii: ".") })
                if projection?.keeps(field) != false { arrays.append((walk.name, walk.value)) }
            }
        }
        output.writeString("updateDescription")
        output.writeMapHeader(1 + (names.isEmpty ? 0 : 1) + (arrays.isEmpty ? 0 : 1))
        output.writeString("updatedFields")
        if let projection {
            let fields = OutputBytes()
            Self.appendUpdatedFields(of: document, note, to: fields)
            projection.appendEvent(
                DocumentView(key: document.key, bytes: fields.bytes, flags: [], revision: document.revision), to: output,
                shape: [])
            withExtendedLifetime(fields) {}
        } else {
            Self.appendUpdatedFields(of: document, note, to: output)
        }
        if !names.isEmpty {
            output.writeString("removedFields")
            output.writeArrayHeader(names.count)
            for name in names { output.append(name) }
        }
        guard !arrays.isEmpty else { return }
        output.writeString("truncatedArrays")
        output.writeArrayHeader(arrays.count)
        for (path, size) in arrays {
            output.writeMapHeader(2)
            output.writeString("field")
            output.writeString(bytes: path)
            output.writeString("newSize")
            output.append(size)
        }
    }

    /// The fields that the note marks, as they are now.
    private static func appendUpdatedFields(of document: DocumentView, _ note: UnsafeRawBufferPointer, to output: OutputBytes) {
        func each(_ body: (UnsafeRawBufferPointer) -> Void) {
            // The server's own three come first.
            guard var walk = FieldWalk(document.bytes), walk.next(), walk.next(), walk.next() else { return }
            var place = 0
            while walk.next() {
                if ChangeNote.isMarked(place, in: note) { body(walk.entry) }
                place += 1
            }
        }
        var count = 0
        each { _ in count += 1 }
        output.writeMapHeader(count)
        each { output.append($0) }
    }
}
