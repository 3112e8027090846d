import NexaBlockingClient
import NexaWire

/// What a collection has besides its documents: an export omits it, and a drop removes it.
package struct CollectionCatalog: Sendable {
    private static let indexOptions: Set<String?> = [
        "name", "keys", "unique", "sparse", "filters", "expire_after", "vector", "text", "collation",
    ]

    /// The payloads of the CREATE_INDEX requests that recreate the indexes.
    package let indexes: [MessagePackValue]
    /// The payload of the ALTER_COLLECTION request that sets the validator.
    package let validation: MessagePackValue?
    /// The payload of the one that turns before-images on.
    package let beforeImages: MessagePackValue?
    /// The length of the vectors in the field `vector`, if it is fixed.
    package let dimensions: Int64?

    /// A missing collection has an empty catalog. `request` returns the payload of the response.
    init(
        database: String, collection: String, _ request: (MessageType, MessagePackValue) throws(ClientError) -> MessagePackValue
    ) throws(ClientError) {
        let target: [MessagePackValue.Entry] = [.init("database", .string(database)), .init("collection", .string(collection))]
        let listed = try request(.listIndexes, .map(target))["indexes"]?.arrayValue ?? []
        indexes = listed.filter { $0["state"]?.stringValue != "failed" }.map { index in
            .map(target + (index.mapValue ?? []).filter { Self.indexOptions.contains($0.key.stringValue) })
        }
        var options: MessagePackValue = [:]
        do throws(ClientError) { options = try request(.describeCollection, .map(target)) } catch {
            guard ["NO_SUCH_COLLECTION", "NO_SUCH_DATABASE"].contains(error.code) else { throw error }
        }
        let validator = (options.mapValue ?? []).filter { $0.key == "validator" || $0.key == "validation_level" }
        validation = options["validator"] == nil ? nil : .map(target + validator)
        beforeImages = options["before_images"] == true ? .map(target + [.init("before_images", true)]) : nil
        dimensions = options["dimensions"]?.intValue
    }
}
