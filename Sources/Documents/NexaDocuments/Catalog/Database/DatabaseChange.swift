import NexaDocumentModel
import NexaStorage
import NexaSystem

/// The drop or rename of a database while its record is built, under `Catalog.changes`.
///
/// Each `OwnedKind` adds what its fate asks for to the record. The view then takes the record as
/// a follower does, so a kind has nothing else to update.
struct DatabaseChange {
    enum Effect {
        case end
        /// To this name, which no database has.
        case follow(to: String)
    }

    let catalog: Catalog
    /// The view before the record.
    let view: CatalogView
    let name: String
    let entry: DatabaseEntry
    /// The user who asks for it; nil without a login, and for the copy of a moved database.
    let actor: String?
    /// The database lives on in another cluster, and only its copy here is dropped.
    let isOfCopy: Bool
    let batch: WriteBatch
}
