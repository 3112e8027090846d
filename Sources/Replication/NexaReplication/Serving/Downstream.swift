// One follower's connection, on the side that sends the log. There is no queue: what is to be sent is a range of the log.
//
//     asked --(welcome: stream)--> streaming
//     asked --(welcome: truncate, snapshot)--> preparing --(STREAM_START_AT)--> streaming
//
//     acknowledged <= sentThrough <= own end                one ship order at a time, as long as the window has room

import NexaSystem

/// The state of one follower's stream.
struct Downstream: Sendable {
    enum Phase: Equatable, Sendable {
        /// Its hello waits for a chain to be read.
        indirect case asked(Hello)
        /// It truncates its log or pulls a snapshot.
        case preparing
        /// Its STREAM_START_AT waits for a chain to be read.
        case starting(StreamStartAt)
        case streaming
    }

    let session: SessionID
    let node: NodeID
    var name: String
    var address: String
    var slot: String
    /// The length of the chain that began with it when it came.
    let depth: Int
    var phase: Phase
    var windowByteCount: UInt64
    var inFlight = InFlightBytes()
    /// A ship order is under way.
    var isShipping = false
    var sentThrough: LSN = 0
    var written: LSN = 0
    var durable: LSN = 0
    var applied: LSN = 0
    /// See `Ack.synced`.
    var synced: LSN = 0
    /// When records were last shipped after it had synced all earlier ones, and when it had synced
    /// them all; nil while it has not.
    var busySince: Microseconds
    var idleSince: Microseconds?
    /// When `synced` last advanced, and how long it took for that step and for the one before.
    private var syncedAt: Microseconds = 0
    private var syncSteps: (Microseconds, Microseconds?) = (0, nil)
    var gossip: GossipLink
    /// What its hello said.
    let report: NodeReport
    var relayed: [Ack.Downstream] = []
    /// It campaigns when its election timeout expires.
    let isElectable: Bool
    /// It does not count for commits yet, or has not said so far that it does.
    var isNewcomer = true
    /// Its hello said that it does not count for commits.
    private let cameProvisional: Bool
    let incarnation: UInt64
    var rival: Rival?
    /// Its external coordinator names the leader of this epoch.
    var recordEpoch: Epoch = 0
    /// The highest cluster version that its release supports.
    let version: ClusterVersion
    /// See `HandshakeFlag.unsynced`.
    let takesUnsynced: Bool
    let hasTemporarySlot: Bool
    /// The commit point that the last frame told.
    var toldCommitted: LSN = 0
    /// What it knows to be on the leader's disk.
    var toldEnd: LSN = 0
    /// When the last frame was sent, and the last one heard.
    var lastSent: Microseconds
    var lastHeard: Microseconds
    /// When it last received something of what was on its way.
    var lastProgress: Microseconds
    /// `sentAt` of its last ACK, on its clock.
    var theirClock: Microseconds = 0
    /// The `sentAt` of this node's frame that its last ACK echoed.
    var echoed: Microseconds = 0

    init(session: SessionID, hello: Hello, windowByteCount: UInt64, now: Microseconds) {
        self.session = session
        node = hello.node
        name = hello.name
        address = hello.address
        cameProvisional = hello.isProvisional
        incarnation = hello.incarnation
        version = hello.version
        takesUnsynced = hello.features.contains(HandshakeFlag.unsynced)
        depth = hello.depth
        hasTemporarySlot = hello.features.contains(HandshakeFlag.temporarySlot)
        isElectable = !hello.features.contains(HandshakeFlag.noCandidate)
        slot = hello.slot.isEmpty ? hello.name : hello.slot
        phase = .asked(hello)
        self.windowByteCount = windowByteCount
        lastSent = now
        lastHeard = now
        lastProgress = now
        busySince = now
        gossip = GossipLink(openedAt: now)
        report = NodeReport(name: hello.name, address: hello.address, allowedVersion: min(hello.version, hello.versionMax))
    }

    /// It is known not to count for commits.
    var isProvisional: Bool { cameProvisional && isNewcomer }

    /// For how long it has been waiting for records.
    func idleTime(at now: Microseconds) -> Microseconds { now - (idleSince ?? now) }
    /// For how long it has had records to sync and synced none.
    func stallTime(at now: Microseconds) -> Microseconds { idleSince == nil ? now - max(syncedAt, busySince) : 0 }
    /// How long it took to receive and sync the last ones.
    var syncTime: Microseconds { (idleSince ?? busySince) - busySince }
    /// How long a single sync takes it. Under load `syncTime` covers many.
    var singleSyncTime: Microseconds { min(syncSteps.0, syncSteps.1 ?? .max) }

    mutating func noteSynced(_ lsn: LSN, at now: Microseconds) {
        if lsn > synced {
            syncSteps = (now - max(syncedAt, busySince), syncedAt > busySince ? syncSteps.0 : nil)
            syncedAt = now
        }
        synced = lsn
        if idleSince == nil, lsn >= max(1, sentThrough) { idleSince = now }
    }

    /// Whether a ship order may go out: one record always may be on its way, however large.
    var hasRoom: Bool { inFlight.byteCount == 0 || inFlight.byteCount < windowByteCount }
}
