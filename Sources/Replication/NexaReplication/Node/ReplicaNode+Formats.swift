// Which node may lack one of `ReplicationFeature.formats`. A member counts as upgraded only once it
// has said so. That spreads by gossip and is persisted, so a member that fails later blocks nothing.

/// A node that may misread records of the newer formats.
package struct OlderNode: Equatable, Sendable {
    package enum Cause: Sendable {
        case olderVersion
        /// No report of it has ever arrived.
        case neverSeen
        /// The same, but the leader is new and the member may be about to connect.
        case awaited
    }

    package let name: String
    package let cause: Cause
}

/// The newer formats in a store, each of which a follower must know.
package struct StoredFormats: Equatable, Sendable {
    /// An older follower would ignore these indexes, and not maintain them as a leader.
    private let indexes2: Bool
    /// It would return malformed ids for these document keys.
    private let keys2: Bool
    /// It would ignore these partial indexes too.
    private let wideTypes: Bool

    package init(indexes2: Bool = false, keys2: Bool = false, wideTypes: Bool = false) {
        (self.indexes2, self.keys2, self.wideTypes) = (indexes2, keys2, wideTypes)
    }

    /// What a follower with these features cannot read; nil if there is nothing.
    func unreadable(with features: [String]) -> String? {
        if indexes2, !features.contains(ReplicationFeature.indexFormat2) { return "an index of format 2" }
        if wideTypes, !features.contains(ReplicationFeature.wideTypes) {
            return "a partial index on the type 'long' or 'binData'"
        }
        return keys2 && !features.contains(ReplicationFeature.valueIDs) ? "ids of the types that release 1.1 added" : nil
    }
}

extension ReplicaNode {
    /// On a leader: a member, or a read replica that is connected.
    package var olderNode: OlderNode? { node(withFewerFormatsThan: ReplicationFeature.requiredFormatCount) }

    /// On a leader: whether such a node is known to lack a format of indexes.
    package var needsOlderFormats: Bool {
        node(withFewerFormatsThan: ReplicationFeature.indexFormatCount)?.cause == .olderVersion
    }

    /// On a leader: such a node that may lack `ReplicationFeature.valueIDs`.
    package var nodeWithoutValueIDs: OlderNode? { node(withFewerFormatsThan: ReplicationFeature.valueIDFormatCount) }

    /// Likewise for `ReplicationFeature.wideTypes`.
    package var nodeWithoutWideTypes: OlderNode? { node(withFewerFormatsThan: ReplicationFeature.formats.count) }

    private func node(withFewerFormatsThan count: Int) -> OlderNode? {
        guard case .leader(let leading) = state else { return nil }
        let older = directory.entries.first { entry in
            entry.report.formatCount < count
                && (configuration.member(entry.id) != nil || durable(on: entry.id) != nil
                    || downstreams.contains { $0.node == entry.id })
        }
        if let older { return OlderNode(name: older.report.name, cause: .olderVersion) }
        return configuration.members.first { $0.id != setup.id && directory[$0.id] == nil }.map {
            OlderNode(name: $0.name, cause: now - leading.since < setup.options.deadAfter ? .awaited : .neverSeen)
        }
    }
}
