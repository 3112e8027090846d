import NexaWire

/// Puts a stored value together: the server's own fields in front, then runs of bytes from the client's or the old document.
///
///     [ flags ][ map header ][ "_id" key ][ "_created_at" 26 bytes ][ "_updated_at" 26 bytes ][ run ][ run ] ...
///
/// The runs borrow their bytes; `write` copies each once, straight into the log payload. Runs that follow each other in memory
/// are joined. The splice is reused from write to write, and keeps the memory of its list.
package struct DocumentSplice {
    /// The largest stored document: one that a frame of the default size can carry.
    package static let documentByteCountMax = 16 << 20
    /// The deepest stored document: a row of a pipeline that `$out` or `$merge` has written.
    package static let storedDepthMax: Int = 128

    private var runs: ContiguousArray<UnsafeRawBufferPointer> = []
    private var runByteCount = 0
    private var fieldCount = 0

    package init() {}

    package mutating func begin() {
        // For the usual one or two runs, this costs a third of `removeAll`.
        while !runs.isEmpty { runs.removeLast() }
        runByteCount = 0
        fieldCount = 0
    }

    /// Frees a long list.
    package mutating func trim() {
        if runs.capacity > 4096 { self = DocumentSplice() }
    }

    /// Adds the bytes of `fieldCount` whole entries.
    @inline(__always)
    package mutating func append(_ run: UnsafeRawBufferPointer, fieldCount count: Int) {
        fieldCount += count
        guard let start = run.baseAddress, run.count > 0 else { return }
        runByteCount += run.count
        if let last = runs.last, last.baseAddress! + last.count == start {
            runs[runs.count - 1] = UnsafeRawBufferPointer(start: last.baseAddress, count: last.count + run.count)
        } else {
            runs.append(run)
        }
    }

    /// Removes the `_rev` that a response has added to `old`, so that writing back what was read
    /// changes nothing. Throws if it is stale. The runs must consist of whole entries.
    @inline(never)
    package mutating func removeRevision(of old: DocumentView) throws(DocumentError) {
        for index in runs.indices {
            let run = runs[index]
            var reader = MessagePackReader(run)
            var start = 0
            while reader.position < run.count, (try? reader.skipValue()) != nil, (try? reader.skipValue()) != nil {
                defer { start = reader.position }
                let entry = UnsafeRawBufferPointer(rebasing: run[start..<reader.position])
                guard try ComputedFields.isRevision(entry, of: old) else { continue }
                runs.remove(at: index)
                if reader.position < run.count {
                    runs.insert(UnsafeRawBufferPointer(rebasing: run[reader.position...]), at: index)
                }
                if start > 0 { runs.insert(UnsafeRawBufferPointer(rebasing: run[..<start]), at: index) }
                runByteCount -= reader.position - start
                fieldCount -= 1
                return
            }
        }
    }

    /// Whether the runs are the user's fields of `document` as they are stored.
    package func isBody(of document: DocumentView) -> Bool {
        guard let layout = StoredLayout(document.bytes), layout.fieldCount == fieldCount + 3,
            document.bytes.count - layout.userFieldsStart == runByteCount
        else { return false }
        var position = layout.userFieldsStart
        for run in runs {
            guard areEqual(run, UnsafeRawBufferPointer(rebasing: document.bytes[position..<position + run.count])) else {
                return false
            }
            position += run.count
        }
        return true
    }

    /// Bytes of the stored value, flags included.
    package func valueByteCount(key: UnsafeRawBufferPointer) -> Int {
        1 + StoredLayout.mapHeaderByteCount(fieldCount + 3) + StoredLayout.ownFieldsByteCount(key: key)
            + runByteCount
    }

    /// Writes the stored value; `target` has exactly `valueByteCount` bytes, the timestamps have 26 each.
    package func write(
        to target: UnsafeMutableRawBufferPointer, flags: DocumentFlags, key: UnsafeRawBufferPointer,
        createdAt: UnsafeRawPointer, updatedAt: UnsafeRawPointer
    ) {
        guard let base = target.baseAddress, let keyBase = key.baseAddress else { preconditionFailure("empty value or key") }
        var cursor = base
        cursor.storeBytes(of: flags.rawValue, as: UInt8.self)
        cursor += 1
        cursor += StoredLayout.writeMapHeader(fieldCount + 3, to: cursor)
        cursor += StoredLayout.writeName("_id", to: cursor)
        if DocumentKey.isTyped(key) {
            cursor += DocumentKey.writeTypedID(key, to: cursor)
        } else {
            cursor += StoredLayout.writeStringHeader(key.count, to: cursor)
            cursor.copyMemory(from: keyBase, byteCount: key.count)
            cursor += key.count
        }
        cursor += StoredLayout.writeName("_created_at", to: cursor)
        cursor += StoredLayout.writeTimestamp(createdAt, to: cursor)
        cursor += StoredLayout.writeName("_updated_at", to: cursor)
        cursor += StoredLayout.writeTimestamp(updatedAt, to: cursor)
        for run in runs {
            cursor.copyMemory(from: run.baseAddress!, byteCount: run.count)
            cursor += run.count
        }
        precondition(cursor - base == target.count, "a spliced document has the size that was announced")
    }
}
