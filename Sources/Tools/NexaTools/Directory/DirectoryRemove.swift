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
            var orphans: [String: StoredEntry] = [:]
            try store.readAll { name, stored in if stored.entry?.cluster == removed.id { orphans[name] = stored } }
            // A cluster whose address another one has now would be asked twice, under two ids.
            let others: [DirectoryCluster] = all.filter { other in
                other != removed && !all.contains { $0.freeByteCount != nil && $0.succeeds(other) }
            }
            var heirs: [String: [DirectoryEntry]] = [:]
            for other in others {
                for (name, entry) in try owned(of: orphans, by: other, client) { heirs[name, default: []].append(entry) }
            }
            let changes: [EtcdDirectory.Change] = orphans.sorted { $0.key < $1.key }.map { name, stored in
                (name, stored.entry?.heir(among: heirs[name] ?? []), stored)
            }
            let freed: [String] = changes.filter { $0.entry == nil }.map(\.database)
            guard force || freed.isEmpty else {
                throw DirectoryCommand.refuse(
                    "no other cluster has a current copy of \(Console.counted(freed.count, "database")) of this one, such as "
                        + "\(freed.prefix(10).joined(separator: ", ")): pass --force if they were dropped or are lost")
            }
            for batch in EtcdDirectory.batches(changes) where try store.swap(batch).version == nil {
                throw DirectoryCommand.refuse("the directory has changed meanwhile: repeat the command")
            }
            try store.unregister(removed.id)
            report(removed, reassigned: changes.count - freed.count, freed: freed.count)
            for other in others { try forget(freed, of: removed, on: other, client) }
        }
    }

    /// The entries that `cluster` would write for those of the names that its log says it owns. A
    /// restored cluster does not serve them yet.
    private func owned(of names: [String: StoredEntry], by cluster: DirectoryCluster, _ client: ClientConnection.Options) throws
        -> [String: DirectoryEntry]
    {
        let topology: Topology = try ClusterSurvey.topology(of: cluster, client)
        var entries: [String: DirectoryEntry] = [:]
        for name in try ClusterSurvey.databaseNames(try ClusterSurvey.leader(of: topology)) where names[name] != nil {
            let holding: Holding = try inspect(MovePeer(.source, topology, database: name))
            guard holding.isOwner else { continue }
            entries[name] = DirectoryEntry(
                cluster: cluster.id, generation: holding.placement?.generation ?? 0, id: holding.id,
                lineage: holding.placement?.lineage)
        }
        return entries
    }

    private func inspect(_ peer: MovePeer) throws -> Holding {
        do {
            return try peer.run(MoveInspect()).holding
        } catch {
            throw DirectoryCommand.refuse("\(peer.addresses.joined(separator: ",")): \(error)", error.exitCode)
        }
    }

    /// A former owner would redirect a freed name for good. Its copy may be the last one, so it stays.
    private func forget(
        _ names: [String], of removed: DirectoryCluster, on cluster: DirectoryCluster, _ client: ClientConnection.Options
    ) throws {
        let topology: Topology = try ClusterSurvey.topology(of: cluster, client)
        let label: String = cluster.addresses.joined(separator: ",")
        let retry = MoveRetry(patience: .zero, notify: { _ in }, isInterrupted: { false })
        for name in names {
            let peer = MovePeer(.source, topology, database: name)
            let holding: Holding = try inspect(peer)
            guard holding.placement?.phase == .released else { continue }
            guard !holding.hasWholeCopy else {
                Console.note(
                    "\(label) has a copy of '\(name)', and redirects it until you run nexadb move \(name) --recover --lost "
                        + "\(removed.addresses[0]) there")
                continue
            }
            do {
                try MoveSettler(database: name, source: peer, target: nil, options: client, retry: retry).forgetWithoutCopy()
            } catch {
                throw DirectoryCommand.refuse("\(label) may still redirect '\(name)': \(error)", ToolExit.failed)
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
