import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// A database that another cluster owned at the moment of a restore. What the backup has of it is
/// older than that moment, or incomplete.
package struct AbsentDatabase: Sendable, CustomStringConvertible {
    package let name: String
    private let placement: Placement

    /// Nil if this cluster served it.
    init?(_ name: String, _ placement: Placement?) {
        guard let placement, !placement.servesReads else { return nil }
        (self.name, self.placement) = (name, placement)
    }

    static func all(in engine: Engine) throws(BackupError) -> [AbsentDatabase] {
        try BackupError.storing { () throws(StorageError) in try Placement.all(in: engine) }
            .compactMap { AbsentDatabase($0.database, $0.placement) }
    }

    package var description: String {
        let cluster: String = placement.peer.joined(separator: ",")
        let place: String =
            placement.isImport ? "was still being moved here from the cluster \(cluster)" : "had moved to the cluster \(cluster)"
        guard let departure = placement.departure else { return "at that moment the database \(name) \(place)" }
        let time: String = departure.microseconds.map { " (\(Moment.text($0)))" } ?? ""
        return "at that moment the database \(name) \(place); it was last here at LSN \(departure.lsn)\(time)"
    }

    package var value: MessagePackValue {
        [
            "database": .string(name), "cluster": .array(placement.peer.map { .string($0) }),
            "last_lsn": placement.departure.map { .uint($0.lsn) } ?? .null,
            "last_time": placement.departure?.microseconds.map { .string(Moment.text($0)) } ?? .null,
        ]
    }

    /// Throws unless the copy in the backup may be restored.
    /// - Parameter hasCopy: the catalog of that moment has the database.
    func checkRestore(hasCopy: Bool, takesKeptCopy: Bool) throws(BackupError) {
        let isKept: Bool = hasCopy && !placement.isImport
        if isKept, takesKeptCopy { return }
        throw .missing(
            "\(self). Restore it from a backup of that cluster"
                + (placement.departure.map { ", or as it was here with --to-lsn \($0.lsn)" } ?? "")
                + (isKept ? ". --kept-copy restores the copy that this cluster kept, without the later writes" : ""))
    }
}
