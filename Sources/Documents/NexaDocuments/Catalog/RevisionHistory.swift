import NexaDocumentModel
import NexaSystem
import NexaWire

/// The bases that are no longer in force, for events and for retries. It has a meaning only in this
/// cluster's log. A base changes with an owner, or rises to another database's, so moves bound it.
struct RevisionHistory: Equatable, Sendable {
    /// Each base, by the last LSN for which it was in force.
    var bases: [LSN: RevisionBase] = [:]

    /// Nil if the record `lsn` follows all of them.
    func base(at lsn: LSN) -> RevisionBase? { bases.lazy.filter { $0.key >= lsn }.min { $0.key < $1.key }?.value }

    /// The field in the map that has it.
    var entries: [MessagePackValue.Entry] {
        let earlier: [MessagePackValue] = bases.sorted { $0.key < $1.key }.map {
            ["lsn": .uint($0.key), "base": .uint($0.value.value)]
        }
        return earlier.isEmpty ? [] : [.init("earlier_bases", .array(earlier))]
    }
}

extension RevisionHistory {
    init(_ fields: MoveFields) throws(DocumentError) {
        self.init()
        for each in fields.has("earlier_bases") ? try fields.array("earlier_bases").map(MoveFields.init) : [] {
            let value: UInt64 = try each.number("base")
            bases[try each.number("lsn")] = try each.read("base") { _ in RevisionBase(value) }
        }
    }
}
