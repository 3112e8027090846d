import NexaWire

/// Writes a stored document into a response, in the shape of a dialect. The stored bytes are copied,
/// and the times get their zone. At most the map header changes, a field is left out, and `id` or
/// `_rev` is added.
extension DocumentView {
    /// Appends the document as one MessagePack map.
    package func append(to output: OutputBytes, shape: DocumentShape) {
        let addsID: Bool = shape.rawValue & DocumentShape.addsID.rawValue != 0 && !flags.contains(.ownID)
        guard shape.rawValue & ~DocumentShape.addsID.rawValue == 0, let idByteCount: Int = StoredLayout.shortIDByteCount(bytes)
        else { return appendReshaped(to: output, shape: shape, addsID: addsID) }
        appendSmall(to: output, idByteCount: idByteCount, addsID: addsID)
    }

    /// The usual case, with one check for room and one call. The id is copied as 32 bytes: the times
    /// behind it make the excess readable, and then overwrite it.
    @inline(__always)
    private func appendSmall(to output: OutputBytes, idByteCount: Int, addsID: Bool) {
        let source: UnsafeRawPointer = bytes.baseAddress.unsafelyUnwrapped
        let times: UnsafeRawPointer = source + 5 + idByteCount
        let restCount: Int = bytes.count &- 5 &- idByteCount &- 2 * StoredLayout.timestampFieldByteCount
        output.append(atMost: bytes.count &+ 5 &+ idByteCount) { start in
            start.storeBytes(of: source.load(as: UInt8.self) &+ (addsID ? 1 : 0), as: UInt8.self)
            var target: UnsafeMutableRawPointer = start + 1
            if addsID {
                target += StoredLayout.writeName("id", to: target)
                target.copyMemory(from: source + 5, byteCount: 32)
                target += idByteCount
            }
            target.copyMemory(from: source + 1, byteCount: 4 + 32)
            target = StoredLayout.writeZoned(times, to: target + 4 + idByteCount)
            target = StoredLayout.writeZoned(times + StoredLayout.timestampFieldByteCount, to: target)
            target.copyMemory(from: times + 2 * StoredLayout.timestampFieldByteCount, byteCount: restCount)
            return target + restCount
        }
    }

    @inline(never)
    private func appendReshaped(to output: OutputBytes, shape: DocumentShape, addsID: Bool) {
        let dropsVector = shape.contains(.dropsVector) && flags.contains(.vector)
        let addsRevision = shape.contains(.addsRevision)
        if shape.contains(.dropsTimes) {
            return appendWithoutTimes(to: output, addsRevision: addsRevision, dropsVector: dropsVector)
        }
        guard addsID || dropsVector || addsRevision, let walk = FieldWalk(bytes) else { return output.appendZoned(bytes) }
        let dropped = dropsVector ? vectorEntry() : bytes.count..<bytes.count
        let change = (addsID ? 1 : 0) + (addsRevision ? 1 : 0) - (dropped.isEmpty ? 0 : 1)
        output.writeMapHeader(walk.fieldCount + change)
        if addsID {
            output.writeString("id")
            output.writeID(key: key)
        }
        output.appendZoned(UnsafeRawBufferPointer(rebasing: bytes[..<dropped.lowerBound]), from: walk.bodyStart)
        output.append(UnsafeRawBufferPointer(rebasing: bytes[dropped.upperBound...]))
        if addsRevision {
            output.writeString("_rev")
            output.writeUInt(revision)
        }
    }

    /// Copies the runs around the server's times and the vector. A row that an index has covered may
    /// lack the times.
    @inline(never)
    func appendWithoutTimes(to output: OutputBytes, addsRevision: Bool, dropsVector: Bool = false) {
        guard let walk = FieldWalk(bytes) else { return output.append(bytes) }
        let times: Range<Int> = StoredLayout(bytes)?.timeEntries ?? bytes.count..<bytes.count
        let vector: Range<Int> = dropsVector ? vectorEntry() : bytes.count..<bytes.count
        let (first, second) = times.lowerBound <= vector.lowerBound ? (times, vector) : (vector, times)
        let droppedCount: Int = (times.isEmpty ? 0 : 2) + (vector.isEmpty ? 0 : 1)
        output.writeMapHeader(walk.fieldCount - droppedCount + (addsRevision ? 1 : 0))
        output.append(UnsafeRawBufferPointer(rebasing: bytes[walk.bodyStart..<first.lowerBound]))
        output.append(UnsafeRawBufferPointer(rebasing: bytes[first.upperBound..<second.lowerBound]))
        if !second.isEmpty { output.append(UnsafeRawBufferPointer(rebasing: bytes[second.upperBound...])) }
        if addsRevision {
            output.writeString("_rev")
            output.writeUInt(revision)
        }
    }

    private func vectorEntry() -> Range<Int> {
        guard var walk = FieldWalk(bytes) else { return bytes.count..<bytes.count }
        while walk.next() {
            if walk.isNamed("vector") { return walk.entryStart..<walk.position }
        }
        return bytes.count..<bytes.count
    }
}

extension OutputBytes {
    /// Appends `map` from the offset `start` on, which is not behind its first entry, and gives the
    /// server's times their zone. `map` is a stored document or some of its fields.
    @inline(__always)
    package func appendZoned(_ map: UnsafeRawBufferPointer, from start: Int = 0) {
        guard let times: Range<Int> = StoredLayout(map)?.timeEntries else { return appendZoned(partial: map, from: start) }
        let source: UnsafeRawPointer = map.baseAddress!
        let (headCount, restCount) = (times.lowerBound &- start, map.count &- times.upperBound)
        append(atMost: map.count &+ 2) { target in
            // A copy of fixed size needs no call. The times are longer, so its excess is readable.
            if headCount <= 48 {
                target.copyMemory(from: source + start, byteCount: 48)
            } else {
                target.copyMemory(from: source + start, byteCount: headCount)
            }
            let second = StoredLayout.writeZoned(source + times.lowerBound, to: target + headCount)
            let rest = StoredLayout.writeZoned(source + times.lowerBound + StoredLayout.timestampFieldByteCount, to: second)
            rest.copyMemory(from: source + times.upperBound, byteCount: restCount)
            return rest + restCount
        }
    }

    /// An index or a selection of fields may have left one time, or none.
    @inline(never)
    private func appendZoned(partial map: UnsafeRawBufferPointer, from start: Int) {
        var start: Int = start
        if var walk = FieldWalk(map) {
            while walk.next() {
                guard StoredLayout.isTime(walk.entry) else { continue }
                append(UnsafeRawBufferPointer(rebasing: map[start..<walk.entryStart]))
                appendZoned(entry: walk.entry)
                start = walk.position
            }
        }
        append(UnsafeRawBufferPointer(rebasing: map[start...]))
    }

    /// Appends a top-level entry of a stored document as it is shown.
    @inline(__always)
    package func appendZoned(entry: UnsafeRawBufferPointer) {
        guard StoredLayout.isTime(entry) else { return append(entry) }
        append(atMost: entry.count + 1) { StoredLayout.writeZoned(entry.baseAddress!, to: $0) }
    }
}
