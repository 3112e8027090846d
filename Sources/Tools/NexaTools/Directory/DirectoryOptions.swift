import ArgumentParser
import NIOCore
import NIOPosix
import NexaBlockingClient
import NexaCluster
import NexaDirectory
import NexaReplication
import NexaSettings
import NexaTLS

/// How the subcommands of `nexadb directory` reach etcd and the clusters.
struct DirectoryOptions: ParsableArguments {
    @Option(help: ArgumentHelp("The nodes' setting directory (else NEXADB_DIRECTORY).", valueName: "url")) var directory: String?
    @Option(help: ArgumentHelp("User in etcd.", valueName: "name")) var coordinationUser: String?
    @Option(help: ArgumentHelp("File with its password.", valueName: "file")) var coordinationPasswordFile: String?
    @Flag(help: "Connect to etcd with TLS.") var coordinationTls: Bool = false
    @Option(help: ArgumentHelp("PEM file of etcd's CA.", valueName: "file")) var coordinationTlsCa: String?
    @Option(help: ArgumentHelp("PEM file of a client certificate for etcd.", valueName: "file")) var coordinationTlsCert: String?
    @Option(help: ArgumentHelp("PEM file of its private key.", valueName: "file")) var coordinationTlsKey: String?
    @OptionGroup var logIn: LogInOptions
    @Option(help: "Seconds to wait for a connection to a cluster and for each response.") var timeout: Double = 30
    @Flag(help: "Print the result as JSON.") var json: Bool = false

    func validate() throws {
        guard timeout > 0 && timeout <= 86_400 else { throw ValidationError("--timeout is 0 to 86,400 seconds") }
    }

    func clientOptions() throws -> ClientConnection.Options {
        var options = ClientConnection.Options()
        (options.clientName, options.timeout) = ("nexadb-directory", .seconds(timeout))
        try logIn.apply(to: &options)
        return options.askingForPassword()
    }

    /// Runs a command. A failure of etcd or of a cluster is printed, and thrown as its exit code.
    func run(_ body: (EtcdDirectory) throws -> Void) throws {
        let store: EtcdDirectory = try open()
        do {
            if try store.clusters().isEmpty {
                throw DirectoryCommand.refuse("no cluster has joined this directory", ToolExit.notFound)
            }
            try ToolExit.guarded { try body(store) }
        } catch let failure as SharedRecordFailure {
            Console.complain("etcd: \(failure.reason)")
            throw ToolExit.unavailable
        }
    }

    private func open() throws -> EtcdDirectory {
        guard let text = directory ?? NodeOptions.environment("NEXADB_DIRECTORY"),
            let address = CoordinationAddress(parsing: text),
            address.kind == .etcd
        else { throw ValidationError("--directory must be etcd://HOST:PORT,...[/NAME]") }
        var settings = ServerConfiguration()
        (settings.directory, settings.coordinationUser, settings.coordinationPasswordFile) = (
            address, coordinationUser, coordinationPasswordFile
        )
        (settings.coordinationTLS, settings.coordinationTLSAuthority) = (coordinationTls, coordinationTlsCa)
        (settings.coordinationTLSCertificate, settings.coordinationTLSKey) = (coordinationTlsCert, coordinationTlsKey)
        do {
            try settings.validateCoordination()
            return EtcdDirectory(
                try EtcdClient(address, settings, on: MultiThreadedEventLoopGroup.singleton.next()), name: address.name)
        } catch {
            throw ValidationError("\(error)")
        }
    }
}
