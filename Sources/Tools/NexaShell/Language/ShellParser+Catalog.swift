import NexaWire

/// Parses `createCollection`, the renames and `collMod`, with the options of MongoDB's shell.
extension ShellParser {
    private static let validationOptions: [String] = [
        "validationAction", "validationLevel", "validation_level", "validator", "before_images",
    ]
    private static let fieldNames: [MessagePackValue.Entry] = [
        .init("validationLevel", "validation_level"), .init("dropTarget", "drop_target"), .init("moveGrants", "move_grants"),
    ]

    func createCollection(_ arguments: Arguments) throws(TextProblem) -> ShellCommand {
        let name: String = try text(arguments, 0, "the name of the collection")
        let known: [String] = Self.writeOptions + Self.validationOptions + ["dimensions"]
        guard let given = try options(arguments, 1, of: "createCollection", known) else { return .createCollection(name, .none) }
        return .createCollection(name, .map(try fields(given, at: arguments.offset)))
    }

    /// The second argument is `dropTarget` or a map of options.
    func renameCollection(_ collection: String, _ arguments: Arguments) throws(TextProblem) -> ShellCommand {
        try expectAtMost(2, arguments, of: "renameCollection")
        var given: MessagePackValue = [:]
        if let drops = arguments.value(1)?.boolValue {
            given = ["drop_target": .bool(drops)]
        } else {
            let known: [String] = Self.writeOptions + ["dropTarget", "drop_target", "to_database"]
            given = try options(arguments, 1, of: "renameCollection", known) ?? given
        }
        let names: [MessagePackValue.Entry] = [
            .init("collection", .string(collection)), .init("to", .string(try text(arguments, 0, "the new name"))),
        ]
        return .alter(.renameCollection, .map(names + (try fields(given, at: arguments.offset))))
    }

    func renameDatabase(_ arguments: Arguments) throws(TextProblem) -> ShellCommand {
        try expectAtMost(2, arguments, of: "renameDatabase")
        let name = MessagePackValue.Entry("to", .string(try text(arguments, 0, "the new name")))
        let known: [String] = Self.writeOptions + ["moveGrants", "move_grants", "swap"]
        let given: MessagePackValue = try options(arguments, 1, of: "renameDatabase", known) ?? [:]
        return .alter(.renameDatabase, .map([name] + (try fields(given, at: arguments.offset))))
    }

    func runCommand(_ arguments: Arguments) throws(TextProblem) -> ShellCommand {
        guard let collection = arguments.value(0)?["collMod"], collection.stringValue != nil else {
            throw scanner.problem("runCommand supports only {collMod: \"COLLECTION\", ...}", at: arguments.offset)
        }
        let index: MessagePackValue? = arguments.value(0)?["index"]
        let known: [String] = Self.writeOptions + ["collMod", "index"] + Self.validationOptions
        let given: MessagePackValue = try options(arguments, 0, of: "collMod", known) ?? [:]
        var entries: [MessagePackValue.Entry] = [.init("collection", collection)] + (try fields(given, at: arguments.offset))
        guard let index else { return .alter(.alterCollection, .map(entries)) }
        guard !Self.validationOptions.contains(where: { given[$0] != nil }) else {
            throw scanner.problem("change the index and the validator with separate commands", at: arguments.offset)
        }
        try expectKnown(index, "option of index", among: ["expireAfterSeconds", "keyPattern", "name"], at: arguments.offset)
        guard let target = index["name"] ?? index["keyPattern"], let seconds = index["expireAfterSeconds"] else {
            throw scanner.problem("'index' needs expireAfterSeconds, and name or keyPattern", at: arguments.offset)
        }
        if index["name"] != nil { try refuse(["keyPattern"], in: index, "beside 'name'", at: arguments.offset) }
        let name: String = try self.index(Arguments(values: [target], offset: arguments.offset))
        entries += [.init("name", .string(name)), .init("expire_after", seconds)]
        return .alter(.alterIndex, .map(entries))
    }

    /// The options under the names of the protocol.
    private func fields(_ options: MessagePackValue, at offset: Int) throws(TextProblem) -> [MessagePackValue.Entry] {
        guard options["validationAction"] ?? "error" == "error" else {
            throw scanner.problem("validationAction can only be \"error\"", at: offset)
        }
        let omitted: [MessagePackValue] = ["collMod", "comment", "index", "validationAction"]
        return (options.mapValue ?? []).filter { !omitted.contains($0.key) }.map { option in
            .init(key: Self.fieldNames.first { $0.key == option.key }?.value ?? option.key, value: option.value)
        }
    }
}
