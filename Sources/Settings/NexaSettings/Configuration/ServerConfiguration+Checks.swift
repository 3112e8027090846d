/// What settings require of each other.

import NexaReplicationOptions
import NexaTLS

extension ServerConfiguration {
    /// Checks what no single setting can see.
    package func validate() throws(ConfigurationError) {
        if frameByteCountMax.value < 4 << 10 || frameByteCountMax.value > 1 << 30 {
            throw ConfigurationError("max-frame is \(frameByteCountMax.text); it must be between 4KiB and 1GiB")
        }
        if operationWindow.milliseconds < 1_000 || (1..<1 << 20).contains(operationByteCountMax.value) {
            throw ConfigurationError("op-id-window must be at least 1s, and op-id-bytes 0 or at least 1MiB")
        }
        if memory.value < 16 << 20 { throw ConfigurationError("memory is \(memory.text); at least 16MiB are needed") }
        guard (tlsCertificate == nil) == (tlsKey == nil) else {
            throw ConfigurationError("tls-cert and tls-key must be set together")
        }
        if tlsAuthority != nil && tlsCertificate == nil { throw ConfigurationError("tls-ca needs tls-cert and tls-key") }
        if tlsMode == .allow && tlsCertificate == nil { throw ConfigurationError("tls-mode allow needs tls-cert and tls-key") }
        if tlsLogin && tlsAuthority == nil { throw ConfigurationError("tls-login needs tls-ca") }
        if auditLog == nil && !auditedCollections.isEmpty { throw ConfigurationError("audit-collections needs audit-log") }
        if ["on", "true", "yes", "stderr"].contains(auditLog) { throw ConfigurationError("audit-log must be a file or stdout") }
        if replicationTLSAuthority != nil && !replicationTLS {
            throw ConfigurationError("replication-tls-ca needs replication-tls")
        }
        if otlpHeadersFile != nil && otlpEndpoint == nil { throw ConfigurationError("otlp-headers-file needs otlp-endpoint") }
        if otlpTLSAuthority != nil && otlpEndpoint?.usesTLS != true {
            throw ConfigurationError("otlp-tls-ca needs an otlp-endpoint that starts with https://")
        }
        try validateBackups()
        try validateCluster()
    }

    private func validateBackups() throws(ConfigurationError) {
        guard backupRepository != nil else {
            if backupKeyFile != nil { throw ConfigurationError("backup-key-file needs backup-repository") }
            return
        }
        if ["on", "true", "yes"].contains(backupRepository) {
            throw ConfigurationError("backup-repository must be a directory or s3://BUCKET/PATH")
        }
        if backupInterval.isOff && archiveInterval.isOff {
            throw ConfigurationError("backup-repository has no effect: backup-interval and archive-interval are both off")
        }
        if (1..<1_000).contains(backupInterval.milliseconds) { throw ConfigurationError("backup-interval must be at least 1s") }
        if (1..<100).contains(archiveInterval.milliseconds) {
            throw ConfigurationError("archive-interval must be at least 100ms")
        }
        if archiveLagByteCountMax.value < 128 << 20 {
            throw ConfigurationError("archive-lag-bytes must be at least 128MiB, two WAL segments")
        }
    }

    /// Whether a node that asks for no log-in may listen where it is told to.
    package func checkExposure(asksForLogIn: Bool) throws(StartError) {
        if asksForLogIn || insecure { return }
        guard let host = [host, httpAddress?.host].lazy.compactMap(\.self).first(where: { !Self.isLoopback($0) }) else { return }
        throw StartError(
            "refusing to listen on \(host): authentication is off, so anybody who reaches it could read and change all data. "
                + "Create a user (nexadb user add NAME --role admin --data-dir \(dataDirectory)), use --host 127.0.0.1, "
                + "or pass --insecure if the network is trusted")
    }

    package var advertisedAddress: String? { advertise ?? members.first { $0.name == nodeName }?.address }

    /// What a renewed `tls-cert` must still permit. Open connections would hide its loss until the
    /// next failover.
    package var certificateUses: [CertificateUse] {
        guard replicationTLS else { return [.server] }
        var uses: [CertificateUse] = [.server, .host(advertisedAddress.flatMap { ClusterMember.hostAndPort($0)?.host } ?? host)]
        if tlsFiles?.clientAuthority != nil { uses.append(.client) }
        if tlsLogin, replicationPasswordFile == nil { uses.append(.login(user: replicationUser)) }
        return uses
    }

    /// A warning if the port was bound to the loopback address `bound` although the settings
    /// suggest that other machines connect to it.
    package func loopbackWarning(bound: String) -> String? {
        guard Self.isLoopback(bound) else { return nil }
        let remedy: String = "other machines cannot connect; set host to an address that they reach, or to 0.0.0.0"
        if !Self.isLoopback(host) { return "\(host) resolves to the loopback address \(bound) (see /etc/hosts): \(remedy)" }
        guard let address = advertisedAddress,
            let advertised = ClusterMember.hostAndPort(address)?.host, !Self.isLoopback(advertised)
        else { return nil }
        return "this node is advertised as \(address) but listens on \(bound): \(remedy)"
    }

    private func validateCluster() throws(ConfigurationError) {
        guard flowSoftByteCount.value < flowHardByteCount.value, flowSoftLimit.microseconds <= flowHardLimit.microseconds else {
            throw ConfigurationError("lag-slow-bytes and lag-slow-time must be below lag-refuse-bytes and lag-refuse-time")
        }
        let logsInByCertificate: Bool = replicationUser != nil && tlsLogin && replicationTLS
        guard (replicationUser == nil) == (replicationPasswordFile == nil) || logsInByCertificate else {
            throw ConfigurationError(
                "replication-user and replication-password-file must be set together, unless tls-login and replication-tls are set"
            )
        }
        guard failoverTimeout.milliseconds >= 1_000 else {
            throw ConfigurationError("failover-timeout must be at least 1s, two heartbeats; failover = off turns elections off")
        }
        if case .fixed(.nodes(2...)) = defaultWriteConcern, !replicates {
            throw ConfigurationError(
                "default-write-concern is \(defaultWriteConcern.text), but this node is not part of a cluster")
        }
        try validateCoordination()
        if directory != nil, leavesDirectory { throw ConfigurationError("leave-directory cannot be combined with directory") }
        if directory != nil, advertisedAddress == nil, ["0.0.0.0", "::"].contains(host) {
            throw ConfigurationError("directory sends clients to this node, and host is \(host): set advertise to its address")
        }
        guard !members.isEmpty else {
            if commitQuorum > 0 { throw ConfigurationError("commit-quorum needs members") }
            return
        }
        guard let nodeName else { throw ConfigurationError("members needs node-name, the name of this node in the list") }
        if follow == nil && !members.contains(where: { $0.name == nodeName }) {
            throw ConfigurationError("node-name \(nodeName) is not listed in members; add it, or pass --follow")
        }
        if commitQuorum > members.count {
            throw ConfigurationError("commit-quorum is \(commitQuorum), but there are \(members.count) members")
        }
    }

    package func validateCoordination() throws(ConfigurationError) {
        guard (coordinationTLSCertificate == nil) == (coordinationTLSKey == nil) else {
            throw ConfigurationError("coordination-tls-cert and coordination-tls-key must be set together")
        }
        if coordinationTLSCertificate != nil && !coordinationTLS {
            throw ConfigurationError("coordination-tls-cert needs coordination-tls")
        }
        guard let kind = (directory ?? coordination)?.kind else {
            if coordinationUser != nil || coordinationPasswordFile != nil || coordinationTLS {
                throw ConfigurationError("coordination-user, coordination-password-file and coordination-tls need coordination")
            }
            return
        }
        guard coordination == nil || members.count > 1 else {
            throw ConfigurationError("coordination needs members, with the same list on every node")
        }
        if coordinationUser != nil && coordinationPasswordFile == nil {
            throw ConfigurationError("coordination-user needs coordination-password-file")
        }
        if kind == .etcd && coordinationPasswordFile != nil && coordinationUser == nil {
            throw ConfigurationError("etcd requires a user with the password: set coordination-user")
        }
        if coordinationTLSAuthority != nil && !coordinationTLS {
            throw ConfigurationError("coordination-tls-ca needs coordination-tls")
        }
    }
}

/// A setting that cannot be taken, as a sentence that names it and its source.
package struct ConfigurationError: Error, Equatable, CustomStringConvertible {
    package let description: String
    package init(_ description: String) { self.description = description }
}
