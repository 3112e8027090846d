import NexaWire

/// Fields that responses show but documents do not store. A stored field of the same name takes
/// precedence. Index entries hold stored fields only.
package struct ComputedFields: OptionSet, Sendable {
    package let rawValue: UInt8

    package init(rawValue: UInt8) { self.rawValue = rawValue }

    /// No field, but the zone of the server's times.
    package static var zones: ComputedFields { ComputedFields(rawValue: 1) }
    /// `_rev`, the `Revision` of the last write.
    package static var revision: ComputedFields { ComputedFields(rawValue: 2) }
    /// No field, but the removal of the server's times. It excludes the other members.
    package static var withoutTimes: ComputedFields { ComputedFields(rawValue: 4) }
}

extension ComputedFields {
    /// The fields that the requests of a dialect can name.
    package init(availableIn shape: DocumentShape) {
        self = shape.contains(.dropsTimes) ? [] : .revision
    }

    /// What every document needs on its way into an expression, whichever fields that names.
    package init(impliedBy shape: DocumentShape) { self = shape.contains(.dropsTimes) ? .withoutTimes : .zones }

    /// Without `zones` if a reader of only these top-level fields cannot see them; nil: all fields.
    package func needed(for fields: [[UInt8]]?) -> ComputedFields {
        let readsTime: Bool = fields?.contains { $0.withUnsafeBytes(FilterSubject(times: .stored).holdsTime) } ?? true
        return readsTime ? self : subtracting(.zones)
    }

    /// The field at this path; empty for any other path.
    @inline(__always)
    package init(path: some Swift.Collection<UInt8>) {
        self = path.count == 4 && path.elementsEqual("_rev".utf8) ? .revision : []
    }

    /// The fields that the expressions within `value` name. Sets `readsRoot` if one is `$$ROOT`.
    package init(readBy value: ValueBytes, readsRoot: inout Bool) {
        self = []
        if let text = value.textBytes {
            if text.elementsEqual("$$ROOT".utf8) { readsRoot = true }
            for prefix in ["$", "$$ROOT.", "$$CURRENT."] where text.starts(with: prefix.utf8) {
                formUnion(ComputedFields(path: text.dropFirst(prefix.utf8.count)))
            }
        } else if var walk = FieldWalk(value) {
            while walk.next() {
                if !walk.isNamed("$literal") { formUnion(ComputedFields(readBy: walk.value, readsRoot: &readsRoot)) }
                // These operators name fields of the row without a `$`.
                if walk.isNamed("$getField"), let name = (findValue("field", in: walk.value) ?? walk.value).textBytes {
                    formUnion(ComputedFields(path: name))
                }
                if findValue("output", in: walk.value) != nil,
                    var keys = findValue("sortBy", in: walk.value).flatMap(FieldWalk.init)
                {
                    while keys.next() { formUnion(ComputedFields(path: keys.name)) }
                }
            }
        } else {
            var elements = ElementWalk(value)
            while let element = elements.next() { formUnion(ComputedFields(readBy: element, readsRoot: &readsRoot)) }
        }
    }

    /// Those of the fields that `document` does not store.
    package func missing(from document: DocumentView) -> ComputedFields {
        var missing = self
        if contains(.revision), var walk = FieldWalk(document.bytes) {
            while walk.next() { if walk.isNamed("_rev") { missing.remove(.revision) } }
        }
        return missing
    }

    /// Whether `entry` is the `_rev` that a response added to `document`. A program that writes the
    /// document back must not store it: a stored `_rev` would hide all later revisions from filters.
    /// Throws for a stale one.
    static func isRevision(_ entry: UnsafeRawBufferPointer, of document: DocumentView) throws(DocumentError) -> Bool {
        var reader = MessagePackReader(entry)
        guard let name = try? reader.readStringBytes(), ComputedFields(path: name) == .revision else { return false }
        guard let given: UInt64 = try? reader.readUInt64(), !revision.missing(from: document).isEmpty else { return false }
        try check(revision: given, current: document.revision)
        return true
    }

    /// A stale revision cannot be told from a program's own counter, so it is neither stored nor
    /// dropped. It is no CONFLICT, which a program with such a counter would retry forever.
    static func check(revision given: UInt64, current: UInt64) throws(DocumentError) {
        guard given != current else { return }
        let message: String =
            "'_rev' \(given) is not the revision of the document: read it again, or omit '_rev'"
            + " (a counter of that name starts in an insert or with $inc)"
        throw DocumentError(.badUpdate, message, details: [.init("path", "_rev")])
    }

    /// The map of `document` with these fields: its own bytes if it stores them, otherwise a copy in
    /// `buffer`, which is valid until the next call. Costs one comparison if there are no fields.
    @inline(__always)
    package func added(to document: DocumentView, in buffer: inout OutputBytes?) -> UnsafeRawBufferPointer {
        isEmpty ? document.bytes : copy(document, to: &buffer)
    }

    @inline(never)
    private func copy(_ document: DocumentView, to buffer: inout OutputBytes?) -> UnsafeRawBufferPointer {
        let missing = missing(from: document)
        guard !missing.isEmpty, let walk = FieldWalk(document.bytes) else { return document.bytes }
        let output = buffer ?? OutputBytes()
        buffer = output
        output.removeAll()
        if contains(.withoutTimes) {
            assert(self == .withoutTimes, "a connection that hides the times computes no field")
            document.appendWithoutTimes(to: output, addsRevision: false)
            return output.bytes
        }
        output.writeMapHeader(walk.fieldCount + (missing.contains(.revision) ? 1 : 0))
        if contains(.zones) {
            output.appendZoned(document.bytes, from: walk.bodyStart)
        } else {
            output.append(UnsafeRawBufferPointer(rebasing: document.bytes[walk.bodyStart...]))
        }
        if missing.contains(.revision) {
            output.writeString("_rev")
            output.writeUInt(document.revision)
        }
        return output.bytes
    }
}
