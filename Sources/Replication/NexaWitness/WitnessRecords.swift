// What a witness keeps: for each cluster a few bytes under its name, in a file of its own, `NAME.record`.
//
//      0  8  magic "NXSHARE\n"             8  8  version: how often the record was written
//     16  n  the bytes                  16+n  8  XXH3-64 of all before; integers are little-endian
//
// Written as a whole to a new name, synced, renamed, the directory synced: a crash leaves the old or the new one. What is answered, reads
// included, is on disk. A damaged file is refused, never taken for absent.

import CSupport
import NexaReplication
import NexaStorage
import NexaSystem
import NexaWire

/// Confined to one thread.
package final class WitnessRecords {
    package static let valueByteCountMax = 8 << 10
    package static let recordCountMax = 1_000
    private static let magic: UInt64 = 0x0A45_5241_4853_584E
    private static let suffix = ".record"

    private let directory: String
    private let fileSystem: any FileSystem
    private let lock: any FileLock
    private var names: Set<String>
    /// False while a rename may not be on disk yet, though this process sees it.
    private var isDirectorySynced = false

    /// Makes the directory if it is not there, and holds it until the process ends.
    package init(directory: String, fileSystem: any FileSystem) throws(StorageError) {
        if try !fileSystem.exists(directory) {
            try fileSystem.createDirectory(directory)
            try fileSystem.syncDirectory(Path.directory(of: directory))
        }
        self.directory = directory
        self.fileSystem = fileSystem
        lock = try fileSystem.lockFile(StoreLayout(directory: directory).lockPath)
        names = Set(
            try fileSystem.list(directory).filter { $0.hasSuffix(Self.suffix) }.map { String($0.dropLast(Self.suffix.count)) })
    }

    /// All names that have a record.
    package var allNames: [String] { names.sorted() }

    /// The files that cannot be read, and why.
    package func damages() -> [StorageError] {
        allNames.compactMap { name in
            do throws(StorageError) {
                _ = try load(name)
                return nil
            } catch {
                return error
            }
        }
    }

    /// Nil when nothing was written under this name.
    package func read(_ name: String) throws(StorageError) -> SharedValue? {
        try syncDirectory()
        return try load(name)
    }

    /// Replaces the value if its version is still `version`; 0: if there is none. Answers the new version, nil when another one is there.
    package func write(_ bytes: [UInt8], over version: UInt64, _ name: String) throws(StorageError) -> UInt64? {
        try syncDirectory()
        guard try load(name)?.version ?? 0 == version else { return nil }
        guard names.contains(name) || names.count < Self.recordCountMax else {
            throw .writesRefused(reason: "this witness has reached its limit of \(Self.recordCountMax) records")
        }
        let next = SharedValue(bytes: bytes, version: version + 1)
        isDirectorySynced = false
        try fileSystem.replace(path(name), with: Self.encode(next))
        isDirectorySynced = true
        names.insert(name)
        return next.version
    }

    /// After a crash, or a write that failed after its rename, the name may lead to bytes that a power cut would undo.
    private func syncDirectory() throws(StorageError) {
        guard !isDirectorySynced else { return }
        try fileSystem.syncDirectory(directory)
        isDirectorySynced = true
    }

    private func path(_ name: String) -> String { Path.join(directory, name + Self.suffix) }

    private func load(_ name: String) throws(StorageError) -> SharedValue? {
        let path = path(name)
        guard try fileSystem.exists(path) else { return nil }
        let bytes = try fileSystem.readAll(path, byteCountMax: 1 << 20)
        guard let value = Self.decode(bytes) else {
            throw .corruption(
                Corruption(
                    file: path, offset: 0, reason: "it is not a witness record",
                    remedy: "Remove the file while the cluster has a leader, which will write the record again"))
        }
        return value
    }

    static func encode(_ value: SharedValue) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(value.bytes.count + 24)
        append(magic, to: &bytes)
        append(value.version, to: &bytes)
        bytes += value.bytes
        append(bytes.withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, 0) }, to: &bytes)
        return bytes
    }

    /// Nil when the bytes are not a whole record.
    static func decode(_ bytes: [UInt8]) -> SharedValue? {
        guard bytes.count >= 24 else { return nil }
        return bytes.withUnsafeBytes { buffer in
            func word(_ offset: Int) -> UInt64 {
                UInt64(littleEndian: buffer.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
            }
            let end = buffer.count - 8
            guard word(0) == magic, word(end) == nexa_xxh3(buffer.baseAddress, end, 0), (1..<UInt64.max).contains(word(8)) else {
                return nil
            }
            return SharedValue(bytes: [UInt8](buffer[16..<end]), version: word(8))
        }
    }

    private static func append(_ number: UInt64, to bytes: inout [UInt8]) {
        withUnsafeBytes(of: number.littleEndian) { bytes.append(contentsOf: $0) }
    }
}
