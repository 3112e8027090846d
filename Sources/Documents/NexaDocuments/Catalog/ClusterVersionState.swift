import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

/// The cluster version of a store, and the version to which its node may raise it.
///
/// Invariants:
/// - Neither falls while the store is open.
/// - A raise that is due is part of the next catalog record. So no entry precedes the version that it
///   needs, and a new store gets its version without a record of its own.
/// - Only `allow` makes a raise due, so a tool that opens a store leaves its version as it is.
package final class ClusterVersionState: Sendable {
    private struct State {
        /// A store without the catalog entry may be of any release.
        var stored: ClusterVersion = .release01
        var limit: VersionLimit?
        /// The catalog has no entry of any kind.
        var isBlank: Bool = true
        var setting: ClusterVersion = .latest
    }

    private let engine: Engine
    private let state = Mutex(State())

    init(_ engine: Engine) { self.engine = engine }

    /// For reports. A blank store has the version that its first record will give it.
    package var current: ClusterVersion {
        state.withLock { max($0.stored, .oldestPeer, $0.isBlank ? $0.limit?.version ?? .release01 : .release01) }
    }

    /// That of the catalog entry.
    package var stored: ClusterVersion { state.withLock { $0.stored } }

    /// The node's `max-cluster-version`.
    package var setting: ClusterVersion {
        get { state.withLock { $0.setting } }
        set { state.withLock { $0.setting = newValue } }
    }

    var isBlank: Bool { state.withLock { $0.isBlank } }

    /// The version that the next catalog record raises the store to.
    var due: ClusterVersion? {
        state.withLock { state in
            guard let limit: VersionLimit = state.limit, limit.version > state.stored else { return nil }
            return limit.version
        }
    }

    /// Takes the decision of a leader or a standalone node. A lower one than before is ignored.
    package func allow(_ limit: VersionLimit) {
        state.withLock { if limit.version >= ($0.limit?.version ?? .release01) { $0.limit = limit } }
    }

    /// Throws unless the next catalog record may use the formats of `version`. `subject` begins the message.
    package func require(_ version: ClusterVersion, for subject: String) throws(DocumentError) {
        let (stored, limit): (ClusterVersion, VersionLimit?) = state.withLock { ($0.stored, $0.limit) }
        guard version > max(stored, limit?.version ?? .oldestPeer) else { return }
        throw Self.refusal("\(subject) needs cluster version \(version)", because: limit?.cause)
    }

    private static func refusal(_ need: String, because cause: VersionLimit.Cause?) -> DocumentError {
        let retryable = MessagePackValue.Entry("retryable", .bool(true))
        switch cause {
        case .setting?: return DocumentError(.unsupported, "\(need): remove the setting max-cluster-version from every node")
        case .node(let name)?:
            return DocumentError(
                .unsupported, "\(need): upgrade the node '\(name)', or remove its setting max-cluster-version",
                details: [.init("node", .string(name))])
        case .absent(let name)?:
            return DocumentError(
                .unsupported, "\(need), and the release of '\(name)' is not known: start it, or remove it from the members",
                details: [.init("node", .string(name))])
        case .awaited(let name)?:
            return DocumentError(
                .overloaded, "\(need), and the release of '\(name)' is not known yet; try again",
                details: [.init("node", .string(name)), retryable])
        case nil: return DocumentError(.overloaded, "\(need), which is not decided yet; try again", details: [retryable])
        }
    }

    /// Called for a catalog entry or record that is stored, with the version that it sets, if any.
    func noteEntry(raisingTo version: ClusterVersion? = nil) {
        if let version { engine.noteClusterVersion(version) }
        state.withLock {
            $0.isBlank = false
            $0.stored = max($0.stored, version ?? .release01)
        }
    }
}

extension ClusterVersion {
    /// The value of the catalog entry. Release 1.1.0 accepts only its own bytes.
    var catalogValue: [UInt8] {
        MessagePackValue.map([self == .release11 ? .init("keys", 2) : .init("version", .int(Int64(rawValue)))]).encoded()
    }

    init?(catalogValue value: UnsafeRawBufferPointer) {
        guard let version = Self.allCases.first(where: { $0.catalogValue.elementsEqual(value) }) else { return nil }
        self = version
    }
}
