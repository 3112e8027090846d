// The content of a backup, stored as `backups/NAME.json`: JSON, followed by one line with the XXH3-64 of all bytes before that
// line.
//
//     {"format": "nexadb backup", "version": 1, "name": "...", "created": microseconds, "source": "...", "new_bytes": n,
//      "taken": microseconds,
//      "store": "32 hex digits", "cluster": "32 hex digits", "position": {"epoch": n, "lsn": n, "chain": "16 hex digits"},
//      "log": {"first_lsn": lsn + 1, "last_lsn": lsn, "segments": []},
//      "epochs": [[epoch, first lsn], ...], "files": [{"name": "...", "bytes": n, "digest": "16 hex digits"}, ...]}
//     xxh3 0123456789abcdef
//
// `log` is unused. Older manifests lack `taken`. The backup of one database has `"database": name` and
// version 2, so that release 1.0 does not take it for a backup of the whole store.

import CSupport
import NexaReplication
import NexaStorage
import NexaSystem
import NexaWire

package struct BackupManifest: Equatable, Sendable {
    static let format = "nexadb backup"
    package static let version: UInt64 = 1
    private static let databaseVersion: UInt64 = 2
    /// The limit when a manifest is read. One with as many files as a checkpoint can have is smaller.
    static let byteCountMax = 32 << 20

    package var name: BackupName
    /// When the backup was begun, in microseconds since 1970: it contains all writes that were acknowledged before.
    package var createdAt: Int64
    /// The node's time after the checkpoint was made: the backup contains no later write.
    package var takenAt: Int64
    /// The address of the node that the backup was made from.
    package var source: String
    /// Bytes of files that no earlier backup of the repository had.
    package var newByteCount: UInt64
    /// `none` for a node without a cluster.
    package var clusterID: ClusterID
    package var checkpoint: CheckpointManifest
    /// The only database that the backup has; nil if it has the whole store.
    package var database: String?

    package init(
        name: BackupName, createdAt: Int64, source: String, newByteCount: UInt64, clusterID: ClusterID,
        checkpoint: CheckpointManifest
    ) {
        self.name = name
        self.createdAt = createdAt
        takenAt = createdAt
        self.source = source
        self.newByteCount = newByteCount
        self.clusterID = clusterID
        self.checkpoint = checkpoint
    }

    var objects: Set<BackupObject> { Set(checkpoint.files.map { BackupObject($0) }) }

    // MARK: Text

    package func encoded() -> [UInt8] {
        let point = checkpoint.point
        var entries: [MessagePackValue.Entry] = [
            .init("format", .string(Self.format)), .init("version", .uint(database == nil ? Self.version : Self.databaseVersion)),
            .init("name", .string(name.text)),
            .init("created", .int(createdAt)), .init("source", .string(source)), .init("new_bytes", .uint(newByteCount)),
            .init("taken", .int(takenAt)), .init("store", .string(checkpoint.storeUUID.description)),
            .init("cluster", .string(Hex.string(clusterID.high) + Hex.string(clusterID.low))),
            .init(
                "position",
                .map([
                    .init("epoch", .uint(point.epoch)), .init("lsn", .uint(point.lsn)),
                    .init("chain", .string(Hex.string(point.chain))),
                ])),
            .init(
                "log",
                .map([
                    .init("first_lsn", .uint(point.lsn + 1)), .init("last_lsn", .uint(point.lsn)), .init("segments", .array([])),
                ])),
            .init("epochs", .array(checkpoint.epochs.map { .array([.uint($0.epoch), .uint($0.firstLSN)]) })),
            .init(
                "files",
                .array(
                    checkpoint.files.map { file in
                        .map([
                            .init("name", .string(file.name)), .init("bytes", .uint(file.byteCount)),
                            .init("digest", .string(Hex.string(file.digest))),
                        ])
                    })),
        ]
        if let database { entries.insert(.init("database", .string(database)), at: 3) }
        var bytes = Array((JSONText.write(.map(entries), indent: 1) + "\n").utf8)
        let hash = bytes.withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, 0) }
        bytes += Array((Self.checksumPrefix + Hex.string(hash) + "\n").utf8)
        return bytes
    }

    private static let checksumPrefix = "xxh3 "
    private static let checksumByteCount = 5 + 16 + 1

    /// Why the bytes are no manifest of this version.
    package struct Problem: Error, Equatable, Sendable {
        package var reason: String
    }

    package init(decoding bytes: [UInt8]) throws(Problem) {
        let fields = Fields(try Self.checked(bytes))
        guard try fields.text("format") == Self.format else { throw Problem(reason: "it is not a backup manifest") }
        let version = try fields.number("version")
        guard version == Self.version || version == Self.databaseVersion else {
            throw Problem(reason: "it has version \(version), which this program does not know")
        }
        guard let name = BackupName(try fields.text("name")) else { throw Problem(reason: "its name is invalid") }
        self.name = name
        database = version == Self.databaseVersion ? try fields.text("database") : nil
        createdAt = try fields.time("created")
        // Without `taken`, a minute is allowed for the node's flush.
        takenAt = fields.map["taken"] == nil ? min(createdAt + 60_000_000, Fields.timeMax) : try fields.time("taken")
        source = try fields.text("source")
        newByteCount = try fields.number("new_bytes")
        let (store, cluster) = (try fields.pair("store"), try fields.pair("cluster"))
        clusterID = ClusterID(high: cluster.high, low: cluster.low)
        let position = Fields(try fields.value("position"))
        let point = LogPoint(
            epoch: try position.counter("epoch"), lsn: try position.counter("lsn"), chain: try position.hex("chain"))
        var epochs: [EpochStart] = []
        for row in try fields.rows("epochs") {
            guard let row = row.arrayValue, row.count == 2, let epoch = row[0].counter, let lsn = row[1].counter else {
                throw Problem(reason: "'epochs' is invalid")
            }
            epochs.append(EpochStart(epoch: epoch, firstLSN: lsn))
        }
        var files: [CheckpointManifest.File] = []
        for row in try fields.rows("files") {
            let row = Fields(row)
            files.append(
                CheckpointManifest.File(
                    name: try row.text("name"), byteCount: try row.number("bytes"), digest: try row.hex("digest")))
        }
        checkpoint = CheckpointManifest(
            storeUUID: StoreUUID(high: store.high, low: store.low), point: point, epochs: epochs, files: files)
        // File names become paths, so only names of a store's files are accepted.
        if let reason = checkpoint.contradiction { throw Problem(reason: reason) }
    }

    /// The JSON in front of the checksum line; throws if the checksum does not match.
    private static func checked(_ bytes: [UInt8]) throws(Problem) -> MessagePackValue {
        let end = bytes.count - checksumByteCount
        guard end > 0, bytes.last == UInt8(ascii: "\n") else { throw Problem(reason: "it is truncated") }
        let line = String(decoding: bytes[end...].dropLast(), as: UTF8.self)
        guard line.hasPrefix(checksumPrefix), let expected = Hex.value(line.dropFirst(checksumPrefix.count)) else {
            throw Problem(reason: "the line with its checksum is missing")
        }
        let found = bytes.withUnsafeBytes { nexa_xxh3($0.baseAddress, end, 0) }
        guard found == expected else { throw Problem(reason: "checksum mismatch") }
        let packed = bytes.withUnsafeBytes { bytes in
            try? JSONParser.parse(UnsafeRawBufferPointer(rebasing: bytes[..<end]))
        }
        guard let packed, let value = try? packed.withUnsafeBytes({ try MessagePackValue(decoding: $0) }) else {
            throw Problem(reason: "it is not JSON")
        }
        return value
    }
}

/// Reads fields of a map; throws if a field is missing or has another type.
private struct Fields {
    /// As in a segment's header: sums and differences of times cannot overflow.
    static let timeMax: Int64 = 1 << 62 - 1

    let map: MessagePackValue

    init(_ map: MessagePackValue) { self.map = map }

    private func problem(_ name: String) -> BackupManifest.Problem { .init(reason: "'\(name)' is invalid") }

    func value(_ name: String) throws(BackupManifest.Problem) -> MessagePackValue {
        guard let value = map[name] else { throw problem(name) }
        return value
    }

    func text(_ name: String) throws(BackupManifest.Problem) -> String {
        guard let text = map[name]?.stringValue else { throw problem(name) }
        return text
    }

    func number(_ name: String) throws(BackupManifest.Problem) -> UInt64 {
        guard let number = map[name]?.unsigned else { throw problem(name) }
        return number
    }

    func counter(_ name: String) throws(BackupManifest.Problem) -> UInt64 {
        guard let number = map[name]?.counter else { throw problem(name) }
        return number
    }

    func time(_ name: String) throws(BackupManifest.Problem) -> Int64 {
        guard let time = map[name]?.intValue, (0...Self.timeMax).contains(time) else { throw problem(name) }
        return time
    }

    func rows(_ name: String) throws(BackupManifest.Problem) -> [MessagePackValue] {
        guard let rows = map[name]?.arrayValue, rows.count <= CheckpointManifest.fileCountMax else { throw problem(name) }
        return rows
    }

    func hex(_ name: String) throws(BackupManifest.Problem) -> UInt64 {
        guard let value = Hex.value(try text(name)[...]) else { throw problem(name) }
        return value
    }

    /// Two numbers, written as 32 hexadecimal digits.
    func pair(_ name: String) throws(BackupManifest.Problem) -> (high: UInt64, low: UInt64) {
        let text = try text(name)
        guard text.utf8.count == 32, let high = Hex.value(text.prefix(16)), let low = Hex.value(text.suffix(16)) else {
            throw problem(name)
        }
        return (high, low)
    }
}

extension MessagePackValue {
    /// An epoch or an LSN; limited, so that a next one always fits.
    fileprivate var counter: UInt64? { unsigned.flatMap { $0 < 1 << 63 ? $0 : nil } }

    /// A number that is not negative.
    fileprivate var unsigned: UInt64? {
        switch self {
        case .uint(let number): number
        case .int(let number): UInt64(exactly: number)
        default: nil
        }
    }
}
