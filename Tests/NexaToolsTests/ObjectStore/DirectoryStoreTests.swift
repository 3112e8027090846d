import Glibc
import NexaObjectStore
import NexaSystem
import NexaTestKit
import Testing

@Suite struct DirectoryStoreTests {
    private let disk = CrashFileSystem()
    private let store: DirectoryStore

    init() throws {
        try disk.createDirectory("/r")
        try disk.syncDirectory("/")
        store = DirectoryStore("/r", fileSystem: disk)
    }

    @Test func listsInByteOrderAfterAnyKey() throws {
        let keys: [String] = ["a-", "a.b", "a/b/c", "a/x", "a0", "v1.2/x", "z"]
        for key in keys.reversed() { try store.put(key, [1]) }
        for after in keys + ["", "a", "a/", "a/b", "a0/x"] {
            #expect(try store.list("", after: after).map(\.key) == keys.filter { $0 > after })
            #expect(try store.list("a", after: after).map(\.key) == keys.filter { $0 > after && $0.hasPrefix("a/") })
        }
    }

    @Test func tellsAMissingObjectFromAMissingStore() throws {
        #expect(try store.list("log") == [] && store.byteCount(of: "log/x") == nil)
        #expect(throws: StorageError.io(operation: "open", path: "/r/x", errno: ENOENT)) { try store.open("x") }
        let gone = DirectoryStore("/gone", fileSystem: disk)
        #expect(throws: StorageError.self) { try gone.list("log") }
        #expect(throws: StorageError.self) { try gone.put("log/x", [1]) }
    }

    @Test func keepsWhatItPromisedAcrossAPowerCut() throws {
        try store.put("a/put", [1])
        try store.put("a/put", [2, 2])
        try store.put("b/removed", [3])
        let staged: String = Path.join(try store.staging().directory, "x.part")
        try disk.writeNew(staged, [4])
        try store.put("c/d/moved", moving: staged)
        try store.remove(["b/removed", "b/absent"])
        try store.sync(["c/d/moved", "b/removed"])
        let survivor = DirectoryStore("/r", fileSystem: disk.crashClone(keepUnsynced: 0, seed: 1))
        #expect(
            try survivor.list("") == [StoredObject(key: "a/put", byteCount: 2), StoredObject(key: "c/d/moved", byteCount: 1)])
    }

    @Test func hasOneWriter() throws {
        let lock: any FileLock = try store.lock()
        #expect(throws: StorageError.self) { try store.lock() }
        lock.release()
        try store.lock().release()
    }
}
