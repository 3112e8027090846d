import NexaStorage
import NexaSystem
import NexaTestKit
import Testing

/// What is done over a scratch file system is seen there, and nothing of it below.
struct ScratchFileSystemTests {
    private func bytes(_ file: any File) throws -> [UInt8] {
        var bytes = [UInt8](repeating: 0xEE, count: Int(try file.byteCount()))
        let count = try bytes.withUnsafeMutableBytes { try file.read(into: $0, at: 0) }
        #expect(count == bytes.count)
        return bytes
    }

    @Test func writesStayAbove() throws {
        let below = CrashFileSystem()
        try below.createDirectory("/d")
        try below.writeNew("/d/a", Array("hello".utf8))
        try below.writeNew("/d/b", [1, 2, 3])
        let above = ScratchFileSystem(over: below)
        #expect(try above.list("/d") == ["a", "b"])

        let file = try above.open("/d/a", .readWrite)
        try Array("J".utf8).withUnsafeBytes { try file.write($0, at: 0) }
        // Over the end of a page, with zeros in front.
        try Array("end".utf8).withUnsafeBytes { try file.write($0, at: 65_535) }
        let expected = Array("Jello".utf8) + [UInt8](repeating: 0, count: 65_530) + Array("end".utf8)
        #expect(try bytes(above.open("/d/a", .read)) == expected)

        try above.rename("/d/a", to: "/d/c")
        try above.remove("/d/b")
        #expect(try above.list("/d") == ["c"])
        #expect(try !above.exists("/d/a") && above.exists("/d/c"))
        #expect(throws: StorageError.self) { try above.open("/d/b", .read) }
        try above.open("/d/b", .createNew).preallocate(1 << 40)
        #expect(try above.byteCount(of: "/d/b") == 1 << 40)
        #expect(throws: StorageError.self) { try above.open("/d/b", .createNew) }

        #expect(try below.list("/d") == ["a", "b"])
        #expect(try bytes(below.open("/d/a", .read)) == Array("hello".utf8))
    }

    @Test func aStoreOpensOverItAndStaysAsItIs() throws {
        let below = CrashFileSystem()
        var options = EngineOptions(memoryByteCount: 16 << 20)
        options.segmentByteCount = 1 << 20
        func put(_ engine: Engine, _ text: String) throws {
            let batch = WriteBatch()
            Array(text.utf8).withUnsafeBytes { batch.put(key: $0, value: $0) }
            try engine.waitDurable(try engine.commit(batch, durability: .disk))
        }
        let engine = try Engine.open(directory: "/data", fileSystem: below, options: options)
        try put(engine, "one")
        try engine.close()
        let before = try below.list("/data/wal").map { try below.readAll("/data/wal/" + $0) }

        let look = try Engine.open(directory: "/data", fileSystem: ScratchFileSystem(over: below), options: options)
        try put(look, "two")
        try look.flush()
        #expect(look.appliedLSN > engine.appliedLSN)
        try look.close()
        #expect(try below.list("/data/wal").map { try below.readAll("/data/wal/" + $0) } == before)
    }
}
