import ArgumentParser
import NexaDirectory
import NexaWire

struct DirectorySkip: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "skip", abstract: "Let a rebuild of the directory end without a cluster that is down.",
        discussion: "Until that cluster is back, those of its names that etcd has lost can be created a second time.")

    @Argument(help: "Id or address of the cluster.") var cluster: String
    @OptionGroup var options: DirectoryOptions

    func run() throws {
        try options.run { store in
            let head: DirectoryHead = try store.read().head
            let id: String =
                head.awaited[cluster] != nil ? cluster : try DirectoryCommand.cluster(cluster, in: store.clusters()).id
            guard let awaited = head.awaited[id] else { throw DirectoryCommand.refuse("no rebuild waits for this cluster") }
            guard try store.stopAwaiting(id, awaited) else {
                throw DirectoryCommand.refuse("the directory has changed meanwhile: repeat the command")
            }
            Console.say(
                options.json ? JSONText.write(["skipped": .string(id)]) : "the rebuild no longer waits for the cluster \(id)")
        }
    }
}
