/// Checks whether this node's TLS and log-in settings work with those of the running members, in
/// both directions. A rolling restart with settings that do not then ends at its first node, while
/// the others still have a quorum.
///
///     CONNECT {purpose: "replication", check: true, name, auth, username, password, chain, host}
///     SUCCESS {name, auth, username, replication_tls, can_log_in, chain, chain_refusal}
///
/// The connection is then closed. Its handshake tests one direction. For the other, each side
/// verifies the other's certificate chain as it would if the member had connected.
///
/// A member that does not respond in time counts for nothing.

import Logging
import NIOCore
import NIOPosix
import NexaAccess
import NexaCluster
import NexaCommands
import NexaDocuments
import NexaReplication
import NexaResolver
import NexaSettings
import NexaSystem
import NexaTLS
import NexaWire

struct MemberCheck: Sendable {
    private enum Verdict: Sendable {
        case compatible
        case unknown
        /// With the cause and the remedy.
        case conflict(String)
    }

    private static let timeout: TimeAmount = .seconds(2)
    /// A longer chain is not checked, so that the CONNECT stays within its size limit.
    private static let chainByteCountMax: Int = ReplicationService.connectByteCountMax / 2

    private let node: NodeContext
    private let own: MemberAccess
    private let members: [ClusterMember]
    private let tls: ClientTLS?
    private let eventLoop: any EventLoop

    /// Nil on a node that does not replicate. Also begins the node's `MemberRegistry`.
    init?(_ node: NodeContext, fileSystem: any FileSystem, eventLoop: any EventLoop) throws {
        guard let replication = node.replication else { return nil }
        let configuration: ServerConfiguration = node.configuration
        let logIn: NodeCredentials? = try NodeCredentials(configuration)
        var own = MemberAccess(
            name: configuration.nodeName ?? node.membership.identity.id, authentication: configuration.authentication,
            user: logIn?.user,
            password: logIn?.password.map { Array($0.utf8) })
        own.usesCertificate = logIn != nil && own.password == nil
        self.own = own
        // `ReplicationService` reports a damaged file.
        let changed: ClusterConfiguration? =
            configuration.coordination == nil && configuration.commitQuorum == 0
            ? try? MembersFile.load(directory: configuration.dataDirectory, fileSystem: fileSystem) : nil
        members = changed?.members.map { ClusterMember(name: $0.name, address: $0.address) } ?? configuration.members
        tls = replication.tls
        self.node = node
        self.eventLoop = eventLoop
        node.authenticator.members.begin(as: own, names: members.map(\.name), replicationState: node.replicationState)
    }

    /// Throws if more members conflict with this node than work with it. One misconfigured member
    /// thus cannot keep a node from joining the others. Returns as soon as the result is certain.
    func refuseLockout() async throws(StartError) {
        let others: [ClusterMember] = members.filter { $0.name != own.name }
        let (verdicts, continuation) = AsyncStream<Verdict>.makeStream()
        for member in others { check(member).whenSuccess { continuation.yield($0) } }
        var conflicts: [String] = []
        var compatibleCount: Int = 0
        var pendingCount: Int = others.count
        var iterator: AsyncStream<Verdict>.Iterator = verdicts.makeAsyncIterator()
        while pendingCount > 0, conflicts.count + pendingCount > compatibleCount, let verdict = await iterator.next() {
            pendingCount -= 1
            if case .compatible = verdict { compatibleCount += 1 }
            if case .conflict(let reason) = verdict { conflicts.append(reason) }
        }
        guard conflicts.count > compatibleCount else { return }
        throw StartError(
            "refusing to start, because this node would be cut off from the running members:\n"
                + conflicts.sorted().map { "  \($0)\n" }.joined()
                + "Follow the steps in docs/operating/security.md, or stop all members before starting any with the new settings")
    }

    /// Throws if a node of this name responds at this member's address. Call it before listening.
    /// Nothing else tells a clone of a member's volume and settings from the original.
    func refuseDuplicate() async throws(StartError) {
        guard members.count > 1, let member = members.first(where: { $0.name == own.name }),
            (try? await ask(member).get())?.fields["name"]?.stringValue == own.name
        else { return }
        throw StartError(
            "refusing to start, because a node named \(own.name) already runs at \(member.address).\n"
                + "To add a replica, give this node its own node-name and a follow setting.\n"
                + "To make a copy an independent node, remove its cluster settings and run: "
                + "nexadb cluster detach \(node.configuration.dataDirectory)")
    }

    /// Checks again once the node listens, so that nodes that start together also learn each other's
    /// settings, and logs each conflict. With TLS the node checks its own certificate this way.
    func announce() {
        for member in members where member.name != own.name || tls != nil {
            check(member).whenSuccess { [logger = node.logger] verdict in
                guard case .conflict(let reason) = verdict else { return }
                logger.error("replication with a member cannot work", metadata: ["reason": "\(reason)"])
            }
        }
    }

    /// Writes the response to the check of `peer`, which has passed this node's log-in.
    static func respond(to peer: MemberAccess, _ request: MessagePackValue, _ node: NodeContext, into output: OutputBytes) {
        let refusal: String? = chain(in: request).flatMap {
            node.replication?.tls?.refusal(ofServer: $0, at: request["host"]?.stringValue)
        }
        let own: MemberAccess? = node.authenticator.members.own
        let role: Role? = own?.user.flatMap { node.store.catalog.view.users[$0]?.role }
        let canLogIn: Bool = role.map { $0 == .replication || $0 == .admin } ?? (own?.hasCredentials(of: peer) == true)
        let mark = output.beginFrame(.success)
        MessagePackValue.map([
            .init("name", own.map { .string($0.name) } ?? .null),
            .init("auth", .string(node.configuration.authentication.rawValue)),
            .init("username", own?.user.map { .string($0) } ?? .null),
            .init("replication_tls", .bool(node.configuration.replicationTLS)), .init("can_log_in", .bool(canLogIn)),
            .init("certificate", .bool(own?.usesCertificate == true)), .init("chain", chain(of: node)),
            .init("chain_refusal", refusal.map { .string($0) } ?? .null),
        ]).encode(into: output)
        output.endFrame(mark)
    }

    private static func chain(of node: NodeContext) -> MessagePackValue {
        guard let bytes = node.tls?.chain.bytes, bytes.count <= chainByteCountMax else { return .null }
        return .binary(bytes)
    }

    private static func chain(in fields: MessagePackValue) -> CertificateChain? {
        guard case .binary(let bytes)? = fields["chain"] else { return nil }
        return CertificateChain(bytes: bytes)
    }

    // MARK: Verdicts

    private func verdict(_ response: Result<CheckResponse, any Error>, from member: ClusterMember) -> Verdict {
        let conflict: String?
        switch response {
        case .failure(let error):
            guard let reason = TLSFailure.reason(of: error) else { return .unknown }
            // That is how OpenSSL reports a response in plaintext.
            conflict =
                reason.contains("wrong version number")
                ? "does not accept TLS: set replication-tls only when every member has tls-cert (with tls-mode allow)"
                : "fails the TLS handshake: \(reason); check its tls-cert and tls-ca, and replication-tls-ca here"
        case .success(let response) where response.isSuccess:
            node.authenticator.members.record(MemberAccess(name: member.name, fields: response.fields))
            conflict = inboundConflict(response.fields)
        case .success(let response):
            let message: String = response.fields["error"]?.stringValue ?? ""
            switch response.fields["code"]?.stringValue.flatMap(ErrorCode.init) {
            case .unsupported where message.contains("TLS"): conflict = "requires TLS: set replication-tls here"
            case .unauthenticated, .forbidden:
                conflict =
                    "refuses the login of this node (\(message)): set replication-user and replication-password-file "
                    + "to an existing user with the role replication"
            default: return .unknown
            }
        }
        return conflict.map { .conflict("\(member.name) (\(member.address)) \($0)") } ?? .compatible
    }

    /// Why this node would refuse the connections of a member that accepts those of this node.
    private func inboundConflict(_ fields: MessagePackValue) -> String? {
        let dialsTLS: Bool = fields["replication_tls"]?.boolValue == true
        if dialsTLS, node.tls == nil { return "connects with TLS: set tls-cert and tls-key here" }
        if !dialsTLS, node.tls?.allowsPlaintext == false {
            return "connects without TLS: set tls-mode allow here until every member has replication-tls"
        }
        if dialsTLS, let refusal = Self.chain(in: fields).flatMap({ node.tls?.refusal(ofClient: $0) }) {
            return "has a certificate that \(refusal); tls-ca here must include the CA of the members"
        }
        if let refusal = fields["chain_refusal"]?.stringValue {
            return "refuses the certificate of this node, which \(refusal); check its replication-tls-ca, and tls-cert here"
        }
        if node.authenticator.isRequired, fields["certificate"] == .bool(true), !node.configuration.tlsLogin {
            return "logs in by its certificate: set tls-login here"
        }
        guard node.authenticator.isRequired, fields["can_log_in"] == .bool(false) else { return nil }
        return "has no replication-user that could log in here: set auth transitional here until every member has one"
    }

    // MARK: The request

    /// The future never fails.
    private func check(_ member: ClusterMember) -> EventLoopFuture<Verdict> {
        ask(member).map { verdict(.success($0), from: member) }.recover { verdict(.failure($0), from: member) }
    }

    private func ask(_ member: ClusterMember) -> EventLoopFuture<CheckResponse> {
        guard let (host, port) = ClusterMember.hostAndPort(member.address) else {
            return eventLoop.makeFailedFuture(ChannelError.unknownLocalAddress)
        }
        let response: EventLoopPromise<CheckResponse> = eventLoop.makePromise()
        let timer: Scheduled<Void> = eventLoop.scheduleTask(in: Self.timeout) {}
        // Also completes when the event loop shuts down.
        timer.futureResult.whenComplete { _ in response.fail(ChannelError.connectTimeout(Self.timeout)) }
        ClientBootstrap.resolving(on: eventLoop)
            .connectTimeout(Self.timeout)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try tls?.addHandler(to: channel, host: host)
                    try channel.pipeline.syncOperations.addHandler(CheckHandler(request: request, response: response))
                }
            }
            .connect(host: host, port: port)
            .whenComplete { result in
                switch result {
                case .success(let channel): response.futureResult.whenComplete { _ in channel.close(promise: nil) }
                case .failure(let error): response.fail(error)
                }
            }
        return response.futureResult
    }

    private var request: ByteBuffer {
        var fields: [MessagePackValue.Entry] = [
            .init("client", "nexadb-node"), .init("dialect", "plain"), .init("purpose", "replication"),
            .init("check", .bool(true)), .init("name", .string(own.name)),
            .init("auth", .string(node.configuration.authentication.rawValue)),
        ]
        if let user = own.user { fields.append(.init("username", .string(user))) }
        if let password = own.password { fields.append(.init("password", .string(String(decoding: password, as: UTF8.self)))) }
        if let member = members.first(where: { $0.name == own.name }) {
            // A member that has moved must start before its stored address can be changed.
            let address: String = node.configuration.advertisedAddress ?? member.address
            fields.append(.init("chain", Self.chain(of: node)))
            if let (host, _) = ClusterMember.hostAndPort(address) { fields.append(.init("host", .string(host))) }
        }
        let output = OutputBytes(capacity: 256)
        let mark = output.beginFrame(.connect)
        MessagePackValue.map(fields).encode(into: output)
        output.endFrame(mark)
        return withExtendedLifetime(output) { ByteBuffer(bytes: output.bytes) }
    }
}

private struct CheckResponse: Sendable {
    let isSuccess: Bool
    let fields: MessagePackValue
}

/// Sends one frame and reads one.
private final class CheckHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let request: ByteBuffer
    private let response: EventLoopPromise<CheckResponse>
    private let parser = FrameParser(payloadByteCountMax: 64 << 10, acceptedFlags: [])
    private var input = ByteBuffer()

    init(request: ByteBuffer, response: EventLoopPromise<CheckResponse>) {
        self.request = request
        self.response = response
    }

    func channelActive(context: ChannelHandlerContext) { context.writeAndFlush(wrapOutboundOut(request), promise: nil) }
    func channelInactive(context: ChannelHandlerContext) { response.fail(ChannelError.eof) }
    func errorCaught(context: ChannelHandlerContext, error: any Error) { response.fail(error) }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        input.writeImmutableBuffer(unwrapInboundIn(data))
        let result: Result<CheckResponse, any Error>? = input.withUnsafeReadableBytes { bytes in
            switch parser.step(bytes) {
            case .needMoreBytes: return nil
            case .frame(let frame):
                let fields: MessagePackValue = (try? MessagePackValue(decoding: frame.payload)) ?? .null
                return .success(CheckResponse(isSuccess: frame.type == .success, fields: fields))
            case .rejected, .failed: return .failure(ChannelError.eof)
            }
        }
        if let result { response.completeWith(result) }
    }
}
