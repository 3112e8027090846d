import Glibc
import NexaObjectStore
import NexaSystem
import NexaTestKit
import Testing

@Suite final class EncryptedStoreTests {
    private static let chunk: Int = EncryptedFormat.chunkByteCount
    private static let storedChunk: Int = chunk + EncryptedFormat.tagByteCount
    private static let digits = String(repeating: "0f", count: 32)

    private let disk = CrashFileSystem()
    private let temporary: String
    private let store: EncryptedStore

    init() throws {
        var template: [CChar] = Array("/tmp/nexadb-encrypted-XXXXXX".utf8CString)
        temporary = try #require(template.withUnsafeMutableBufferPointer { mkdtemp($0.baseAddress!).map { String(cString: $0) } })
        try disk.createDirectory("/r")
        store = try Self.store(disk, keyFile: Self.digits, temporary)
    }

    deinit { rmdir(temporary) }

    private static func store(_ disk: CrashFileSystem, keyFile: String, _ temporary: String) throws -> EncryptedStore {
        EncryptedStore(
            DirectoryStore("/r", fileSystem: disk), key: try EncryptionKey(Array(keyFile.utf8), path: "key"),
            staging: PrivateStaging(parent: temporary, identity: "/r"))
    }

    private static func content(_ count: Int) -> [UInt8] {
        Array([[UInt8]](repeating: Array(0...250), count: count / 251 + 1).joined().prefix(count))
    }

    /// What reading the object `x` with this stored content throws.
    private func error(reading stored: [UInt8]) throws -> StorageError? {
        try disk.setContents("/r/x", stored)
        _ = try store.list("")
        do throws(StorageError) { _ = try store.readAll("x", byteCountMax: .max) } catch { return error }
        return nil
    }

    @Test(arguments: [0, 1, chunk - 1, chunk, chunk + 1, 1 << 20, (1 << 20) + 1])
    func roundTripsFromMemoryAndFromStaging(count: Int) throws {
        let content: [UInt8] = Self.content(count)
        let lock: any FileLock = try store.lock()
        let staging: Staging = try store.staging()
        try staging.fileSystem.writeNew(staging.directory + "/f", content)
        try store.put("o/moved", moving: staging.directory + "/f")
        try store.put("o/put", content)
        lock.release()
        #expect(try staging.directory.hasPrefix(temporary) && !staging.fileSystem.exists(staging.directory))
        #expect(try store.list("").map(\.key) == ["LOCK", "o/moved", "o/put"].filter { disk.exists("/r/" + $0) })
        #expect(try store.list("o").map(\.byteCount) == [UInt64(count), UInt64(count)])
        #expect(try disk.contents("/r/o/put").starts(with: "NXCRYPT\n".utf8))
        #expect(try disk.contents("/r/o/put")[12..<44] != disk.contents("/r/o/moved")[12..<44])
        for key in ["o/moved", "o/put"] {
            #expect(try store.readAll(key, byteCountMax: .max) == content)
            let file: any ReadableFile = try store.open(key)
            for offset in [count + 1, count, count / 2, Self.chunk - 3, 0] {
                #expect(try file.readBytes(100, at: UInt64(offset)) == Array(content.dropFirst(offset).prefix(100)))
            }
        }
    }

    /// The object was made from the documented format with Python's `cryptography`.
    @Test func readsVersion1() throws {
        let digits: [Character] = Array(
            "4e5843525950540a01000000000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
                + "29597b0ca760b858c96c5542f64722b6b89742c108b1da400bd9b6addc9bc660e2f721eeb753c0033a")
        let stored: [UInt8] = stride(from: 0, to: digits.count, by: 2).compactMap {
            UInt8(String(digits[$0...$0 + 1]), radix: 16)
        }
        try disk.setContents("/r/x", stored)
        #expect(try store.readAll("x", byteCountMax: 5) == Array("hello".utf8))
    }

    @Test func reportsTamperingAsCorruption() throws {
        try store.put("y", Self.content(2 * Self.chunk + 9))
        try store.put("x", Self.content(2 * Self.chunk + 9))
        let good: [UInt8] = try disk.contents("/r/x")
        let (first, second): (Int, Int) = (64 + Self.storedChunk, 64 + 2 * Self.storedChunk)
        var cases: [[UInt8]] = [try disk.contents("/r/y"), good + [0]]
        cases.append(Array([good[..<64], good[first..<second], good[64..<first], good[second...]].joined()))
        for count in [0, 5, 8, 63, 64, 79, 80, 81, first, first + 1, first + 16, second, good.count - 1] {
            cases.append(Array(good[..<count]))
        }
        for offset in Array(0...64) + [first - 1, first, good.count - 1] {
            cases.append(good)
            cases[cases.count - 1][offset] ^= 1
        }
        for (index, stored) in cases.enumerated() {
            let description: String = try error(reading: stored)?.description ?? ""
            #expect(description.hasPrefix("/r/x is damaged"), "case \(index)")
        }
        #expect(try error(reading: good) == nil)
    }

    @Test func tellsAWrongKeyFromAPlainObject() throws {
        try Self.store(disk, keyFile: String(repeating: "1", count: 64), temporary).put("x", [1])
        #expect(try error(reading: disk.contents("/r/x"))?.description.hasPrefix("/r/x: wrong key") == true)
        for plain in [Array("{}".utf8), Self.content(100)] {
            #expect(try error(reading: plain)?.description.hasPrefix("/r/x: the object is not encrypted") == true)
        }
    }

    @Test func acceptsKeyFilesAsEditorsSaveThem() throws {
        try store.put("x", [1])
        for text in [Self.digits + "\n", "\u{FEFF}" + Self.digits.uppercased() + " \r\n\r\n"] {
            #expect(try Self.store(disk, keyFile: text, temporary).readAll("x", byteCountMax: 1) == [1])
        }
        for text in ["", String(Self.digits.dropLast()), Self.digits + "00", "+" + Self.digits.dropFirst()] {
            #expect(throws: ObjectStores.Misconfiguration.self) { try EncryptionKey(Array(text.utf8), path: "key") }
        }
    }

    @Test func removesCiphertextOfAnInterruptedRun() throws {
        try disk.createDirectory("/r/incoming")
        try disk.writeNew("/r/incoming/sealed-old.part", [1, 2])
        #expect(try store.list("incoming").map(\.byteCount) == [2])
        rmdir(try store.staging().directory)
        #expect(try store.list("incoming") == [])
    }

    /// The second half is appended by another run, at an offset within a block of the cipher.
    @Test func stagesNoPlaintextAndResumes() throws {
        let (content, plain): ([UInt8], PosixFileSystem) = (Self.content(5000), PosixFileSystem(allowsIOUring: false))
        let staging: Staging = try store.staging()
        let path: String = staging.directory + "/f"
        defer { rmdir(staging.directory) }
        try staging.fileSystem.writeNew(path, Array(content[..<1001]))
        let next: Staging = try Self.store(disk, keyFile: Self.digits, temporary).staging()
        #expect(try next.fileSystem.byteCount(of: path) == 1001)
        let file: any File = try next.fileSystem.open(path, .readWrite)
        try Array(content[1001...]).withUnsafeBytes { try file.write($0, at: 1001) }
        try file.close()
        let stored: [UInt8] = try plain.readAll(path)
        #expect(!stored.indices.contains { stored[$0...].starts(with: content[..<16]) })
        try store.put("x", moving: path)
        #expect(try store.readAll("x", byteCountMax: .max) == content)
    }

    @Test(arguments: [0, 10, 5000])
    func beginsAStagedFileWithoutAHeaderAgain(count: Int) throws {
        let staging: Staging = try store.staging()
        let path: String = staging.directory + "/f"
        defer { rmdir(staging.directory) }
        try PosixFileSystem(allowsIOUring: false).writeNew(path, Self.content(count))
        #expect(try staging.fileSystem.byteCount(of: path) == 0)
        #expect(throws: StorageError.self) { try staging.fileSystem.readAll(path) }
        try staging.fileSystem.open(path, .readWrite).close()
        #expect(try staging.fileSystem.readAll(path).isEmpty)
        try staging.fileSystem.remove(path)
    }

    @Test func refusesAStagingDirectoryThatIsALink() throws {
        let directory: String = try store.staging().directory
        #expect(rmdir(directory) == 0 && symlink(temporary, directory) == 0)
        defer { unlink(directory) }
        #expect(throws: StorageError.self) { try store.staging() }
    }
}
