import NexaWire

// An upsert must not insert a document whose key `Element` cannot read. If nothing names the key, and
// the node's would not fit, the client sends one for the case that the upsert inserts.

extension NexaCollection {
    /// `request`, an UPDATE_BY_FILTER, with a `default_key` if it needs one.
    func keyed(_ request: Request, upsert: Bool) throws(NexaError) -> Request {
        guard upsert, Element.self != Document.self else { return request }
        let fields: Document = request.fields.withUnsafeBytes { (entries: UnsafeRawBufferPointer) -> Document in
            Document.map(of: request.fieldCount, entries).withUnsafeBytes { Document(copying: $0) }
        }
        guard !Self.namesKey(fields["filters"]?.documentValue ?? [:]),
            !Self.setsKey(fields["updates"] ?? fields["data"] ?? .null),
            let type: Any.Type = KeyProbe.keyType(of: Element.self)
        else { return request }
        var keyed: Request = request
        do throws(NexaError) { keyed.add("default_key", try keys.key(of: type)) } catch { throw client.failedWrite(error) }
        return keyed
    }

    /// Whether the node takes the key of a new document from `filter`.
    private static func namesKey(_ filter: Document) -> Bool {
        filter.entries.contains { (name: String, value: DocumentValue) -> Bool in
            let branches: [Document] = value.arrayValue?.compactMap(\.documentValue) ?? []
            if name == "$and" || name == "$or" && branches.count == 1 { return branches.contains(where: namesKey) }
            guard name == "_id" || name.hasPrefix("_id.") else { return false }
            guard let operators: Document = value.documentValue, operators.entries.first?.0.hasPrefix("$") == true else {
                return !isRegex(value)
            }
            let members: [DocumentValue] = (operators["$in"] ?? operators["$all"])?.arrayValue ?? []
            return operators["$eq"] != nil || members.count == 1 && !isRegex(members[0])
        }
    }

    private static func isRegex(_ value: DocumentValue) -> Bool {
        if case .ext(let type, _) = value { type == ExtensionType.regex } else { false }
    }

    /// Whether a document, an update, an operator or a stage of a pipeline has the field `_id`.
    private static func setsKey(_ update: DocumentValue) -> Bool {
        if let stages: [DocumentValue] = update.arrayValue { return stages.contains(where: setsKey) }
        return update.documentValue?.entries.contains { (name: String, value: DocumentValue) -> Bool in
            name == "_id" || name.hasPrefix("$") && name != "$project" && setsKey(value)
        } ?? false
    }
}
