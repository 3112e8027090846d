import NexaWire

/// Extended JSON without `--keep-types`: see `FormResolver`.
extension ShellParser {
    /// What has been found in the statement that is being parsed.
    struct Forms {
        var losesTypes = false
        /// The statement names a document by a form, or has one in the filter of an index.
        var needsSecondReading = false
    }

    private static let methodsWithID: Set = ["put", "update", "updateOne", "delete", "deleteOne", "remove"]

    /// The roles of the leading arguments of a method. Those that follow are options.
    private static func roles(of method: String) -> [FormResolver.Role] {
        switch method {
        case "find", "findOne": [.filter, .expression]
        case "count", "countDocuments", "delete", "deleteOne", "deleteMany", "findOneAndDelete", "remove": [.filter]
        case "update", "updateOne", "updateMany", "findOneAndUpdate": [.filter, .update]
        case "put", "replaceOne", "findOneAndReplace": [.filter, .data]
        case "distinct": [.data, .filter]
        case "insert", "insertOne", "insertMany": [.data]
        case "project": [.expression]
        default: []
        }
    }

    /// Parses a statement, and a second time if its forms have two meanings that one request cannot
    /// express.
    mutating func statementWithForms() throws(TextProblem) -> ShellCommand {
        let start = scanner.position
        forms = Forms()
        scanner.defersTypes = true
        let command = try statement()
        let first = forms.losesTypes ? .losingTypes(command) : command
        guard forms.needsSecondReading else { return first }
        (scanner.position, scanner.defersTypes) = (start, false)
        guard let second = try? statement() else { return first }
        return .either(first, converted: forms.losesTypes || second.storesID ? .losingTypes(second) : second)
    }

    /// Resolves the arguments of a method, or the payload of a message.
    mutating func resolveForms(_ values: [MessagePackValue], of method: String, at offset: Int) throws(TextProblem)
        -> [MessagePackValue]
    {
        guard values.contains(where: TypedForm.occurs), scanner.defersTypes else { return values }
        var values = values
        let definesIndex = ["createIndex", "ensureIndex", MessageType.createIndex.name].contains(method)
        if let id = Self.id(in: values, of: method) {
            values[0] = id.typed.value
            forms.needsSecondReading = true
        } else if definesIndex {
            forms.needsSecondReading = true
        }
        var resolver = FormResolver(convertsData: true, storesFilters: definesIndex)
        let roles = Self.roles(of: method)
        do throws(JSONError) {
            for index in values.indices {
                let other: FormResolver.Role = method == "aggregate" ? .expression : .request
                values[index] = try resolver.resolve(values[index], as: index < roles.count ? roles[index] : other)
            }
        } catch {
            throw scanner.problem(error.message, at: offset)
        }
        if resolver.losesTypes { forms.losesTypes = true }
        return values
    }

    /// The form in the first argument, if the call is for one document by its id.
    private static func id(in values: [MessagePackValue], of method: String) -> TypedForm? {
        var id = values[0]
        if methodsWithID.contains(method) {
            if id.mapValue?.count == 1, values.last?["collation"] == nil { id = id["_id"] ?? id }
        } else if method != "get" && method != "findOne" {
            return nil
        }
        return TypedForm(id).flatMap { DocumentKey($0.typed.value) == nil ? nil : $0 }
    }
}

extension ShellCommand {
    /// The document that the command names by its id.
    package var document: (collection: String, key: DocumentKey)? {
        switch self {
        case .get(let collection, let key), .put(let collection, let key, _, _), .update(let collection, let key, _, _),
            .delete(let collection, let key, _):
            (collection, key)
        case .losingTypes(let command): command.document
        default: nil
        }
    }

    package var isGet: Bool {
        switch self {
        case .get: true
        case .either(let command, _): command.isGet
        default: false
        }
    }

    fileprivate var storesID: Bool {
        switch self {
        case .put: true
        case .update(_, _, _, let options): options?["upsert"] == true
        default: false
        }
    }
}
