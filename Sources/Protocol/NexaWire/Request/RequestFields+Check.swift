// Refuses the fields that a request would ignore. The request table lists what each type accepts;
// docs/reference/protocol.md has the rules. Allocates only for the error.

extension RequestFields {
    /// Throws BAD_REQUEST for the first field that `type` does not accept, that a synonym with
    /// another value has overridden, or that violates a rule. `payload` is the one that was parsed.
    @inline(never)
    package func check(_ payload: UnsafeRawBufferPointer, as type: MessageType) throws(WireError) {
        let row: MessageRow = messages.row(of: type)
        if row.leniency == .open { return }
        try eachNamed(in: payload, positionalCount: max(1, row.compactForm.count)) { (name, value) throws(WireError) in
            if value[0] == 0xC0 { return }
            guard var field: RequestField = RequestField.lookup(name)?.field else {
                if row.others.hasWord(name) || MessageRow.alwaysOthers.hasWord(name) { return }
                throw Self.refusal(of: Self.text(name), in: type)
            }
            if type == .update, field == .data { field = .updates }
            if !row.accepted.contains(field) {
                if !field.isNeutral(value) { throw Self.refusal(of: Self.text(name), field, in: type) }
            } else if let kept = raw(field), kept.baseAddress != value.baseAddress, !kept.elementsEqual(value) {
                if field != .filters || !field.isNeutral(value) { throw Self.conflict(Self.text(name), field) }
            }
        }
        for rule in row.rules where isSet(rule.field) && isSet(rule.other) != rule.isRequired {
            let name = "\(rule.field.name)"
            throw Self.error(name, "'\(name)' does not apply \(rule.isRequired ? "without" : "with") '\(rule.other.name)'")
        }
    }

    private func isSet(_ field: RequestField) -> Bool { raw(field).map { $0[0] != 0xC2 } ?? false }

    private static func refusal(of name: String, _ field: RequestField? = nil, in type: MessageType) -> WireError {
        error(name, "\(type.name) takes no '\(name)'" + alternative(to: field, in: type))
    }

    private static func conflict(_ name: String, _ field: RequestField) -> WireError {
        let advice: String = field == .filters ? "join the filters with $and" : "send one of them"
        return error("\(field.name)", "'\(field.name)' has two different values, one of them as '\(name)': \(advice)")
    }

    private static func alternative(to field: RequestField?, in type: MessageType) -> String {
        switch (type, field) {
        case (.update, .filters): ": send UPDATE_BY_FILTER with '_id' in the filter"
        case (.delete, .filters): ": send DELETE_BY_FILTER with '_id' in the filter"
        case (.read, .filters), (.multiRead, .filters): ": send QUERY with '_id' in the filter"
        case (.aggregate, .filters): ": begin the pipeline with $match"
        case (.batchWrite, .filters), (.batchWrite, .ifMatch): ": put it into each operation"
        case (_, nil), (_, .key), (_, .ifMatch):
            type.takes(.filters) && type != .createIndex ? ": a condition belongs in 'filters'" : ""
        default: ""
        }
    }

    private static func text(_ name: UnsafeRawBufferPointer) -> String {
        printable(String(decoding: name.prefix(256), as: UTF8.self), characterCountMax: 64)
    }

    private static func error(_ name: String, _ message: String) -> WireError {
        WireError(.badRequest, message, details: [.init("field", .string(name))])
    }
}

extension RequestField {
    /// Whether the value asks for what a request without this field does anyway.
    fileprivate func isNeutral(_ value: UnsafeRawBufferPointer) -> Bool {
        var reader = MessagePackReader(value)
        return switch self {
        case .filters, .sort, .projection: (try? reader.readMapHeader()) == 0
        case .upsert, .atomic, .many, .stream, .page, .rev, .unique, .sparse: (try? reader.readBool()) == false
        case .skip: (try? reader.readInt64()) == 0
        default: false
        }
    }
}

extension StaticString {
    /// Whether `word` is one of the parts between spaces.
    func hasWord(_ word: UnsafeRawBufferPointer) -> Bool {
        var rest: Slice<UnsafeRawBufferPointer> = UnsafeRawBufferPointer(start: utf8Start, count: utf8CodeUnitCount)[...]
        while !rest.isEmpty {
            let first: Slice<UnsafeRawBufferPointer> = rest.prefix { $0 != UInt8(ascii: " ") }
            if first.count == word.count, first.elementsEqual(word) { return true }
            rest = rest.dropFirst(first.count + 1)
        }
        return false
    }
}
