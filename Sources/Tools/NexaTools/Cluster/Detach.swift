import ArgumentParser
import Glibc
import NexaCluster
import NexaDocuments
import NexaSettings
import NexaStorage
import NexaSystem

/// `nexadb cluster detach`: turns the directory of a stopped cluster node into that of an independent one.
struct ClusterDetach: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "detach", abstract: "Make the data directory of a stopped node independent of its cluster.",
        discussion: """
            For a copy that is to serve as a staging node, or for the last survivor of a cluster. The directory keeps its \
            documents, indexes and users, and forgets its cluster, members and votes. It then starts as a standalone node or \
            as the first member of a new cluster, and cannot rejoin the old one. No other node is contacted.

            EXAMPLES
              cp -a /var/lib/nexadb staging && nexadb cluster detach staging

            EXIT CODES  0 detached, 1 failed, 2 the directory holds no store or a node runs on it.
            """)

    @Argument(help: "The data directory.") var directory: String

    func run() throws {
        let fileSystem = PosixFileSystem()
        do {
            let check = StoreCheck(layout: StoreLayout(directory: directory), fileSystem: fileSystem)
            guard try fileSystem.exists(directory), try check.holdsStore() else {
                Console.complain("\(directory) holds no store: there is no manifest in it")
                throw ToolExit.usage
            }
            ProcessSetup.prepare()
            try DataFolder.check(directory)
            try ProcessSetup.checkRestored(directory, fileSystem)
            let engine = try Engine.open(
                directory: directory, fileSystem: fileSystem, options: .documents(memoryByteCount: 256 << 20))
            let epoch = Result {
                try ClusterDirectory(directory, fileSystem: fileSystem).detach(engine, seconds: Int64(time(nil)))
            }
            try engine.close()
            Console.say("\(directory) is independent of its cluster, in epoch \(try epoch.get())")
            Console.note("start it without the old cluster's members, follow, coordination and backup-repository settings")
        } catch let error as StorageError {
            guard case .locked = error else { try fail(error.description) }
            Console.complain("\(error): stop the node first, or detach a copy of its files")
            throw ToolExit.usage
        } catch let error as StartError {
            try fail("\(error)")
        }
    }

    private func fail(_ reason: String) throws -> Never {
        Console.complain(reason)
        throw ToolExit.failed
    }
}
