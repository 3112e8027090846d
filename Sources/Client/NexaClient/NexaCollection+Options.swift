import NexaWire

/// Which updates a validator applies to.
public enum ValidationLevel: String, Sendable {
    case strict
    /// Stored documents that are invalid can still be updated.
    case moderate
}

extension NexaCollection {
    /// Creates the collection, which the first write does too. `validator` is `["$jsonSchema": ...]`.
    public func declare(validator: Document? = nil, validationLevel: ValidationLevel? = nil) async throws(NexaError) {
        _ = try await client.write(
            .createCollection(
                database: database, collection: name, validator: validator.map(DocumentValue.document),
                validationLevel: validationLevel?.rawValue))
    }

    /// Creates the collection with or without before-images.
    public func declare(validator: Document? = nil, validationLevel: ValidationLevel? = nil, beforeImages: Bool)
        async throws(NexaError)
    {
        _ = try await client.write(
            .createCollection(
                database: database, collection: name, validator: validator.map(DocumentValue.document),
                validationLevel: validationLevel?.rawValue, beforeImages: beforeImages))
    }

    /// The options of the collection: `validator`, `validation_level`, `before_images` and `dimensions`, if it has them.
    public func describe() async throws(NexaError) -> Document {
        try await client.perform(.describeCollection(database: database, collection: name)).document()
    }

    /// Sets the validator, or removes it with `[:]`. Stored documents are not checked.
    public func alter(validator: Document? = nil, validationLevel: ValidationLevel? = nil) async throws(NexaError) {
        _ = try await client.write(
            .alterCollection(
                database: database, collection: name, validator: validator.map(DocumentValue.document),
                validationLevel: validationLevel?.rawValue))
    }

    /// Makes updates and deletes log the old document, which filters and live queries need, or stops
    /// that. The collection must exist.
    public func alter(beforeImages: Bool) async throws(NexaError) {
        _ = try await client.write(.alterCollection(database: database, collection: name, beforeImages: beforeImages))
    }

    /// Renames the collection atomically; `dropTarget` replaces a collection of that name. This value
    /// keeps the old name.
    public func rename(to newName: String, toDatabase: String? = nil, dropTarget: Bool = false) async throws(NexaError) {
        try await client.rename(
            .renameCollection(database: database, collection: name, to: newName, toDatabase: toDatabase, dropTarget: dropTarget),
            into: client.router.name(of: toDatabase ?? database))
    }

    /// Sets the TTL of an index on one field, without rebuilding it.
    public func alterIndex(_ index: String, expireAfterSeconds: Int) async throws(NexaError) {
        _ = try await client.write(
            .alterIndex(database: database, collection: name, name: index, expireAfter: expireAfterSeconds))
    }
}
