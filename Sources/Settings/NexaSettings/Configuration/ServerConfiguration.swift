/// Everything a node can be told, with its defaults. One value, built once, never changed while the node runs.
///
/// A setting is declared here and nowhere else in the code: its flag, its variable, its line in files and its help follow from
/// `@Configured`. `ConfigurationSources` merges the three sources; docs/reference/configuration.md explains each setting to users.

import NexaDocuments
import NexaQuery
import NexaReplicationOptions
import NexaStorage
import NexaSystem
import NexaTLS

/// How log lines look on standard error.
package enum LogFormat: String, CaseIterable, Sendable { case text, json }

/// Where the HTTP gateway listens.
package enum HTTPPort: Equatable, Sendable {
    /// On its usual port if the node is on its usual port, too. Several nodes on one machine have different ports: those on other
    /// ports have no gateway unless they are told its port as well.
    case auto
    /// 0 takes a free port and prints it.
    case number(Int)
    case off

    init?(parsing text: String) {
        guard let port = ["auto": Self.auto, "off": .off][text] ?? Int(text, in: 0...65_535).map(Self.number) else { return nil }
        self = port
    }

    var text: String {
        switch self {
        case .auto: "auto"
        case .number(let port): "\(port)"
        case .off: "off"
        }
    }
}

/// How batches of blocks are read: by io_uring where it is available, or always by threads. The
/// latter also keeps sockets off io_uring.
package enum DiskReadsKind: String, CaseIterable, Sendable { case auto, threads }

/// Whether a port with a certificate also serves clients that do not use TLS.
package enum TLSMode: String, CaseIterable, Sendable { case require, allow }

/// How much a node writes to its log.
package enum LogThreshold: String, CaseIterable, Sendable { case trace, debug, info, notice, warning, error, critical }

package struct ServerConfiguration: Equatable, Sendable {
    package static let portDefault = 6970
    package static let httpPortDefault = 6969

    // MARK: Addresses and access

    @Configured(.text("data-dir", "data directory", \.dataDirectory))
    package var dataDirectory: String = "./data"
    @Configured(.host("host", "address to listen on, such as 127.0.0.1, ::1 or 0.0.0.0, without a port", \.host))
    package var host: String = "127.0.0.1"
    @Configured(.number("port", "port of the NEXA protocol, 0: any free port", \.port, 0...65_535))
    package var port: Int = portDefault
    @Configured(
        .optional(
            "admin-port", "port of /metrics, /health, /leader and /replica, 0: any free port, off: disabled", \.adminPort,
            parse: { Int($0, in: 0...65_535) }))
    package var adminPort: Int? = 6971
    @Configured(.host("admin-host", "address that the admin port listens on, without a port", \.adminHost))
    package var adminHost: String = "127.0.0.1"
    @Configured(
        .value(
            "http-port",
            "port of the HTTP/JSON gateway, 0: any free port, auto: 6969 if port is 6970, else disabled, off: disabled",
            \.httpPort, parse: { HTTPPort(parsing: $0) }, show: { $0.text }))
    package var httpPort: HTTPPort = .auto
    @Configured(
        .optional(
            "http-host", "address that the gateway listens on, without a port, off: same as host", \.httpHost,
            parse: { ClusterMember.host(parsing: $0) }))
    package var httpHost: String? = nil
    @Configured(
        .names(
            "http-allowed-hosts",
            "Host headers that the gateway accepts besides loopback names, NAME,..., off: any only beyond loopback and with a login",
            \.httpAllowedHosts))
    package var httpAllowedHosts: [String] = []
    @Configured(
        .optionalText(
            "http-cors-origin", "origin allowed to use the gateway (CORS), * for all, off: none", \.httpCrossOrigin,
            isValid: { !$0.isEmpty && $0.utf8.allSatisfy { (0x21...0x7E).contains($0) } }))
    package var httpCrossOrigin: String? = nil
    @Configured(
        .value(
            "http-console", "serve the web console on the gateway: on or off", \.servesConsole,
            parse: { ["on": true, "off": false][$0] }, show: { $0 ? "on" : "off" }, format: "on or off"))
    package var servesConsole: Bool = true
    @Configured(
        .choice(
            "auth", "client authentication: auto (required once a user exists), on, transitional (optional) or off",
            \.authentication))
    package var authentication: AuthenticationMode = .auto
    @Configured(
        .optionalText("tls-cert", "PEM file of the server certificate, enables TLS 1.3, off: no TLS", \.tlsCertificate))
    package var tlsCertificate: String? = nil
    @Configured(.optionalText("tls-key", "PEM file of the private key for tls-cert", \.tlsKey))
    package var tlsKey: String? = nil
    @Configured(
        .optionalText("tls-ca", "PEM file of the CA for client certificates (mutual TLS), off: none", \.tlsAuthority))
    package var tlsAuthority: String? = nil
    @Configured(.choice("tls-mode", "with tls-cert: require (TLS only) or allow (TLS and plaintext)", \.tlsMode))
    package var tlsMode: TLSMode = .require
    @Configured(
        .flag("tls-login", "with tls-ca: a client without a password logs in as the user that its certificate names", \.tlsLogin))
    package var tlsLogin: Bool = false
    @Configured(.optionalText("audit-log", "file of the audit log, stdout: standard output, off: none", \.auditLog))
    package var auditLog: String? = nil
    @Configured(.byteCount("audit-log-bytes", "size at which that file is renamed to FILE.1, 0: never", \.auditByteCountMax))
    package var auditByteCountMax: ByteCount = .init(256 << 20)
    @Configured(
        .value(
            "audit-collections",
            "collections whose reads and writes are audited too, DATABASE/COLLECTION,..., * for any name, off: none",
            \.auditedCollections, parse: { AuditedCollections(parsing: $0) }, show: { $0.text }, format: "DATABASE/COLLECTION,..."
        ))
    package var auditedCollections: AuditedCollections = .init()
    @Configured(.flag("audit-required", "refuse audited requests while the audit log cannot be written", \.isAuditRequired))
    package var isAuditRequired: Bool = true
    @Configured(.flag("insecure", "allow listening on non-loopback addresses without authentication", \.insecure))
    package var insecure: Bool = false

    // MARK: Storage

    @Configured(
        .value(
            "durability", "disk: acknowledge after fdatasync; os: acknowledge after write", \.durability,
            parse: { ["disk": Durability.disk, "os": .os][$0] }, show: { $0 == .disk ? "disk" : "os" }))
    package var durability: Durability = .disk
    @Configured(.byteCount("memory", "memory budget; if not set, at most 80% of the system or cgroup limit", \.memory))
    package var memory: ByteCount = .init(1 << 30)
    @Configured(.limit("op-id-window", "how long op_ids are kept to deduplicate retried writes", \.operationWindow))
    package var operationWindow: TimeLimit = .seconds(600)
    @Configured(
        .byteCount(
            "op-id-bytes", "size limit of the idempotency table, at which op_ids expire early; 0: none", \.operationByteCountMax))
    package var operationByteCountMax: ByteCount = .init(0)
    @Configured(.byteCount("change-log-bytes", "WAL retained for resuming change streams", \.changeLogByteCount))
    package var changeLogByteCount: ByteCount = .init(256 << 20)
    @Configured(.byteCount("consumer-log-bytes", "maximum WAL retained for a named consumer", \.consumerLogByteCountMax))
    package var consumerLogByteCountMax: ByteCount = .init(10 << 30)
    @Configured(
        .byteCount("disk-reserve", "free disk space below which writes that add data are refused, 0: automatic", \.diskReserve))
    package var diskReserve: ByteCount = .init(0)
    @Configured(.byteCount("scrub-rate", "bytes per second that the background scrub reads, 0: disabled", \.scrubByteRate))
    package var scrubByteRate: ByteCount = .init(8 << 20)
    @Configured(.limit("scrub-interval", "minimum interval between the starts of two scrub passes", \.scrubInterval))
    package var scrubInterval: TimeLimit = .seconds(24 * 3_600)
    @Configured(
        .optional(
            "max-cluster-version", "holds the cluster version down, so that an upgrade can be undone: 1.1, 2.0 or off",
            \.clusterVersionMax, parse: { text in ClusterVersion.allCases.first { $0 >= .oldestPeer && $0.description == text } })
    )
    package var clusterVersionMax: ClusterVersion? = nil

    // MARK: Backups

    @Configured(
        .optionalText(
            "backup-repository", "directory or s3://BUCKET/PATH for scheduled backups and the WAL archive, off: none",
            \.backupRepository))
    package var backupRepository: String? = nil
    @Configured(.optionalText("backup-key-file", "file with the repository's encryption key, off: none", \.backupKeyFile))
    package var backupKeyFile: String? = nil
    @Configured(.period("backup-interval", "interval between scheduled backups", \.backupInterval))
    package var backupInterval: TimeLimit = .seconds(24 * 3_600)
    @Configured(.period("backup-retention", "how far back every moment stays restorable", \.backupRetention))
    package var backupRetention: TimeLimit = .seconds(7 * 24 * 3_600)
    @Configured(.limit("archive-interval", "maximum time before committed WAL is archived", \.archiveInterval))
    package var archiveInterval: TimeLimit = .seconds(30)
    @Configured(.byteCount("archive-lag-bytes", "maximum WAL retained for an archive that is behind", \.archiveLagByteCountMax))
    package var archiveLagByteCountMax: ByteCount = .init(10 << 30)

    // MARK: Cluster

    @Configured(.optionalText("follow", "HOST:PORT of the node to follow, off: none", \.follow, isValid: ClusterMember.isAddress))
    package var follow: String? = nil
    @Configured(
        .optionalText(
            "advertise", "HOST:PORT advertised to other nodes, off: host and port", \.advertise,
            isValid: ClusterMember.isAddress))
    package var advertise: String? = nil
    @Configured(
        .optionalText("node-name", "name of this node in its cluster, off: its id", \.nodeName, isValid: ClusterMember.isName))
    package var nodeName: String? = nil
    @Configured(
        .value(
            "members", "voting members, NAME=HOST:PORT,..., at most 16, off: only this node", \.members,
            parse: { ClusterMember.list(parsing: $0) }, show: { $0.isEmpty ? "off" : $0.map(\.text).joined(separator: ",") }))
    package var members: [ClusterMember] = []
    @Configured(
        .number("commit-quorum", "members that must store a record before it is committed, 0: a majority", \.commitQuorum, 0...16)
    )
    package var commitQuorum: Int = 0
    @Configured(
        .value(
            "default-write-concern",
            "default w of writes: majority, 1 to 16 nodes, or auto (majority with automatic failover, else 1)",
            \.defaultWriteConcern, parse: { DefaultWriteConcern(parsing: $0) }, show: { $0.text }))
    package var defaultWriteConcern: DefaultWriteConcern = .auto
    @Configured(
        .choice(
            "default-read-concern",
            "default read_concern of reads: local, committed, linearizable, or auto (committed with automatic failover, else local)",
            \.defaultReadConcern))
    package var defaultReadConcern: DefaultReadConcern = .auto
    @Configured(
        .choice("failover", "on leader failure: auto (start an election), no-candidate (only vote), or off", \.failover))
    package var failover: Failover = .auto
    @Configured(.limit("failover-timeout", "election timeout after the last leader contact", \.failoverTimeout))
    package var failoverTimeout: TimeLimit = .init(milliseconds: 1_500)
    @Configured(
        .number(
            "failover-priority", "election priority; lower values campaign later", \.failoverPriority,
            1...ReplicationOptions.priorityMax))
    package var failoverPriority: Int = ReplicationOptions.priorityMax
    @Configured(
        .optional(
            "coordination",
            "external coordinator for two-node failover: witness://HOST:PORT[/NAME] or etcd://HOST:PORT,...[/NAME], off: none",
            \.coordination, parse: { CoordinationAddress(parsing: $0) }, show: { $0.text }))
    package var coordination: CoordinationAddress? = nil
    @Configured(
        .optional(
            "directory", "directory that maps databases to clusters: etcd://HOST:PORT,...[/NAME], off: none", \.directory,
            parse: { CoordinationAddress(parsing: $0).flatMap { $0.kind == .etcd ? $0 : nil } }, show: { $0.text }))
    package var directory: CoordinationAddress? = nil
    @Configured(
        .flag("leave-directory", "as leader, make the cluster forget the directory that it has joined", \.leavesDirectory))
    package var leavesDirectory: Bool = false
    @Configured(
        .optionalText("coordination-user", "user name for the coordinator and the directory, off: none", \.coordinationUser))
    package var coordinationUser: String? = nil
    @Configured(
        .optionalText(
            "coordination-password-file", "file whose first line is the coordinator password", \.coordinationPasswordFile))
    package var coordinationPasswordFile: String? = nil
    @Configured(.flag("coordination-tls", "connect to the coordinator and the directory with TLS", \.coordinationTLS))
    package var coordinationTLS: Bool = false
    @Configured(
        .optionalText(
            "coordination-tls-ca", "PEM file of the coordinator's CA, off: the system trust store",
            \.coordinationTLSAuthority))
    package var coordinationTLSAuthority: String? = nil
    @Configured(
        .optionalText(
            "coordination-tls-cert", "PEM file of the client certificate for the coordinator, off: same as tls-cert",
            \.coordinationTLSCertificate))
    package var coordinationTLSCertificate: String? = nil
    @Configured(.optionalText("coordination-tls-key", "PEM file of the key for coordination-tls-cert", \.coordinationTLSKey))
    package var coordinationTLSKey: String? = nil
    @Configured(
        .choice(
            "replication-compression", "LZ4 compression of replication: auto (to other machines), on or off",
            \.replicationCompression))
    package var replicationCompression: ReplicationCompression = .auto
    @Configured(.optionalText("replication-user", "user name for connections to other nodes, off: none", \.replicationUser))
    package var replicationUser: String? = nil
    @Configured(
        .optionalText("replication-password-file", "file whose first line is the replication password", \.replicationPasswordFile)
    )
    package var replicationPasswordFile: String? = nil
    @Configured(.flag("replication-tls", "connect to other nodes with TLS", \.replicationTLS))
    package var replicationTLS: Bool = false
    @Configured(
        .optionalText(
            "replication-tls-ca", "PEM file of the CA of other nodes, off: the system trust store",
            \.replicationTLSAuthority))
    package var replicationTLSAuthority: String? = nil
    @Configured(.byteCount("slot-bytes", "maximum WAL retained for a disconnected follower", \.slotByteCountMax))
    package var slotByteCountMax: ByteCount = .init(10 << 30)
    @Configured(.limit("slot-time", "how long WAL is retained for a disconnected follower", \.slotAgeMax))
    package var slotAgeMax: TimeLimit = .seconds(24 * 3_600)
    @Configured(.flag("temporary-slot", "have this follower's slot dropped a minute after it disconnects", \.hasTemporarySlot))
    package var hasTemporarySlot: Bool = false
    @Configured(
        .byteCount(
            "lag-slow-bytes", "replication lag of the commit quorum at which writes are throttled", \.flowSoftByteCount))
    package var flowSoftByteCount: ByteCount = .init(32 << 20)
    @Configured(.limit("lag-slow-time", "like lag-slow-bytes, as a duration", \.flowSoftLimit))
    package var flowSoftLimit: TimeLimit = .seconds(1)
    @Configured(
        .byteCount(
            "lag-refuse-bytes", "replication lag of the commit quorum at which writes are refused", \.flowHardByteCount))
    package var flowHardByteCount: ByteCount = .init(256 << 20)
    @Configured(.limit("lag-refuse-time", "like lag-refuse-bytes, as a duration", \.flowHardLimit))
    package var flowHardLimit: TimeLimit = .seconds(5)

    // MARK: Traces

    @Configured(
        .optional(
            "otlp-endpoint", "URL of an OTLP/HTTP receiver for traces, http[s]://HOST[:PORT][/PATH], off: no traces",
            \.otlpEndpoint, parse: { OTLPEndpoint(parsing: $0) }, show: { $0.text }))
    package var otlpEndpoint: OTLPEndpoint? = nil
    @Configured(
        .optionalText("otlp-headers-file", "file of HTTP headers for the receiver, one NAME: VALUE per line", \.otlpHeadersFile))
    package var otlpHeadersFile: String? = nil
    @Configured(.optionalText("otlp-tls-ca", "PEM file of the receiver's CA, off: the system trust store", \.otlpTLSAuthority))
    package var otlpTLSAuthority: String? = nil
    @Configured(
        .value(
            "trace-sample-ratio", "fraction of the requests without a traceparent that are traced", \.traceSampleRatio,
            parse: { Double($0).flatMap { (0...1).contains($0) ? $0 : nil } }, show: { "\($0)" },
            format: "0 to 1, such as 0.01"))
    package var traceSampleRatio: Double = 0.01
    @Configured(.text("trace-service-name", "service.name of this node's spans", \.traceServiceName))
    package var traceServiceName: String = "nexadb"

    // MARK: Threads

    @Configured(.choice("disk-reads", "method for parallel block reads: auto (io_uring if available) or threads", \.diskReads))
    package var diskReads: DiskReadsKind = .auto
    @Configured(.number("threads", "event loop threads, 0: one per core", \.loopCount, 0...256))
    package var loopCount: Int = 0
    @Configured(
        .number("workers", "worker threads for scans and disk reads, 0: one per core, at least 2", \.workerCount, 0...256))
    package var workerCount: Int = 0

    // MARK: Limits

    @Configured(.number("max-connections", "maximum concurrent connections", \.connectionCountMax, 1...1_000_000))
    package var connectionCountMax: Int = 10_000
    @Configured(.number("http-max-connections", "maximum concurrent HTTP connections", \.httpConnectionCountMax, 1...1_000_000))
    package var httpConnectionCountMax: Int = 1_000
    @Configured(.byteCount("max-frame", "maximum size of a request or response", \.frameByteCountMax))
    package var frameByteCountMax: ByteCount = .init(16 << 20)
    @Configured(.number("max-in-flight", "maximum in-flight requests per connection", \.inFlightCountMax, 1...1_000_000))
    package var inFlightCountMax: Int = 1_024
    @Configured(.number("max-transactions", "maximum open transactions", \.transactionCountMax, 1...1_000_000))
    package var transactionCountMax: Int = 4_096
    @Configured(.limit("transaction-timeout", "maximum age of a transaction", \.transactionLimit))
    package var transactionLimit: TimeLimit = .seconds(30)
    @Configured(.byteCount("transaction-write-bytes", "maximum buffered writes of a transaction", \.transactionWriteByteCount))
    package var transactionWriteByteCount: ByteCount = .init(16 << 20)
    @Configured(.byteCount("transaction-read-bytes", "maximum read set of a transaction", \.transactionReadByteCount))
    package var transactionReadByteCount: ByteCount = .init(16 << 20)
    @Configured(.number("max-streams", "maximum open streams per connection", \.streamCountMax, 1...10_000))
    package var streamCountMax: Int = 16
    @Configured(.number("max-subscriptions", "maximum change streams per connection", \.subscriptionCountMax, 1...10_000))
    package var subscriptionCountMax: Int = 16
    @Configured(.number("max-node-subscriptions", "maximum change streams per node", \.nodeSubscriptionCountMax, 1...1_000_000))
    package var nodeSubscriptionCountMax: Int = 100_000
    @Configured(
        .byteCount("max-output", "output buffer per connection; when full, reading from the client pauses", \.outputByteCountMax))
    package var outputByteCountMax: ByteCount = .init(1 << 20)
    @Configured(
        .byteCount(
            "max-buffers", "request and response buffers of all connections; if not set, an eighth of memory",
            \.bufferByteCountMax))
    package var bufferByteCountMax: ByteCount = .init(128 << 20)
    @Configured(.byteCount("max-temp-space", "maximum total size of temporary files (spills to disk)", \.temporaryByteCountMax))
    package var temporaryByteCountMax: ByteCount = .init(16 << 30)
    @Configured(
        .value(
            "disable-optimizations", "query optimizations to turn off", \.optimizations, parse: Optimizations.init(parsing:),
            show: { $0.text },
            format: "off, all, or some of \(Optimization.allCases.map(\.name).joined(separator: ","))"))
    package var optimizations: Optimizations = .all

    // MARK: Times

    @Configured(.limit("handshake-timeout", "timeout for the first request of a connection", \.handshakeLimit))
    package var handshakeLimit: TimeLimit = .seconds(60)
    @Configured(.limit("idle-timeout", "time after which an idle connection is closed", \.idleLimit))
    package var idleLimit: TimeLimit = .off
    @Configured(.limit("http-idle-timeout", "time after which an idle HTTP connection is closed", \.httpIdleLimit))
    package var httpIdleLimit: TimeLimit = .seconds(60)
    @Configured(.limit("frame-timeout", "timeout for receiving the rest of a partial request", \.frameLimit))
    package var frameLimit: TimeLimit = .seconds(30)
    @Configured(.limit("write-timeout", "timeout for a client to read pending responses", \.writeStallLimit))
    package var writeStallLimit: TimeLimit = .seconds(60)
    @Configured(.limit("request-timeout", "timeout for one scan or search", \.requestLimit))
    package var requestLimit: TimeLimit = .seconds(30)
    @Configured(.limit("slow-query-threshold", "log requests that take at least this long", \.slowQueryThreshold))
    package var slowQueryThreshold: TimeLimit = TimeLimit(milliseconds: 100)
    @Configured(.flag("slow-query-values", "include keys and filter values in the slow-query log", \.logsQueryValues))
    package var logsQueryValues: Bool = false
    @Configured(.limit("stream-timeout", "timeout for a stream that waits for client credit", \.streamLimit))
    package var streamLimit: TimeLimit = .seconds(60)
    @Configured(.limit("shutdown-timeout", "grace period for in-flight requests at shutdown", \.shutdownLimit))
    package var shutdownLimit: TimeLimit = .seconds(10)

    // MARK: Log

    @Configured(.choice("log-level", "trace, debug, info, notice, warning, error or critical", \.logThreshold))
    package var logThreshold: LogThreshold = .info
    @Configured(.choice("log-format", "text or json", \.logFormat))
    package var logFormat: LogFormat = .text

    /// Not a setting: the node's data cannot be cut back to where it agrees with the leader's, so the node requests a whole copy.
    package var startsWithSnapshot = false
    /// Not a setting: the node already ran with these settings in this process.
    package var isRestart: Bool = false
    /// Not a setting: the memory that the process can use, if known.
    package internal(set) var memoryLimit: MemoryLimit? = nil
    /// Not a setting: `memory` is not set, and its default was lowered to fit `memoryLimit`.
    var isMemoryFitted: Bool = false

    package init() {}

    /// Whether this node takes part in replication.
    package var replicates: Bool { follow != nil || nodeName != nil || !members.isEmpty }

    /// Whether this node archives its WAL.
    package var archives: Bool { backupRepository != nil && !archiveInterval.isOff }

    /// The limits of replication that are settings.
    package var replicationOptions: ReplicationOptions {
        var options = ReplicationOptions()
        options.failover = failover
        options.electionTimeout = failoverTimeout.microseconds
        options.preVoteGrace = max(options.preVoteGrace, options.electionTimeout / 5)
        options.priority = failoverPriority
        options.slotByteCountMax = UInt64(slotByteCountMax.value)
        options.slotAgeMax = slotAgeMax.microseconds
        options.flowSoftByteCount = UInt64(flowSoftByteCount.value)
        options.flowHardByteCount = UInt64(flowHardByteCount.value)
        options.flowSoftAge = flowSoftLimit.microseconds
        options.flowHardAge = flowHardLimit.microseconds
        return options
    }

    /// What is remembered of writes that may be repeated.
    package var idempotencyOptions: IdempotencyOptions {
        var options = IdempotencyOptions()
        options.windowMicroseconds = Int64(operationWindow.milliseconds) * 1_000
        if operationByteCountMax.value > 0 { options.byteCountMax = operationByteCountMax.value }
        return options
    }

    /// Where the gateway is to listen; nil: nowhere.
    package var httpAddress: (host: String, port: Int)? {
        switch httpPort {
        case .auto: port == Self.portDefault ? (httpHost ?? host, Self.httpPortDefault) : nil
        case .number(let port): (httpHost ?? host, port)
        case .off: nil
        }
    }

    package var tlsFiles: ServerTLS.Files? {
        guard let tlsCertificate, let tlsKey else { return nil }
        return ServerTLS.Files(certificate: tlsCertificate, key: tlsKey, clientAuthority: tlsAuthority)
    }

    /// Whether only this machine can reach `host`.
    package static func isLoopback(_ host: String) -> Bool {
        host == "localhost" || host == "::1" || (host.hasPrefix("127.") && host.allSatisfy { $0.isNumber || $0 == "." })
    }
}

extension TimeLimit {
    /// In the unit of replication; `off` is longer than any node runs.
    var microseconds: UInt64 { isOff ? .max / 4 : UInt64(milliseconds) * 1_000 }
}
