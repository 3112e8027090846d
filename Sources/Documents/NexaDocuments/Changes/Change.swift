import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// One change of a document or of the catalog. Its bytes are borrowed from a WAL record.
package struct Change {
    package enum Kind: String, Sendable {
        case insert, update, delete, dropCollection, dropDatabase, renameCollection
        /// The database was released to another cluster. It ends a stream, and is no event. `note` is the `Placement`.
        case release

        /// The operation that a subscription has to ask for to get this change; nil: every subscription gets it.
        package var operation: ChangeOperations? {
            switch self {
            case .insert: .insert
            case .update: .update
            case .delete: .delete
            case .dropCollection, .dropDatabase, .renameCollection, .release: nil
            }
        }
    }

    /// Why a live query reports an insert or delete that is none in the WAL.
    package enum Cause: String, Sendable {
        /// The document matched when the query was read.
        case initial
        /// An update made it enter or leave the result.
        case update
    }

    package var kind: Kind
    package var database: String
    /// Nil for the drop of a database.
    package var collection: String?
    /// The document's key; empty for drops and renames.
    package var key: UnsafeRawBufferPointer
    /// The document after an insert or update.
    package var document: DocumentView?
    /// See `ChangeNote`.
    package var note: UnsafeRawBufferPointer
    /// Of a rename.
    package var newName: CollectionName?
    /// The document before an update or delete, if its collection logs before-images.
    package var before: DocumentView?
    package var cause: Cause?
    /// When the change was made, in microseconds since 1970; nil: the log does not tell.
    package var microseconds: Int64?
    /// A drop or rename that is sent although the subscription's `event_filters` reject it.
    package var isExcluded = false
}

extension Change {
    /// A document that a live query has found in its collection.
    package init(initial document: DocumentView, in name: CollectionName) {
        self.init(
            kind: .insert, database: name.database, collection: name.collection, key: document.key, document: document,
            note: .none, cause: .initial)
    }

    /// `microseconds`, or what the note and the document tell.
    package var time: Int64? {
        if let microseconds { return microseconds }
        switch kind {
        case .insert, .update:
            if let time = ChangeNote.restoreTime(in: note) { return time }
            guard let document, let layout = StoredLayout(document.bytes) else { return nil }
            return TimestampFormatter.microseconds(
                UnsafeRawBufferPointer(rebasing: document.bytes[layout.updatedAtOffset...].prefix(TimestampFormatter.byteCount)))
        case .release: return nil
        case .delete: return ChangeNote.time(in: note)
        case .dropCollection, .dropDatabase, .renameCollection: return ChangeNote.drop(in: note)?.microseconds
        }
    }

    /// The size of its documents.
    package var byteCount: Int { (document?.bytes.count ?? 0) + (before?.bytes.count ?? 0) }

    /// The same change with its bytes where `copy` puts them.
    package func copied(by copy: (UnsafeRawBufferPointer) -> UnsafeRawBufferPointer) -> Change {
        var result: Change = self
        (result.key, result.note) = (copy(key), copy(note))
        func copied(_ view: DocumentView) -> DocumentView {
            DocumentView(key: result.key, bytes: copy(view.bytes), flags: view.flags, revision: view.revision)
        }
        (result.document, result.before) = (document.map(copied), before.map(copied))
        return result
    }
}
