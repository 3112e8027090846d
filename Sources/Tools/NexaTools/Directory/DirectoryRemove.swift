import ArgumentParser
import NexaBlockingClient
import NexaDirectory
import NexaDocuments
import NexaWire

struct DirectoryRemove: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove", abstract: "Remove a stopped cluster from the directory.",
        discussion: "Each of its names goes to the cluster that has such a database, for example a restored backup.")

    @Argument(help: "Id or address of the cluster.") var cluster: String
    @Flag(help: "Free the names that no other cluster has, so that they can be created again.") var force: Bool = false
    @Flag(help: "Only remove its addresses, so that it can join again from others.") var keepNames: Bool = false
    @OptionGroup var options: DirectoryOptions

    func validate() throws {
        if force, keepNames { throw ValidationError("--force cannot be combined with --keep-names") }
    }

    func run() throws {
        try options.run { store in
            let all: [DirectoryCluster] = try store.clusters()
            let removed: DirectoryCluster = try DirectoryCommand.cluster(cluster, in: all)
            guard removed.freeByteCount == nil else {
                throw DirectoryCommand.refuse(
                    "the cluster has reported within the last ten seconds: stop it, or unset its directory")
            }
            if keepNames {
                try store.unregister(removed.id)
                return report(removed, reassigned: 0, freed: 0)
            }
            let client: ClientConnection.Options = try options.clientOptions()
            let others: [ClusterSurvey] = ClusterSurvey.take(all.filter { $0 != removed }, client, seconds: 0)
            try DirectoryCommand.requireReached(others)
            var changes: [EtcdDirectory.Change] = []
            try store.readAll { name, stored in
                guard let entry = stored.entry, entry.cluster == removed.id else { return true }
                let holder: String? = others.first { $0.databases[name] != nil }?.cluster.id
                changes.append((name, holder.map { DirectoryEntry(cluster: $0, generation: entry.generation) }, stored))
                return true
            }
            let freed: [String] = changes.filter { $0.entry == nil }.map(\.database)
            guard force || freed.isEmpty else {
                throw DirectoryCommand.refuse(
                    "no other cluster has \(Console.counted(freed.count, "database")) of this one, such as "
                        + "\(freed.prefix(10).joined(separator: ", ")): pass --force if they were dropped or are lost")
            }
            for start in stride(from: 0, to: changes.count, by: EtcdDirectory.batchCountMax)
            where try store.swap(Array(changes[start...].prefix(EtcdDirectory.batchCountMax))) == nil {
                throw DirectoryCommand.refuse("the directory has changed meanwhile: repeat the command")
            }
            try store.unregister(removed.id)
            report(removed, reassigned: changes.count - freed.count, freed: freed.count)
            for survey in others { try forget(freed, on: survey, client) }
        }
    }

    /// A former owner would redirect a freed name for good. Its copy may be the last one, so it stays.
    private func forget(_ names: [String], on survey: ClusterSurvey, _ client: ClientConnection.Options) throws {
        let topology: Topology = try ClusterSurvey.topology(of: survey.cluster, client)
        for name in names {
            let mover = Mover(
                MovePeer(source: topology, database: name), patience: .zero, notify: { _ in }, isInterrupted: { false })
            do throws(MoveError) {
                let status: Mover.Status = try mover.status()
                guard let released = status.placement, released.phase == .released else { continue }
                if status.exists {
                    Console.note(
                        "\(survey.name) has a copy of '\(name)' and redirects it until you run nexadb move \(name) --forget there"
                    )
                } else {
                    try mover.forget(released)
                }
            } catch {
                if case .node(let cause, _) = error, cause.code == "MOVED" { continue }
                throw DirectoryCommand.refuse("\(survey.name) may still redirect '\(name)': \(error)", ToolExit.failed)
            }
        }
    }

    private func report(_ removed: DirectoryCluster, reassigned: Int, freed: Int) {
        let result: MessagePackValue = [
            "removed": .string(removed.id), "reassigned": .int(Int64(reassigned)), "freed": .int(Int64(freed)),
        ]
        Console.say(
            options.json
                ? JSONText.write(result)
                : "removed the cluster \(removed.id); \(Console.counted(reassigned, "name")) reassigned, \(freed) freed")
    }
}
