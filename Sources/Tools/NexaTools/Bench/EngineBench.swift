import ArgumentParser
import NexaBench
import NexaStorage

/// `nexadb bench engine`: measures only the storage engine; the results are comparable with RocksDB's `db_bench`.
struct EngineBench: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "engine",
        abstract: "Benchmark the storage engine with the workloads of RocksDB's db_bench.",
        discussion: """
            Workloads: fillseq, fillrandom, overwrite, readrandom, readseq, seekrandom, readwhilewriting, follow. The \
            first two and follow start with an empty store; the others use the existing one. follow writes, ships the \
            log to a second store, and reports the cost of each side. settle flushes and waits for compactions.

            The same in RocksDB:
              db_bench --benchmarks=fillrandom,readrandom --num=1000000 --compression_type=lz4 --bloom_bits=10 --cache_size=...
            """)

    @Argument(help: "Workloads, separated by commas.") var workloads =
        "fillseq,fillrandom,overwrite,readrandom,readseq,seekrandom"
    @Option(help: "Directory of the store; that of an earlier run is replaced.") var directory: String
    @Option(help: "Keys.") var num = 1_000_000
    @Option(help: "Operations of a read workload; 0: as many as keys.") var reads = 0
    @Option(help: "Value size in bytes.") var valueSize = 100
    @Option(help: "Operations per batch.") var batchSize = 1
    @Option(help: "Threads.") var threads = 1
    @Option(help: "Memory of the engine in MiB.") var memory = 256
    @Option(help: "Memtable in MiB.") var memtable = 64
    @Option(help: "Block cache in MiB. (default: the remaining memory)") var cache: Int?
    @Option(help: "Block size in bytes.") var blockSize = 4096
    @Flag(help: "Sync the log after each batch.") var sync = false

    func validate() throws {
        try validateCounts(["--num": num, "--reads": reads, "--value-size": valueSize, "--cache": cache ?? 0], in: 0...1 << 40)
        try validateCounts(["--batch-size": batchSize], in: 1...1 << 30)
        try validateCounts(
            ["--memory": memory, "--memtable": memtable, "--threads": threads, "--block-size": blockSize], in: 0...1 << 30)
    }

    func run() throws {
        var configuration = EngineBenchmark.Configuration(directory: directory)
        configuration.keyCount = num
        configuration.readCount = reads
        configuration.valueByteCount = valueSize
        configuration.batchCount = batchSize
        configuration.threadCount = threads
        configuration.memoryByteCount = memory << 20
        configuration.memTableByteCount = memtable << 20
        configuration.cacheByteCount = cache.map { $0 << 20 }
        configuration.blockByteCount = blockSize
        configuration.durability = sync ? .disk : .os
        try EngineBenchmark.run(names: workloads.split(separator: ",").map(String.init), configuration: configuration) {
            Console.say($0.line)
        }
    }
}
