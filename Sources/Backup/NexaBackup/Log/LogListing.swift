import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWAL
import NexaWire

/// What happened when: the writes in the WAL, counted by second, collection and operation.
package struct LogListing {
    package enum Operation: String, CaseIterable, Sendable {
        case insert, update, delete
        case createDatabase = "create-database"
        case dropDatabase = "drop-database"
        case createCollection = "create-collection"
        /// Its validator changed, or the dimensions of its vectors were declared.
        case alterCollection = "alter-collection"
        case dropCollection = "drop-collection"
        /// Listed twice: with the old name, then with the new one.
        case renameFrom = "rename-from"
        case renameTo = "rename-to"
        /// An index was created, or its state or TTL changed.
        case index
        case dropIndex = "drop-index"
        case user
        case dropUser = "drop-user"
        /// A step of a move between clusters.
        case move
    }

    package struct Row: Sendable {
        /// Of the first record, in microseconds since 1970.
        package var time: Int64?
        package var firstLSN: LSN
        package var lastLSN: LSN
        package var operation: Operation
        package var count: Int
        package var database: String?
        /// A collection; `#ID` if its name is unknown. For `user` and `drop-user`, the user.
        package var name: String?
    }

    private struct Group: Hashable {
        var operation: Operation
        var collectionID: UInt32?
        var database: String?
        var name: String?
    }

    /// The members' clocks may differ by this much without a record being missed.
    private static let clockSkew: Int64 = 60_000_000

    private let reader: LogReader
    private let decoder = RecordDecoder()
    private var names: CollectionNames
    /// The rows of the current second, in the order of their first operation.
    private var rows: [(group: Group, row: Row)] = []
    private var places: [Group: Int] = [:]

    package init(_ reader: LogReader) {
        self.reader = reader
        names = CollectionNames(reader)
    }

    /// - Parameters:
    ///   - byRecord: rows do not span records.
    ///   - didSkip: called with the description of each gap.
    package mutating func run(
        during period: ClosedRange<Int64>, byRecord: Bool, didSkip: (String) -> Void, _ emit: (Row) -> Void
    ) throws(BackupError) {
        var previous: LSN = 0
        for part in ClockPeriod.all(between: reader.timeline.steps) {
            // Either clock may have dated the records around a step, so all of them are read.
            if previous < part.start.lsn {
                try list(after: previous, through: part.start.lsn, period, slack: nil, byRecord, didSkip, emit)
            }
            let overlaps: Bool = part.start.time <= period.upperBound && part.end.time >= period.lowerBound
            if overlaps {
                try list(
                    after: max(previous, part.start.lsn), through: part.end.lsn, period, slack: part.slack, byRecord, didSkip,
                    emit)
            }
            previous = max(previous, part.start.lsn, part.end.lsn)
        }
    }

    /// - Parameter slack: that of a `ClockPeriod`; nil if times need not rise.
    private mutating func list(
        after first: LSN, through last: LSN, _ period: ClosedRange<Int64>, slack: Int64?, _ byRecord: Bool,
        _ didSkip: (String) -> Void, _ emit: (Row) -> Void
    ) throws(BackupError) {
        let reader: LogReader = reader
        var (end, time): (LSN, Int64?) = (first, nil)
        while end < last, let start = reader.start(after: end), start <= last {
            let spans: [LogReader.Span] = LogReader.clip(reader.spans(after: start - 1), after: end, through: last)
            var skipped: Int = 0
            if let slack { skipped = try reader.firstSpan(of: spans, after: period.lowerBound - slack - Self.clockSkew) }
            if end > 0, start > end + 1, skipped == 0, let gap = reader.gap(after: end) { didSkip(gap) }
            let wantsMore: Bool
            do throws(BackupError) {
                wantsMore = try reader.read(Array(spans[skipped...])) { record, _, _ throws(BackupError) in
                    let own: Int64? = decoder.date(of: record).flatMap { $0.isExact || time == nil ? $0.time : nil } ?? time
                    let isSetBack: Bool = (own ?? 0) < (time ?? 0) - Self.clockSkew
                    // A row has one name for its collection, so it cannot span a rename.
                    let renames: Bool = record.header.type == .ddl && names.note(record)
                    if byRecord || renames || isSetBack || (own ?? 0) / 1_000_000 > (time ?? 0) / 1_000_000 { try flush(emit) }
                    time = own.map { isSetBack ? $0 : max($0, time ?? $0) }
                    if period.contains(time ?? 0) { count(record, at: own) }
                    return slack == nil || (time ?? 0) <= period.upperBound
                }
            } catch {
                try? flush(emit)
                throw error
            }
            try flush(emit)
            guard wantsMore else { return }
            end = spans.last!.range.upperBound
        }
        if end > 0, end < last, let gap = reader.gap(after: end) { didSkip(gap) }
    }

    private mutating func count(_ record: ReplicatedRecord, at time: Int64?) {
        let (lsn, decoder): (LSN, RecordDecoder) = (record.header.lsn, decoder)
        // A new collection follows the counter of ids or, if it replaces another one, its drop.
        var creates: Bool = false
        decoder.forEachOperation(in: record) { operation in
            if record.header.type == .ddl, CatalogRecord.kind(of: operation.key) == .nextID { creates = true }
            guard var group = Self.group(of: operation) else { return }
            if group.operation == .dropCollection { creates = true }
            if group.operation == .createCollection {
                if let old = CatalogRecord.nameEnded(by: operation)?.name {
                    count(Group(operation: .renameFrom, database: old.database, name: old.collection), lsn, time)
                    group.operation = .renameTo
                } else if !creates {
                    group.operation = .alterCollection
                }
            }
            count(group, lsn, time)
        }
    }

    private mutating func count(_ group: Group, _ lsn: LSN, _ time: Int64?) {
        let place: Int = places[group] ?? rows.count
        if place == rows.count {
            places[group] = place
            let row = Row(
                time: time, firstLSN: lsn, lastLSN: lsn, operation: group.operation, count: 0, database: group.database,
                name: group.name)
            rows.append((group, row))
        }
        rows[place].row.lastLSN = lsn
        rows[place].row.count += 1
    }

    private static func group(of operation: BatchOperation) -> Group? {
        let isPut: Bool = operation.kind == .put
        if let id = operation.collectionID {
            let isUpdate: Bool = isPut && DocumentFlags(rawValue: operation.value.first ?? 0).contains(.replaced)
            return Group(operation: isUpdate ? .update : isPut ? .insert : .delete, collectionID: id)
        }
        guard operation.kind != .rangeDelete, let kind = CatalogRecord.kind(of: operation.key) else { return nil }
        let rest: UnsafeRawBufferPointer = CatalogRecord.rest(of: operation.key)
        switch kind {
        case .nextID, .version, .directory: return nil
        case .database: return Group(operation: isPut ? .createDatabase : .dropDatabase, database: rest.text)
        case .placement: return Group(operation: .move, database: rest.text)
        case .user: return Group(operation: isPut ? .user : .dropUser, name: rest.text)
        case .collection:
            if isPut { return Group(operation: .createCollection, collectionID: CatalogRecord.id(rest)) }
            guard let drop = ChangeNote.drop(in: operation.note) else { return Group(operation: .dropCollection) }
            return Group(operation: .dropCollection, database: drop.database, name: drop.collection)
        case .index:
            let id: Int64? = (try? MessagePackValue(decoding: operation.value))?["collection"]?.intValue
            return Group(operation: isPut ? .index : .dropIndex, collectionID: id.flatMap(UInt32.init(exactly:)))
        }
    }

    private mutating func flush(_ emit: (Row) -> Void) throws(BackupError) {
        defer { (rows, places) = ([], [:]) }
        for var (group, row) in rows {
            if let id = group.collectionID.take() {
                let name: CollectionName? = try names.name(of: id, at: row.firstLSN)
                (row.database, row.name) = (name?.database, name?.collection ?? "#\(id)")
            }
            emit(row)
        }
    }
}
