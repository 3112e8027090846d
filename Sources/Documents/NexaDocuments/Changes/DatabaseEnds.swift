import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

/// A record in which a database has lost its name on this cluster, by a drop or a rename.
struct DatabaseEnd: Equatable, Sendable {
    let lsn: LSN
    /// Nil: the record does not say.
    let id: DatabaseID?
    /// The bases of the records before it, which the catalog may no longer have.
    var revisions = RevisionHistory()

    /// The `ChangeNote` of the delete of a database's catalog entry.
    static func note(database: String, id: String?, revisions: RevisionHistory, at microseconds: Int64) -> [UInt8] {
        let entries: [MessagePackValue.Entry] = [.init("database", .string(database)), .init("dropped_at", .int(microseconds))]
        let identity: [MessagePackValue.Entry] = id.map { [.init("id", .string($0))] } ?? []
        return MessagePackValue.map(entries + identity + revisions.entries).encoded()
    }
}

/// The ends of databases that are still in the WAL, by name. `KeySpaces` adds those from before the
/// node's start.
///
/// Invariant: an end is noted before the name can have another database.
///
/// Bounded by the WAL: when the list has doubled, ends below the oldest record are forgotten.
final class DatabaseEnds: Sendable {
    private struct State {
        /// In the order of their LSNs.
        var ends: [String: [DatabaseEnd]] = [:]
        var count: Int = 0
        var countAtPruning: Int = 512
    }

    private let state = Mutex(State())

    func add(_ end: DatabaseEnd, of database: String, oldestLSN: LSN) {
        state.withLock { state in
            let place: Int = state.ends[database]?.lastIndex { $0.lsn <= end.lsn }.map { $0 + 1 } ?? 0
            guard place == 0 || state.ends[database]?[place - 1].lsn != end.lsn else { return }
            state.ends[database, default: []].insert(end, at: place)
            state.count += 1
            guard state.count > 2 * state.countAtPruning else { return }
            state.ends = state.ends.mapValues { $0.filter { $0.lsn >= oldestLSN } }.filter { !$0.value.isEmpty }
            state.count = state.ends.values.reduce(0) { $0 + $1.count }
            state.countAtPruning = max(state.count, 512)
        }
    }

    /// Oldest first.
    func ends(of database: String) -> [DatabaseEnd] { state.withLock { $0.ends[database] ?? [] } }
}

extension Catalog {
    /// Notes the databases that a catalog record ends.
    func noteDatabaseEnds(in payload: UnsafeRawBufferPointer, at lsn: LSN) {
        var cursor = BatchCursor(payload)
        while let operation = try? cursor.next() {
            guard operation.kind == .delete, CatalogRecord.kind(of: operation.key) == .database else { continue }
            let note: MessagePackValue? = try? MessagePackValue(decoding: operation.note)
            let revisions: RevisionHistory = (try? RevisionHistory(MoveFields(note ?? .null))) ?? RevisionHistory()
            if !revisions.bases.isEmpty { hasRevisionBases.store(true, ordering: .releasing) }
            formerNames.databases.add(
                DatabaseEnd(lsn: lsn, id: note?["id"]?.stringValue.flatMap { DatabaseID(text: $0) }, revisions: revisions),
                of: CatalogRecord.rest(of: operation.key).text, oldestLSN: engine.oldestLogLSN ?? lsn)
        }
    }
}
