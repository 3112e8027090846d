import NexaWire

/// What became of the Extended JSON of a statement without `--keep-types`: see `WrapperResolver`.
package struct StatementWrappers: Equatable {
    package static let warning =
        "Extended JSON such as $oid is converted to a string or a double; ObjectId(), UUID() and NumberDecimal() keep the type"

    package var losesTypes = false
    /// The statement has these ids in their types, but means their strings if no document has them.
    package var ids: Set<DocumentKey> = []
    /// At most one: the statement that creates its index with only the conversions in the filter. An
    /// existing index of that definition is not a conflict.
    package var convertedIndex: [ShellCommand] = []
}

extension ShellParser {
    private static let methodsWithID: Set = ["put", "update", "updateOne", "delete", "deleteOne", "remove"]

    /// The roles of the leading arguments of a method. Those that follow are options.
    private static func roles(of method: String) -> [WrapperResolver.Role] {
        switch method {
        case "find", "findOne": [.filter, .expression]
        case "count", "countDocuments", "delete", "deleteOne", "deleteMany", "findOneAndDelete", "remove": [.filter]
        case "update", "updateOne", "updateMany", "findOneAndUpdate": [.filter, .update]
        case "put", "replaceOne", "findOneAndReplace": [.filter, .replacement]
        case "distinct": [.data, .filter]
        case "insert", "insertOne", "insertMany": [.data]
        case "project": [.expression]
        default: []
        }
    }

    mutating func statementWithWrappers() throws(TextProblem) -> ShellCommand {
        let start = scanner.position
        (wrappers, definesIndex, scanner.defersTypes) = (StatementWrappers(), false, true)
        let command = try statement()
        if definesIndex {
            var converting = self
            (converting.scanner.position, converting.scanner.defersTypes) = (start, false)
            if let converted = try? converting.statement() { wrappers.convertedIndex = [converted] }
        }
        return wrappers == StatementWrappers() ? command : .withWrappers(command, wrappers)
    }

    /// Resolves the arguments of a method, or the payload of a message.
    mutating func resolveWrappers(_ values: [MessagePackValue], of method: String, at offset: Int) throws(TextProblem)
        -> [MessagePackValue]
    {
        guard scanner.defersTypes, values.contains(where: TypeWrapper.occurs) else { return values }
        definesIndex = ["createIndex", "ensureIndex", MessageType.createIndex.name].contains(method)
        var (values, resolver) = (values, WrapperResolver(convertsData: true, storesFilters: definesIndex))
        resolver.typedIDs = []
        var roles = Self.roles(of: method)
        if let id = Self.id(in: values, of: method) { (values[0], roles) = (id, [.id] + roles.dropFirst()) }
        do throws(JSONError) {
            for index in values.indices {
                let other: WrapperResolver.Role = method == "aggregate" ? .expression : .request
                values[index] = try resolver.resolve(values[index], as: index < roles.count ? roles[index] : other)
            }
        } catch {
            throw scanner.problem(error.message, at: offset)
        }
        if resolver.losesTypes { wrappers.losesTypes = true }
        wrappers.ids.formUnion(resolver.typedIDs ?? [])
        return values
    }

    /// The wrapper in the first argument, if the call is for one document by its id.
    private static func id(in values: [MessagePackValue], of method: String) -> MessagePackValue? {
        var id = values[0]
        if methodsWithID.contains(method) {
            if id.mapValue?.count == 1, values.last?["collation"] == nil { id = id["_id"] ?? id }
        } else if method != "get" && method != "findOne" {
            return .none
        }
        return TypeWrapper(id)?.key == nil ? .none : id
    }
}
