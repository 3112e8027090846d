import ArgumentParser
import NexaBench

/// `nexadb bench documents`: measures only the document layer.
struct DocumentsBench: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "documents",
        abstract: "Benchmark documents, queries and vectors in-process, on one thread.",
        discussion: """
            Workloads: batch, create, read, update, scan, filter, sort, vectors, search. They run in the order given on one new store; read and \
            update need create, scan, filter and sort need batch or create, and search needs vectors before them. Writes do not wait for the disk.
            """)

    @Argument(help: "Workloads, separated by commas.") var workloads = "batch,scan,filter,sort,create,read,update,vectors,search"
    @Option(help: "Directory of the new store: empty or missing.") var directory: String
    @Option(help: "Documents of the batch workload.") var num = 1_000_000
    @Option(help: "Operations of create, read and update.") var operations = 200_000
    @Option(help: "Documents per batch.") var batchSize = 1000
    @Option(help: "Vectors of the vectors workload.") var vectors = 20_000
    @Option(help: "Dimensions of a vector.") var dimensions = 384
    @Option(help: "Memory of the engine in MiB.") var memory = 1024

    func validate() throws {
        try validateCounts(["--num": num, "--operations": operations, "--vectors": vectors, "--memory": memory], in: 0...1 << 40)
        try validateCounts(["--batch-size": batchSize, "--dimensions": dimensions], in: 1...1 << 30)
    }

    func run() throws {
        let names = try workloads.split(separator: ",").map { name in
            guard let workload = DocumentsBenchmark.Workload(rawValue: String(name)) else {
                throw ValidationError("there is no workload '\(name)'")
            }
            return workload
        }
        var configuration = DocumentsBenchmark.Configuration(directory: directory)
        configuration.documentCount = num
        configuration.operationCount = operations
        configuration.batchCount = batchSize
        configuration.vectorCount = vectors
        configuration.dimensions = dimensions
        configuration.memoryByteCount = memory << 20
        try DocumentsBenchmark.run(names, configuration) { Console.say($0.line) }
    }
}
