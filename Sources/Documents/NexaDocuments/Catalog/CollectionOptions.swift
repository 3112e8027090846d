import NexaDocumentModel
import NexaWire

/// What ALTER_COLLECTION can change.
package struct CollectionSettings {
    package var validator: Validator?
    package var hasBeforeImages: Bool

    package init(validator: Validator? = nil, hasBeforeImages: Bool = false) {
        (self.validator, self.hasBeforeImages) = (validator, hasBeforeImages)
    }

    /// As in the catalog and in requests.
    package var entries: [MessagePackValue.Entry] {
        (validator?.entries ?? []) + (hasBeforeImages ? [.init("before_images", true)] : [])
    }
}

/// The fields of CREATE_COLLECTION, ALTER_COLLECTION and the renames that the server does not index.
/// A null counts as absent.
package struct CollectionOptions {
    private var values: [String: MessagePackValue] = [:]

    package init(_ fields: RequestFields, _ payload: UnsafeRawBufferPointer, known: [String]) throws(DocumentError) {
        try fields.eachOther(in: payload) { (nameBytes, value) throws(DocumentError) in
            let name: String = printable(nameBytes.text, characterCountMax: 100)
            guard known.contains(name) else { return }
            guard value.count <= Self.byteCountMax, let decoded = try? MessagePackValue(decoding: value) else {
                throw Self.refusal(name, "has more than \(Self.byteCountMax) bytes, or is nested too deeply")
            }
            if decoded != .null { values[name] = decoded }
        }
    }

    /// A validator is part of the catalog, and therefore always in memory.
    private static let byteCountMax: Int = 256 << 10
    package static let settingFields: [String] = ["validator", "validation_level", "before_images"]

    package var isEmpty: Bool { values.isEmpty }

    /// What these options make of a collection's settings.
    package func settings(replacing current: CollectionSettings) throws(DocumentError) -> CollectionSettings {
        guard let hasImages = (values["before_images"] ?? .bool(current.hasBeforeImages)).boolValue else {
            throw Self.refusal("before_images", "must be true or false")
        }
        return CollectionSettings(validator: try validator(replacing: current.validator), hasBeforeImages: hasImages)
    }

    package func validator(replacing current: Validator?) throws(DocumentError) -> Validator? {
        let levelName: String = try text("validation_level") ?? (current?.level ?? .strict).rawValue
        guard let level = Validator.Level(rawValue: levelName) else {
            throw Self.refusal("validation_level", "must be \"strict\" or \"moderate\"")
        }
        guard let definition = values["validator"] ?? current?.definition else {
            if level == .strict { return nil }
            throw Self.refusal("validation_level", "needs a validator")
        }
        return try Validator(definition, level: level)
    }

    /// The new name of a collection in `database`, and whether it may replace another one.
    package func renameTarget(from database: String) throws(DocumentError) -> (name: CollectionName, replaces: Bool) {
        guard let name = try text("to") else { throw Self.refusal("to", "is missing: the new name of the collection") }
        return (CollectionName(database: try text("to_database") ?? database, collection: name), try flag("drop_target"))
    }

    package func databaseRename() throws(DocumentError) -> (target: String, kind: Catalog.DatabaseRename) {
        guard let name = try text("to") else { throw Self.refusal("to", "is missing: the new name of the database") }
        let (swaps, movesGrants): (Bool, Bool) = (try flag("swap"), try flag("move_grants"))
        if swaps, movesGrants { throw Self.refusal("move_grants", "cannot be combined with 'swap'") }
        return (name, swaps ? .swap : .move(withGrants: movesGrants))
    }

    private func flag(_ name: String) throws(DocumentError) -> Bool {
        guard let flag = (values[name] ?? false).boolValue else { throw Self.refusal(name, "must be true or false") }
        return flag
    }

    private func text(_ name: String) throws(DocumentError) -> String? {
        guard let value = values[name] else { return nil }
        guard let text = value.stringValue else { throw Self.refusal(name, "must be a string") }
        return text
    }

    private static func refusal(_ name: String, _ reason: String) -> DocumentError {
        DocumentError(.badRequest, "'\(name)' \(reason)", details: [.init("field", .string(name))])
    }
}

extension Collection {
    /// The fields of a CREATE_COLLECTION that would create this collection.
    package var options: MessagePackValue {
        let name = CollectionName(self)
        var entries: [MessagePackValue.Entry] = [
            .init("database", .string(name.database)), .init("collection", .string(name.collection)),
        ]
        if let vectorDimensions { entries.append(.init("dimensions", .int(Int64(vectorDimensions)))) }
        return .map(entries + settings.entries)
    }
}
