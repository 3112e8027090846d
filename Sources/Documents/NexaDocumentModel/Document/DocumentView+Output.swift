import NexaWire

/// Writes a stored document into an answer, in the shape of a dialect. The stored bytes are copied; at most the map header
/// changes, a field is left out, and `id` or `_rev` is added.
extension DocumentView {
    /// Appends the document as one MessagePack map.
    package func append(to output: OutputBytes, shape: DocumentShape) {
        if shape.rawValue == DocumentShape.addsID.rawValue, flags.rawValue & DocumentFlags.ownID.rawValue == 0,
            appendSmall(to: output)
        {
            return
        }
        if shape.contains(.dropsTimes) { return appendWithoutTimes(to: output, addsRevision: shape.contains(.addsRevision)) }
        let addsID = shape.contains(.addsID) && !flags.contains(.ownID)
        let dropsVector = shape.contains(.dropsVector) && flags.contains(.vector)
        let addsRevision = shape.contains(.addsRevision)
        guard addsID || dropsVector || addsRevision, let walk = FieldWalk(bytes) else {
            output.append(bytes)
            return
        }
        let dropped = dropsVector ? vectorEntry() : 0..<0
        let change = (addsID ? 1 : 0) + (addsRevision ? 1 : 0) - (dropped.isEmpty ? 0 : 1)
        output.writeMapHeader(walk.fieldCount + change)
        if addsID {
            output.writeString("id")
            output.writeID(key: key)
        }
        if dropped.isEmpty {
            output.append(UnsafeRawBufferPointer(rebasing: bytes[walk.bodyStart...]))
        } else {
            output.append(UnsafeRawBufferPointer(rebasing: bytes[walk.bodyStart..<dropped.lowerBound]))
            output.append(UnsafeRawBufferPointer(rebasing: bytes[dropped.upperBound...]))
        }
        if addsRevision {
            output.writeString("_rev")
            output.writeUInt(lsn)
        }
    }

    /// The usual case, with one check for room in the output: adds `id`, equal to `_id`, in front of a document with a short
    /// string as key and at most 14 fields. False for other documents: then nothing was written.
    @inline(__always)
    private func appendSmall(to output: OutputBytes) -> Bool {
        let head = bytes[0]
        guard head & 0xF0 == 0x80, head != 0x8F, key.count < 32, !DocumentKey.isTyped(key) else { return false }
        output.append(atMost: bytes.count + 4 + key.count) { target in
            target.storeBytes(of: head + 1, as: UInt8.self)
            // The texts `id` and the key.
            target.storeBytes(of: (0xA269_64A0 | UInt32(key.count)).bigEndian, toByteOffset: 1, as: UInt32.self)
            (target + 5).copyMemory(from: key.baseAddress!, byteCount: key.count)
            let rest = target + 5 + key.count
            rest.copyMemory(from: bytes.baseAddress! + 1, byteCount: bytes.count - 1)
            return rest + bytes.count - 1
        }
        return true
    }

    /// Copies the two runs around the server's times. A row that an index has covered may lack them.
    @inline(never)
    func appendWithoutTimes(to output: OutputBytes, addsRevision: Bool) {
        guard let walk = FieldWalk(bytes) else { return output.append(bytes) }
        let times: Range<Int> = StoredLayout(bytes)?.timeEntries ?? bytes.count..<bytes.count
        output.writeMapHeader(walk.fieldCount - (times.isEmpty ? 0 : 2) + (addsRevision ? 1 : 0))
        output.append(UnsafeRawBufferPointer(rebasing: bytes[walk.bodyStart..<times.lowerBound]))
        output.append(UnsafeRawBufferPointer(rebasing: bytes[times.upperBound...]))
        if addsRevision {
            output.writeString("_rev")
            output.writeUInt(lsn)
        }
    }

    private func vectorEntry() -> Range<Int> {
        guard var walk = FieldWalk(bytes) else { return 0..<0 }
        while walk.next() {
            if walk.isNamed("vector") { return walk.entryStart..<walk.position }
        }
        return 0..<0
    }
}
