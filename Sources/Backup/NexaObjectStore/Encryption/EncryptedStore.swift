import Glibc
import NexaSystem

/// Encrypts the objects of another store, in the layout of `EncryptedFormat`. Keys and sizes stay
/// visible. Plaintext reaches neither the other store nor a staging directory.
package final class EncryptedStore: ObjectStore {
    private typealias Format = EncryptedFormat
    private static let sealedPrefix: String = "sealed-"
    /// A whole number of chunks.
    private static let pieceByteCount: Int = 1 << 20

    private let inner: any ObjectStore
    private let key: EncryptionKey
    private let privateStaging: PrivateStaging
    /// Starts the names of this store's files in the inner staging directory.
    private let ownPrefix: String = sealedPrefix + Text.randomToken()

    package var location: String { inner.location }

    package init(_ inner: any ObjectStore, key: EncryptionKey, staging: PrivateStaging) {
        self.inner = inner
        self.key = key
        privateStaging = staging
    }

    package func list(_ folder: String, after: String?) throws(StorageError) -> [StoredObject] {
        try inner.list(folder, after: after).map {
            StoredObject(key: $0.key, byteCount: Self.byteCount($0.key, stored: $0.byteCount))
        }
    }

    package func byteCount(of key: String) throws(StorageError) -> UInt64? {
        try inner.byteCount(of: key).map { Self.byteCount(key, stored: $0) }
    }

    /// The inner store's own entries keep their size.
    private static func byteCount(_ key: String, stored: UInt64) -> UInt64 {
        let isInternal: Bool = key == "LOCK" || key.hasPrefix("incoming/") || key.hasSuffix(DirectoryStore.partSuffix)
        return isInternal ? stored : Format.plaintextByteCount(stored: stored)
    }

    package func open(_ key: String) throws(StorageError) -> any ReadableFile {
        let stored: any ReadableFile = try inner.open(key)
        do throws(StorageError) {
            return try EncryptedFile(stored, objectKey: key, key: self.key, location: location(of: key))
        } catch {
            stored.closeOrLog()
            throw error
        }
    }

    /// Holds the whole ciphertext in memory.
    package func put(_ key: String, _ bytes: UnsafeRawBufferPointer) throws(StorageError) {
        var (output, cipher): ([UInt8], ChunkCipher) = Format.begin(key, key: self.key)
        output.reserveCapacity(Int(Format.storedByteCount(plaintext: UInt64(bytes.count))))
        Self.seal(bytes, at: 0, of: UInt64(bytes.count), with: cipher, to: &output)
        try inner.put(key, output)
    }

    /// Needs room for the ciphertext in the inner staging directory.
    package func put(_ key: String, moving path: String) throws(StorageError) {
        let (outer, staging): (Staging, Staging) = (try ownStaging(), try inner.staging())
        let sealed: String = Path.join(
            staging.directory, ownPrefix + Hex.string(.random(in: 0 ... .max)) + DirectoryStore.partSuffix)
        let source: any File = try outer.fileSystem.open(path, .read)
        defer { source.closeOrLog() }
        do throws(StorageError) {
            let target: any File = try staging.fileSystem.open(sealed, .createNew)
            defer { target.closeOrLog() }
            try seal(source, as: key, to: target)
            try inner.put(key, moving: sealed)
        } catch {
            staging.fileSystem.removeOrLog(sealed)
            throw error
        }
        try outer.fileSystem.remove(path)
    }

    private func seal(_ source: any File, as key: String, to target: any File) throws(StorageError) {
        let byteCount: UInt64 = try source.byteCount()
        var (output, cipher): ([UInt8], ChunkCipher) = Format.begin(key, key: self.key)
        var written: UInt64 = 0
        for offset in stride(from: 0, to: max(byteCount, 1), by: Self.pieceByteCount) {
            let count = Int(min(UInt64(Self.pieceByteCount), byteCount - offset))
            let piece: [UInt8] = try source.readBytes(count, at: offset)
            guard piece.count == count else { throw .io(operation: "read", path: source.path, errno: EIO) }
            piece.withUnsafeBytes { Self.seal($0, at: offset, of: byteCount, with: cipher, to: &output) }
            try output.withUnsafeBytes { bytes in Result { () throws(StorageError) in try target.write(bytes, at: written) } }
                .get()
            try target.writeBack(written..<written + UInt64(output.count))
            written += UInt64(output.count)
            output.removeAll(keepingCapacity: true)
        }
        try target.sync()
        try target.close()
    }

    /// Appends the chunks of a piece that starts at the chunk boundary `offset`.
    private static func seal(
        _ piece: UnsafeRawBufferPointer, at offset: UInt64, of byteCount: UInt64, with cipher: ChunkCipher,
        to output: inout [UInt8]
    ) {
        for start in stride(from: 0, to: max(piece.count, 1), by: Format.chunkByteCount) {
            let end: Int = min(start + Format.chunkByteCount, piece.count)
            cipher.seal(
                UnsafeRawBufferPointer(rebasing: piece[start..<end]),
                index: (offset + UInt64(start)) / UInt64(Format.chunkByteCount),
                isLast: offset + UInt64(end) == byteCount, to: &output)
        }
    }

    package func remove(_ keys: [String]) throws(StorageError) { try inner.remove(keys) }

    package func sync(_ keys: [String]) throws(StorageError) { try inner.sync(keys) }

    package func lock() throws(StorageError) -> any FileLock { privateStaging.removed(with: try inner.lock()) }

    /// Also removes the ciphertext that an interrupted run left, which the caller cannot see.
    package func staging() throws(StorageError) -> Staging {
        let staging: Staging = try inner.staging()
        for name in try staging.fileSystem.list(staging.directory)
        where name.hasPrefix(Self.sealedPrefix) && !name.hasPrefix(ownPrefix) {
            try staging.fileSystem.remove(Path.join(staging.directory, name))
        }
        return try ownStaging()
    }

    private func ownStaging() throws(StorageError) -> Staging {
        let plain: Staging = try privateStaging.create()
        return Staging(directory: plain.directory, fileSystem: SealedFileSystem(plain.fileSystem, key: key))
    }

    package func cancel() { inner.cancel() }
}
