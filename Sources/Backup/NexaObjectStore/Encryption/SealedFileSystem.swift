import COpenSSL
import Glibc
import NexaSystem

/// Encrypts the staged files of an encrypted repository, so that neither the temporary directory
/// nor what a killed run leaves there shows documents.
///
///     0   16  random salt
///     16  16  key check value
///     32      AES-256-CTR of the content, with the number of each block as its counter
///
/// HKDF of the repository's key and the salt yields the file's key, then the key check value. CTR
/// allows appends at any offset, which resuming needs. It does not authenticate: the directory is
/// private, and a staged object is checked against its digest before it is stored.
final class SealedFileSystem: FileSystem {
    fileprivate static let headerByteCount: UInt64 = 32

    private let base: any FileSystem
    private let key: EncryptionKey

    init(_ base: any FileSystem, key: EncryptionKey) {
        self.base = base
        self.key = key
    }

    /// A file without a valid header, as a crash can leave it, is begun again if opened for writing.
    func open(_ path: String, _ mode: OpenMode) throws(StorageError) -> any File {
        if mode == .createNew { return try create(path) }
        if let fileKey = try storedKey(of: path) { return SealedFile(try base.open(path, mode), key: fileKey) }
        guard mode == .readWrite else { throw .io(operation: "decrypt", path: path, errno: EIO) }
        try base.remove(path)
        return try create(path)
    }

    /// 0 without a valid header.
    func byteCount(of path: String) throws(StorageError) -> UInt64 {
        guard try storedKey(of: path) != nil else { return 0 }
        return try base.byteCount(of: path) - Self.headerByteCount
    }

    private func create(_ path: String) throws(StorageError) -> any File {
        let salt: [UInt8] = (0..<16).map { _ in UInt8.random(in: 0 ... .max) }
        let (fileKey, header): ([UInt8], [UInt8]) = derive(salt: salt[...])
        let file: any File = try base.open(path, .createNew)
        do throws(StorageError) { try file.writeBytes(header, at: 0) } catch {
            file.closeOrLog()
            throw error
        }
        return SealedFile(file, key: fileKey)
    }

    private func storedKey(of path: String) throws(StorageError) -> [UInt8]? {
        let file: any File = try base.open(path, .read)
        defer { file.closeOrLog() }
        let stored: [UInt8] = try file.readBytes(Int(Self.headerByteCount), at: 0)
        guard stored.count == Int(Self.headerByteCount) else { return nil }
        let (fileKey, header): ([UInt8], [UInt8]) = derive(salt: stored[..<16])
        return header == stored ? fileKey : nil
    }

    private func derive(salt: ArraySlice<UInt8>) -> ([UInt8], [UInt8]) {
        let material: [UInt8] = key.derive(byteCount: 48, salt: salt, info: "nexadb staging 1")
        let header: [UInt8] = Array(salt) + Array(material[32...])
        return (Array(material[..<32]), header)
    }

    func rename(_ from: String, to: String) throws(StorageError) { try base.rename(from, to: to) }
    func remove(_ path: String) throws(StorageError) { try base.remove(path) }
    func removeDirectory(_ path: String) throws(StorageError) { try base.removeDirectory(path) }
    func link(_ existing: String, to: String) throws(StorageError) { try base.link(existing, to: to) }
    func createDirectory(_ path: String) throws(StorageError) { try base.createDirectory(path) }
    func list(_ directory: String) throws(StorageError) -> [String] { try base.list(directory) }
    func exists(_ path: String) throws(StorageError) -> Bool { try base.exists(path) }
    func identity(of path: String) throws(StorageError) -> FileIdentity { try base.identity(of: path) }
    func syncDirectory(_ path: String) throws(StorageError) { try base.syncDirectory(path) }
    func lockFile(_ path: String) throws(StorageError) -> any FileLock { try base.lockFile(path) }
    func freeByteCount(_ directory: String) throws(StorageError) -> UInt64 { try base.freeByteCount(directory) }
}

/// Its writer must leave no holes, which would not read as zeros. Overwriting reuses the keystream,
/// so two states of a file reveal their difference. Only a preallocated manifest is overwritten.
private final class SealedFile: File {
    private static let start: UInt64 = SealedFileSystem.headerByteCount

    private let base: any File
    private let key: [UInt8]

    var path: String { base.path }

    init(_ base: any File, key: [UInt8]) {
        self.base = base
        self.key = key
    }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(StorageError) -> Int {
        let count: Int = try base.read(into: buffer, at: Self.start + offset)
        transform(UnsafeMutableRawBufferPointer(rebasing: buffer[..<count]), at: offset)
        return count
    }

    func write(_ bytes: UnsafeRawBufferPointer, at offset: UInt64) throws(StorageError) {
        var sealed: [UInt8] = Array(bytes)
        sealed.withUnsafeMutableBytes { (buffer: UnsafeMutableRawBufferPointer) in transform(buffer, at: offset) }
        try base.writeBytes(sealed, at: Self.start + offset)
    }

    func preallocate(_ byteCount: UInt64) throws(StorageError) {
        let end: UInt64 = try self.byteCount()
        if end < byteCount { try writeBytes([UInt8](repeating: 0, count: Int(byteCount - end)), at: end) }
    }

    func writeBack(_ range: Range<UInt64>) throws(StorageError) {
        try base.writeBack((Self.start + range.lowerBound)..<(Self.start + range.upperBound))
    }

    func byteCount() throws(StorageError) -> UInt64 { try base.byteCount() - Self.start }
    func sync() throws(StorageError) { try base.sync() }
    func close() throws(StorageError) { try base.close() }

    /// Encrypts or decrypts in place the bytes that belong at `offset`.
    private func transform(_ bytes: UnsafeMutableRawBufferPointer, at offset: UInt64) {
        guard let address = bytes.baseAddress, !bytes.isEmpty else { return }
        let text: UnsafeMutablePointer<UInt8> = address.assumingMemoryBound(to: UInt8.self)
        let block: [UInt8] = withUnsafeBytes(of: (offset / 16).bigEndian) { Array($0) }
        let zeros: [UInt8] = [UInt8](repeating: 0, count: 16)
        let counter: [UInt8] = Array(zeros[..<8]) + block
        var skipped: [UInt8] = zeros
        var count: Int32 = 0
        let context: OpaquePointer? = EVP_CIPHER_CTX_new()
        defer { EVP_CIPHER_CTX_free(context) }
        Self.require(EVP_CipherInit_ex(context, EVP_aes_256_ctr(), nil, key, counter, 1))
        Self.require(EVP_CipherUpdate(context, &skipped, &count, zeros, Int32(offset % 16)))
        Self.require(EVP_CipherUpdate(context, text, &count, text, Int32(bytes.count)))
    }

    /// These calls fail only if they are misused, and the buffer would then still be plaintext.
    private static func require(_ status: Int32) { precondition(status == 1, "OpenSSL's AES-256-CTR failed") }
}

extension File {
    fileprivate func writeBytes(_ bytes: [UInt8], at offset: UInt64) throws(StorageError) {
        try bytes.withUnsafeBytes { buffer in Result { () throws(StorageError) in try write(buffer, at: offset) } }.get()
    }
}
