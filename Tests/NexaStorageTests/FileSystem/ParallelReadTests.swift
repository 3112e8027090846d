import Glibc
import NexaSystem
import NexaTable
import Testing

@Suite struct ParallelReadTests {
    /// Reads return only when `count` of them are in flight.
    private final class BarrierFile: File, @unchecked Sendable {
        let path = "barrier"
        private let condition = NexaCondition()
        private var missingCount: Int

        init(count: Int) { missingCount = count }

        func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(StorageError) -> Int {
            condition.lock()
            defer { condition.unlock() }
            missingCount -= 1
            condition.broadcast()
            while missingCount > 0 { guard condition.wait(nanoseconds: 30_000_000_000) else { throw .closed } }
            if offset == 7 { throw .io(operation: "pread", path: path, errno: EIO) }
            return buffer.count
        }

        func byteCount() -> UInt64 { 0 }
        func close() {}
        func write(_ bytes: UnsafeRawBufferPointer, at offset: UInt64) {}
        func sync() {}
        func preallocate(_ byteCount: UInt64) {}
    }

    @Test func threadsKeepTheReadsOfABatchInFlightTogether() {
        let threads = ReadThreads()
        for count in [ReadThreads.threadCountMax + 1, 10] {
            let file = BarrierFile(count: count)
            let reads = (0..<count).map {
                FileRead(file, into: UnsafeMutableRawBufferPointer(start: nil, count: 0), at: UInt64($0))
            }
            var results = [Bool?](repeating: nil, count: count)
            threads.read(reads) { results[$0] = $1 }
            #expect(results == (0..<count).map { $0 != 7 })
        }
    }

    @Test(arguments: [true, false]) func theRealDiskCompletesEachReadOnce(allowsIOUring: Bool) throws {
        let disk = PosixFileSystem(allowsIOUring: allowsIOUring)
        #expect(allowsIOUring || disk.readMethod == .threads)
        let path = "/tmp/nexadb-test-\(UInt64.random(in: 0 ... .max))"
        let bytes = (0..<1 << 20).map { UInt8(truncatingIfNeeded: $0 % 251) }
        try disk.writeNew(path, bytes)
        defer { try? disk.remove(path) }
        let (file, closed) = (try disk.open(path, .read), try disk.open(path, .read))
        try closed.close()
        file.adviseRandomAccess()
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: 3000 * FileRead.batchCountMax, alignment: 16)
        defer { memory.deallocate() }
        // From the disk, then twice from the page cache with the same ring.
        _ = posix_fadvise(try #require(file as? PosixFile).fileDescriptor, 0, 0, POSIX_FADV_DONTNEED)
        for count in [FileRead.batchCountMax, 13, FileRead.batchCountMax] {
            // One read is short, one is beyond the end, and one fails.
            let offsets = (0..<count).map { $0 == 3 ? bytes.count - 10 : $0 == 4 ? 2 << 20 : $0 * 8001 + count }
            let reads = (0..<count).map { place in
                let buffer = UnsafeMutableRawBufferPointer(rebasing: memory[(3000 * place)...].prefix(3000))
                return FileRead(place == 5 ? closed : file, into: buffer, at: UInt64(offsets[place]))
            }
            var places: [Int] = []
            disk.read(reads) { place, isComplete in
                places.append(place)
                #expect(isComplete == !(3...5).contains(place))
                if isComplete { #expect(Array(reads[place].buffer) == Array(bytes[offsets[place]...].prefix(3000))) }
            }
            #expect(places.sorted() == Array(0..<count))
        }
    }

    private func readAhead(_ offsets: some Sequence<UInt64>, dataEnd: UInt64 = 1 << 30) -> [Range<UInt64>] {
        var window = ReadAheadWindow()
        return offsets.compactMap { window.advance(to: $0..<$0 + 2048, context: 1, dataEnd: dataEnd) }
    }

    @Test func aScanIsReadAheadOnceAndInGrowingPieces() {
        let end: UInt64 = 8 << 20
        let ranges = readAhead(stride(from: 1 << 20, to: end, by: 2048), dataEnd: end)
        #expect(ranges.first?.count == 34 << 10 && ranges.last?.upperBound == end)
        #expect(zip(ranges, ranges.dropFirst()).allSatisfy { $0.upperBound == $1.lowerBound })
        #expect(ranges.count < 25 && ranges.allSatisfy { $0.count <= 1 << 20 })
        // Cached blocks between the misses do not end it.
        #expect(readAhead(stride(from: 1 << 20, to: end, by: 8192), dataEnd: end).last?.upperBound == end)
    }

    @Test func seeksAndShortRangesAreNotReadAhead() {
        #expect(readAhead(stride(from: 0, to: 8 << 20, by: 100_000)).isEmpty)
        #expect(readAhead(stride(from: 8 << 20, to: 0, by: -2048)).isEmpty)
        #expect(readAhead([500_000, 502_048, 900_000, 902_048]).isEmpty)
    }
}
