import NexaWire

/// Finds `$type` and `bsonType` in a dump's partial filter or validator. Once the import has
/// converted the values of the type that they name, they no longer mean what they did.
package enum TypeConditions {
    /// Each type by its name and its number.
    private static let converted: [[MessagePackValue]] = [["objectId", 7], ["decimal", 19], ["regex", 11]]
    private static let binary: [MessagePackValue] = ["binData", 5]

    /// Why a definition is not restored without `--keep-types`; nil if it is.
    package static func objection(to definition: MessagePackValue) -> String? {
        converted.first { demands($0, in: definition) }.map {
            "it demands the type '\($0[0].stringValue ?? "")', which the import converts; --keep-types keeps it"
        }
    }

    /// The same after an import that has converted UUIDs. They share the type `binData` with values
    /// that stay binary, so this is not known in advance.
    package static func objectionAfterUUIDs(to definition: MessagePackValue) -> String? {
        demands(binary, in: definition)
            ? "it demands the type 'binData', and the import has converted UUIDs; --keep-types keeps them" : nil
    }

    private static func demands(_ aliases: [MessagePackValue], in value: MessagePackValue) -> Bool {
        let named = [value["bsonType"], value["$type"]].compactMap { $0 }.flatMap { $0.arrayValue ?? [$0] }
        // The MongoDB shell writes every number as a double.
        if named.contains(where: { aliases.contains($0.doubleValue.flatMap(Int64.init(exactly:)).map { .int($0) } ?? $0) }) {
            return true
        }
        return (value.mapValue?.map(\.value) ?? value.arrayValue ?? []).contains { demands(aliases, in: $0) }
    }
}
