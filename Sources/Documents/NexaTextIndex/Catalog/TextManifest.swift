import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// The segments of a text index. Every change to them rewrites this entry in the same log record,
/// so the manifest at a snapshot and the deltas from `deltaStart` on are the whole index.
///
///     MessagePack map {format, analyzer, segments: [[id, documents, length, pages, bytes,
///                      deleted documents, deleted length]...], delta_start, build_start?, merging?}
package struct TextManifest: Sendable {
    package struct Segment: Sendable, Equatable {
        /// The next LSN at the time the segment was begun, so an id is never reused.
        package var id: UInt64
        /// These two include the deleted documents.
        package var documentCount: Int = 0
        package var totalLength: Int = 0
        package var pageCount: Int = 0
        package var byteCount: Int = 0
        package var deletedCount: Int = 0
        package var deletedLength: Int = 0

        package init(id: UInt64) { self.id = id }

        package var liveCount: Int { documentCount - deletedCount }
    }

    private static let format: Int64 = 1

    /// Of the analyzer that produced the segments.
    package var fingerprint: UInt64
    package var segments: [Segment] = []
    /// All deltas below this generation and key are folded and deleted.
    package var deltaStart: [UInt8] = []
    /// The lowest document key that the build has yet to read; nil once the index is complete.
    package var buildStart: [UInt8]?
    /// The id of an incomplete segment that a merge writes.
    package var merging: UInt64?
    /// The LSN of the stored entry.
    package var lsn: LSN = 0

    package init(fingerprint: UInt64, isBuilding: Bool) {
        self.fingerprint = fingerprint
        buildStart = isBuilding ? [] : nil
    }

    /// Nil if the index does not exist at `lsn`.
    package static func read(_ index: TextIndex, _ reader: Reader, at lsn: LSN) throws(DocumentError) -> TextManifest? {
        guard let stored: StoredValue = try stored(index, reader, at: lsn) else { return nil }
        guard let map = try? MessagePackValue(decoding: UnsafeRawBufferPointer(rebasing: stored.bytes.dropFirst())) else {
            throw index.damage
        }
        guard map["format"]?.intValue == format else { throw index.unusable("has the format of a newer release") }
        guard var manifest = TextManifest(map) else { throw index.damage }
        manifest.lsn = stored.lsn
        return manifest
    }

    /// Whether this is still the stored manifest. Stable while the caller holds any key latch.
    package func isCurrent(_ index: TextIndex, _ reader: Reader) throws(DocumentError) -> Bool {
        try Self.stored(index, reader, at: .max)?.lsn == lsn
    }

    package func put(of index: TextIndex, to batch: WriteBatch) {
        let rows: [MessagePackValue] = segments.map {
            let row: [Int] = [
                Int($0.id), $0.documentCount, $0.totalLength, $0.pageCount, $0.byteCount, $0.deletedCount, $0.deletedLength,
            ]
            return .array(row.map { .int(Int64($0)) })
        }
        var entries: [MessagePackValue.Entry] = [
            .init("format", .int(Self.format)), .init("analyzer", .int(Int64(bitPattern: fingerprint))),
            .init("segments", .array(rows)), .init("delta_start", .binary(deltaStart)),
        ]
        if let buildStart { entries.append(.init("build_start", .binary(buildStart))) }
        if let merging { entries.append(.init("merging", .int(Int64(merging)))) }
        MessagePackValue.map(entries).encoded().withUnsafeBytes { value in
            TextKey.prefix(.manifest, of: index.id).withUnsafeBytes { TextKey.put(value, as: $0, to: batch) }
        }
    }

    private static func stored(_ index: TextIndex, _ reader: Reader, at lsn: LSN) throws(DocumentError) -> StoredValue? {
        let key: [UInt8] = TextKey.prefix(.manifest, of: index.id)
        return try DocumentError.mapping { () throws(StorageError) in
            try key.span.withUnsafeBytes { key throws(StorageError) in try reader.get(key, at: lsn) }
        }
    }

    private init?(_ map: MessagePackValue) {
        guard let analyzer: Int64 = map["analyzer"]?.intValue, case .array(let rows)? = map["segments"],
            case .binary(let start)? = map["delta_start"]
        else { return nil }
        fingerprint = UInt64(bitPattern: analyzer)
        deltaStart = start
        if case .binary(let start)? = map["build_start"] { buildStart = start }
        merging = map["merging"]?.intValue.flatMap(UInt64.init(exactly:))
        for row: MessagePackValue in rows {
            guard case .array(let items) = row else { return nil }
            let numbers: [Int] = items.map { Int($0.intValue ?? -1) }
            guard numbers.count >= 7, numbers.allSatisfy({ (0..<1 << 56).contains($0) }), (1..<1 << 24).contains(numbers[1]),
                (4..<1 << 24).contains(numbers[3]), numbers[5] <= numbers[1], numbers[6] <= numbers[2]
            else { return nil }
            var segment = Segment(id: UInt64(numbers[0]))
            (segment.documentCount, segment.totalLength, segment.pageCount) = (numbers[1], numbers[2], numbers[3])
            (segment.byteCount, segment.deletedCount, segment.deletedLength) = (numbers[4], numbers[5], numbers[6])
            segments.append(segment)
        }
    }
}
