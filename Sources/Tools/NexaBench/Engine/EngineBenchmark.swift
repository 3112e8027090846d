import Glibc
import NexaStorage
import NexaSystem

/// The workloads of RocksDB's `db_bench` on NexaDB's storage engine, with the same keys and values, so that the results can be
/// compared: keys of 16 bytes (the number in big-endian order, then '0'), values that compress to about half their size, one
/// operation per batch, uniformly distributed random numbers.
package struct EngineBenchmark {
    enum Workload: String, CaseIterable {
        case fillseq, fillrandom, overwrite, readrandom, readseq, seekrandom, readwhilewriting, follow
        /// Flushes the memtables and runs all pending compactions, like `flush` and `waitforcompaction` in db_bench.
        case settle
    }

    package struct Configuration {
        var directory: String
        /// The number of keys in the store.
        package var keyCount = 1_000_000
        /// The number of operations of a read workload; 0: as many as there are keys.
        package var readCount = 0
        package var valueByteCount = 100
        package var batchCount = 1
        package var threadCount = 1
        package var memoryByteCount = 256 << 20
        package var memTableByteCount = 64 << 20
        /// The size of the cache for decoded blocks; nil: the memory that is left.
        package var cacheByteCount: Int?
        package var blockByteCount = 4 << 10
        package var durability = Durability.os
        var seed: UInt64 = 301

        package init(directory: String) { self.directory = directory }
    }

    package struct Result {
        let workload: Workload
        let operationCount: Int
        let seconds: Double
        let note: String

        package var line: String {
            let micros = seconds * 1e6 / Double(max(operationCount, 1))
            let rate = Double(operationCount) / max(seconds, 1e-9)
            let name = workload.rawValue + String(repeating: " ", count: max(0, 16 - workload.rawValue.count))
            return "\(name) : \(decimal(micros, 3)) micros/op \(UInt64(rate)) ops/s \(note)"
        }

        private func decimal(_ value: Double, _ digits: Int) -> String {
            let scaled = UInt64(value * 1000)
            let fraction = String(scaled % 1000)
            return "\(scaled / 1000)." + String(repeating: "0", count: digits - fraction.count) + fraction
        }
    }

    /// Runs the named workloads one after the other on one store and reports each. `fillseq`, `fillrandom` and `follow` start
    /// with an empty store.
    package static func run(
        names: [String], configuration: Configuration, report: (Result) -> Void
    ) throws {
        let workloads = try names.map { name in
            guard let workload = Workload(rawValue: name) else { throw EngineBenchmarkError.unknownWorkload(name) }
            return workload
        }
        try claim(configuration.directory)
        var engine: Engine?
        for workload in workloads {
            if workload == .fillseq || workload == .fillrandom || workload == .follow {
                try engine?.close()
                engine = nil
                try removeStore(configuration.directory)
            }
            let open =
                try engine
                ?? Engine.open(
                    directory: configuration.directory, fileSystem: PosixFileSystem(), options: options(configuration))
            engine = open
            report(try EngineBenchmark(engine: open, configuration: configuration).run(workload))
        }
        try engine?.close()
    }

    static func options(_ configuration: Configuration) -> EngineOptions {
        var options = EngineOptions(memoryByteCount: configuration.memoryByteCount)
        options.memTableByteCount = configuration.memTableByteCount
        options.cacheByteCount = configuration.cacheByteCount
        options.blockByteCount = configuration.blockByteCount
        return options
    }

    /// Marks a directory whose store the benchmark has created.
    private static let markerName: String = "BENCHMARK"

    private static func storeFiles(_ directory: String) throws(StorageError) -> [String] {
        let (files, layout): (PosixFileSystem, StoreLayout) = (PosixFileSystem(), StoreLayout(directory: directory))
        var paths: [String] = []
        for path in [directory, layout.logDirectory, layout.tableDirectory] where try files.exists(path) {
            paths += try files.list(path).filter(StoreLayout.isStoreFile).map { Path.join(path, $0) }
        }
        return paths
    }

    /// Returns whether the directory is the benchmark's, which it becomes if it has no store.
    @discardableResult
    private static func claim(_ directory: String) throws(StorageError) -> Bool {
        let (files, marker): (PosixFileSystem, String) = (PosixFileSystem(), Path.join(directory, markerName))
        if try files.exists(marker) { return true }
        guard try storeFiles(directory).isEmpty else { return false }
        try files.createDirectory(directory)
        try files.writeNew(marker, [])
        return true
    }

    /// Removes the store of an earlier run, but no other store and no other files.
    static func removeStore(_ directory: String) throws {
        guard try claim(directory) else { throw EngineBenchmarkError.foreignStore(directory) }
        for path in try storeFiles(directory) { try PosixFileSystem().remove(path) }
    }

    let engine: Engine
    let configuration: Configuration

    private func run(_ workload: Workload) throws -> Result {
        let readCount = configuration.readCount > 0 ? configuration.readCount : configuration.keyCount
        let start = monotonicSeconds()
        let tally: BenchmarkTally =
            switch workload {
            case .fillseq: try inThreads { try fill($0, isRandom: false) }
            case .fillrandom, .overwrite: try inThreads { try fill($0, isRandom: true) }
            case .readrandom: try inThreads { try readRandom($0, count: readCount / configuration.threadCount) }
            case .readseq: try inThreads { _ in try scan(count: readCount / configuration.threadCount) }
            case .seekrandom: try inThreads { try seekRandom($0, count: readCount / configuration.threadCount) }
            case .readwhilewriting: try readWhileWriting(count: readCount)
            case .follow: try follow()
            case .settle: try settle()
            }
        return Result(
            workload: workload, operationCount: tally.operationCount, seconds: monotonicSeconds() - start, note: tally.note)
    }
}

enum EngineBenchmarkError: Error, CustomStringConvertible {
    case unknownWorkload(String)
    case notEmpty
    case foreignStore(String)
    case diverged

    var description: String {
        switch self {
        case .unknownWorkload(let name):
            let known = EngineBenchmark.Workload.allCases.map(\.rawValue).joined(separator: ", ")
            return "there is no benchmark \(name); there are \(known)"
        case .notEmpty: return "following begins with an empty store"
        case .foreignStore(let directory):
            return "\(directory) holds a store that this benchmark did not create: name another directory, or remove it"
        case .diverged: return "the follower's log is not the leader's"
        }
    }
}

func monotonicSeconds() -> Double { Double(MonotonicClock.nanoseconds()) * 1e-9 }
