import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// What a placement remembers of this cluster's own log. It never passes to another cluster:
/// `Catalog.changePlacement` derives it from the placement that is replaced.
package struct PlacementHistory: Equatable, Sendable {
    /// The last moment at which this cluster served the database.
    package struct Departure: Equatable, Sendable {
        package var lsn: LSN
        /// Since 1970. Nil if the placement has not recorded it.
        package var microseconds: Int64?
    }

    private(set) var revisions = RevisionHistory()
    fileprivate var departure: Departure?

    package init() {}

    /// That of `new`, which replaces `old` after the record `lsn`.
    init(of new: Placement, replacing old: Placement?, after lsn: LSN, at microseconds: Int64) {
        self = old?.history ?? PlacementHistory()
        let oldBase: RevisionBase = old?.revisionBase ?? .zero
        if old?.isImport != true, oldBase != new.revisionBase ?? .zero { revisions.bases[lsn] = oldBase }
        if new.servesReads {
            departure = nil
        } else if old?.servesReads ?? !new.isImport {
            // The record of `new` may be dated `microseconds`.
            departure = Departure(lsn: lsn, microseconds: microseconds - 1)
        }
    }

    /// The fields in the placement's map.
    var entries: [MessagePackValue.Entry] {
        var entries: [MessagePackValue.Entry] = revisions.entries
        if let departure, let time = departure.microseconds {
            entries.append(.init("departure", ["lsn": .uint(departure.lsn), "time": .int(time)]))
        }
        return entries
    }

    init(_ fields: MoveFields) throws(DocumentError) {
        revisions = try RevisionHistory(fields)
        guard fields.has("departure") else { return }
        let stored: MoveFields = try fields.fields("departure")
        departure = Departure(lsn: try stored.number("lsn"), microseconds: try stored.read("time", \.intValue))
    }
}

extension Placement {
    /// Nil if the database is here or never was, or if the moment is not known.
    package var departure: PlacementHistory.Departure? {
        history.departure ?? (phase == .released && continuation != nil ? .init(lsn: fence) : nil)
    }

    /// The placements of a store whose catalog is not loaded, in the order of their names.
    package static func all(in engine: Engine) throws(StorageError) -> [(database: String, placement: Placement)] {
        let prefix: [UInt8] = CatalogRecord.key(.placement, [])
        let entries = engine.makeReader().makeIterator(
            lowerBound: prefix, upperBound: KeySpace.upperBound(ofPrefix: prefix), at: engine.appliedLSN)
        var all: [(database: String, placement: Placement)] = []
        try entries.seekToFirst()
        while entries.isValid {
            guard let placement = Placement(stored: entries.value, at: entries.lsn) else {
                throw CatalogLoader.damage("the placement of a database", entries.lsn)
            }
            all.append((CatalogRecord.rest(of: entries.key).text, placement))
            try entries.next()
        }
        return all
    }
}
