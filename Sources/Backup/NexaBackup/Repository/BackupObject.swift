import CSupport
import Glibc
import NexaStorage
import NexaSystem
import NexaTable

/// The content of a file in a repository, named by its digest and length instead of the store's file name:
/// `objects/<2 digits>/<digest>-<bytes>`. Files of different backups with the same content are one object.
///
/// A table's digest covers all of its bytes and is seeded with a random number of that table, so two tables never share one.
struct BackupObject: Hashable, Sendable {
    let digest: UInt64
    let byteCount: UInt64
    let isTable: Bool

    init(_ file: CheckpointManifest.File) {
        digest = file.digest
        byteCount = file.byteCount
        isTable = StoreLayout.tableNumber(file.name) != nil
    }

    var name: String { "\(Hex.string(digest))-\(byteCount)\(isTable ? ".sst" : "")" }
    var key: String { "objects/\(Hex.string(digest).prefix(2))/\(name)" }

    /// Whether `key` is that of an object. Other keys are never removed.
    static func isKey(_ key: String) -> Bool {
        let parts: [Substring] = key.split(separator: "/")
        return parts.count == 3 && parts[0] == "objects" && parts[1].utf8.count == 2 && UInt8(parts[1], radix: 16) != nil
            && isName(parts[2])
    }

    /// Whether `name` begins like that of an object, as the name of its part does.
    static func isName(_ name: Substring) -> Bool { Hex.value(name.prefix(16)) != nil && name.dropFirst(16).hasPrefix("-") }

    /// How the file at `path` differs from this object; nil if it does not. Reads the whole file.
    /// - Parameter isCopy: the original has been checked, so checksums are enough.
    func mismatch(at path: String, _ fileSystem: any FileSystem, isCopy: Bool = false) throws(StorageError) -> String? {
        do throws(StorageError) {
            let found: UInt64 = try fileSystem.byteCount(of: path)
            guard found == byteCount else { return "it has \(found) bytes and should have \(byteCount)" }
            if !isTable {
                let hash: UInt64 = try fileSystem.readAll(path).withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, 0) }
                return hash == digest ? nil : "digest mismatch"
            }
            let table: TableReader = try TableReader.open(
                path: path, fileSystem: fileSystem, cache: BlockCache(capacity: 1 << 20))
            if isCopy { try table.verifyChecksums() } else { try table.verify() }
            return table.info.digest == digest ? nil : "it is another table"
        } catch .io(_, _, ENOENT) {
            return "it is missing"
        } catch .corruption(let corruption) {
            return "offset \(corruption.offset): \(corruption.reason)"
        } catch .unsupportedFormat(_, let reason) {
            return reason
        }
    }
}
