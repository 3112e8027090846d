import NexaBlockingClient
import NexaDocumentModel
import NexaDocuments
import NexaWire

/// The validator of a dump. It is set after the documents are imported, since those that are older
/// than it need not meet it.
struct ImportValidator {
    /// The fields of ALTER_COLLECTION.
    let fields: MessagePackValue

    var definition: MessagePackValue { fields["validator"] ?? .null }

    /// Why the node will refuse it; nil if it is valid.
    var objection: String? {
        do throws(DocumentError) { _ = try Validator(definition) } catch { return error.message }
        return nil
    }

    /// Returns false, and changes nothing, if the collection has another validator.
    func set(_ database: String, _ collection: String, over connection: FailoverConnection) throws(ClientError) -> Bool {
        let names: [MessagePackValue.Entry] = [.init("database", .string(database)), .init("collection", .string(collection))]
        var type: MessageType = .alterCollection
        do throws(ClientError) {
            let present: MessagePackValue? = try connection.request(.describeCollection, .map(names)).payload["validator"]
            if let present { return present == fields["validator"] }
        } catch .refused(let refusal) where refusal.code == "NO_SUCH_COLLECTION" {
            type = .createCollection
        }
        _ = try connection.request(type, .map(names + (fields.mapValue ?? [])))
        return true
    }
}
