/// Resolves the `TypeWrapper`s of a request from HTTP or a tool that does not keep types.
///
/// In a condition a wrapper matches each of its representations. Anywhere else it has one meaning,
/// the one that released programs rely on; that loses the type, which `losesTypes` reports.
package struct WrapperResolver: Sendable {
    /// What a value is in its request.
    package enum Role: Sendable { case request, filter, update, expression, data, id, replacement }

    /// Whether wrappers in documents and updates are converted. Otherwise they remain objects.
    var convertsData: Bool
    /// Filters are for a partial index. Every member of a cluster compiles those, and older versions
    /// refuse `$_anyOf`, and an object with a `$` in `$in`.
    let storesFilters: Bool
    /// If not nil, a wrapper that names one document becomes its typed value and is added here, for
    /// a caller that can look up which of the two ids exists.
    package var typedIDs: Set<DocumentKey>?
    var hasConditions = false
    var hasLostTypes = false
    private var upserts = false

    package init(convertsData: Bool, storesFilters: Bool = false) {
        (self.convertsData, self.storesFilters) = (convertsData, storesFilters)
    }

    /// Whether a wrapper was taken as something else than its typed value. An upsert inserts
    /// conversions.
    package var losesTypes: Bool { hasLostTypes || (upserts && hasConditions) }

    package mutating func resolve(_ value: MessagePackValue, as role: Role) throws(JSONError) -> MessagePackValue {
        switch role {
        case .request: try request(value)
        case .filter: try converting { resolver throws(JSONError) in try resolver.filter(value) }
        case .update: try update(value)
        case .expression: try expression(value)
        case .data: try data(value)
        case .id: try id(value)
        case .replacement where TypeWrapper(value) == nil:
            try value.mapValues { name, field throws(JSONError) in try self.field(name, field, of: value) }
        case .replacement: try data(value)
        }
    }

    /// A field of a replacement or an update. A computed `id` stays equal to its `_id`.
    private mutating func field(_ name: String?, _ value: MessagePackValue, of fields: MessagePackValue) throws(JSONError)
        -> MessagePackValue
    {
        name == "_id" || (name == "id" && value == fields["_id"]) ? try id(value) : try data(value)
    }

    private mutating func id(_ value: MessagePackValue) throws(JSONError) -> MessagePackValue {
        guard typedIDs != nil, let key = TypeWrapper(value)?.key else { return try data(value) }
        typedIDs?.insert(key)
        return key.value
    }

    /// False if all wrappers in `value` are data, which saves decoding a large batch of documents.
    package static func mayHaveConditions(_ value: UnsafeRawBufferPointer, as role: Role) -> Bool {
        guard role == .request, let operations = findValue("operations", in: value) else { return role != .data }
        var reader = MessagePackReader(operations)
        return (0..<((try? reader.readArrayHeader()) ?? 0)).contains { _ in
            guard let operation = try? reader.readRawValue() else { return false }
            return ["filter", "filters", "updates"].contains { findValue($0, in: operation) != nil }
        }
    }

    /// The fields of the protocol, of HTTP bodies and of the shell's options.
    private mutating func request(_ request: MessagePackValue) throws(JSONError) -> MessagePackValue {
        if request.arrayValue != nil { return try request.mapChildren { each throws(JSONError) in try self.request(each) } }
        if TypeWrapper(request) != nil { return try data(request) }
        if request["upsert"] == true { upserts = true }
        return try request.mapValues { name, value throws(JSONError) in
            switch name {
            case "filter", "filters", "query", "partialFilterExpression", "arrayFilters": try resolve(value, as: .filter)
            case "pipeline", "stages": try converting { resolver throws(JSONError) in try resolver.expression(value) }
            case "projection", "fields": try expression(value)
            case "update", "updates": try update(value)
            case "key", "start_after", "like": try id(value)
            case "data", "replacement": try resolve(value, as: .replacement)
            case "validator": try schema(value)
            case "operations", "updateOne", "updateMany", "replaceOne", "deleteOne", "deleteMany": try self.request(value)
            default: try data(value)
            }
        }
    }

    /// Queries convert their constants in every interface.
    private mutating func converting(_ body: (inout Self) throws(JSONError) -> MessagePackValue) throws(JSONError)
        -> MessagePackValue
    {
        let before = convertsData
        convertsData = true
        defer { convertsData = before }
        return try body(&self)
    }

    mutating func data(_ value: MessagePackValue) throws(JSONError) -> MessagePackValue {
        guard let wrapper = TypeWrapper(value) else {
            if TypeWrapper.read(value, MongoTypes.namesType) == true { hasLostTypes = true }
            return try value.mapChildren { each throws(JSONError) in try data(each) }
        }
        hasLostTypes = true
        return convertsData ? try wrapper.conversion() : value
    }

    private mutating func update(_ update: MessagePackValue) throws(JSONError) -> MessagePackValue {
        if update.arrayValue != nil { return try expression(update) }
        if TypeWrapper(update) != nil { return try data(update) }
        return try update.mapValues { name, operand throws(JSONError) in
            switch name {
            case "$arrayFilters": try resolve(operand, as: .filter)
            case "$pull": try operand.mapChildren { each throws(JSONError) in try elementCondition(each) }
            case "$pullAll": operand.mapChildren { $0.arrayValue.map { .array($0.flatMap(TypeWrapper.representations)) } ?? $0 }
            case "$set", "$setOnInsert": try resolve(operand, as: .replacement)
            default: try field(name, operand, of: update)
            }
        }
    }

    private mutating func schema(_ schema: MessagePackValue) throws(JSONError) -> MessagePackValue {
        if schema.arrayValue != nil { return try schema.mapChildren { each throws(JSONError) in try self.schema(each) } }
        return try schema.mapValues { keyword, value throws(JSONError) in
            if keyword == "enum", let members = value.arrayValue, TypeWrapper.occurs(in: value) {
                return .array(members.flatMap(enumMembers).distinct())
            }
            guard let wrapper = TypeWrapper(value) else { return try self.schema(value) }
            let isLower = keyword == "minimum" ? schema["exclusiveMinimum"] != true : schema["exclusiveMaximum"] == true
            guard let bound = wrapper.bound(isLower: isLower) else { return try data(value) }
            return keyword == "multipleOf" ? wrapper.typed.value : bound
        }
    }

    /// The members of `enum` have to differ in value, which the decimal 2.5 and its double do not.
    /// The object is one of them only where documents keep it.
    private func enumMembers(_ value: MessagePackValue) -> [MessagePackValue] {
        var representations = TypeWrapper.representations(of: value)
        guard representations.count == 3 else { return representations }
        if convertsData { representations.removeLast() }
        if TypeWrapper.compare(representations[0], representations[1]) == 0 { representations.remove(at: 1) }
        return representations
    }

    // MARK: Pipelines and expressions

    mutating func expression(_ value: MessagePackValue) throws(JSONError) -> MessagePackValue {
        if TypeWrapper(value) != nil { return try data(value) }
        if value.arrayValue != nil { return try value.mapChildren { each throws(JSONError) in try expression(each) } }
        if let entries = value.mapValue, entries.count == 1, let name = entries[0].key.stringValue,
            let operands = entries[0].value.arrayValue, operands.count == 2, let rewritten = try comparison(name, operands)
        {
            return rewritten
        }
        return try value.mapValues { name, operand throws(JSONError) in
            switch name {
            case "$match": try resolve(operand, as: .filter)
            case "$elemMatch": try elementCondition(operand)
            case "$literal": try data(operand)
            case "$geoNear", "$graphLookup", "$textSearch", "$vectorSearch", "$hybridSearch":
                try operand.mapValues { option, value throws(JSONError) in
                    let isFilter = ["filter", "filters", "query", "restrictSearchWithMatch"].contains(option)
                    return try resolve(value, as: isFilter ? .filter : option == "like" ? .id : .expression)
                }
            default: try expression(operand)
            }
        }
    }

    /// A comparison with a constant that contains a wrapper; nil for any other expression.
    private mutating func comparison(_ name: String, _ operands: [MessagePackValue]) throws(JSONError) -> MessagePackValue? {
        guard ["$eq", "$ne", "$in", "$gt", "$gte", "$lt", "$lte", "$cmp"].contains(name) else { return .none }
        func call(_ name: String, _ operands: [MessagePackValue]) -> MessagePackValue { .map([.init(name, .array(operands))]) }
        func literals(_ value: MessagePackValue) -> [MessagePackValue] {
            TypeWrapper.representations(of: value).map { ["$literal": $0] }
        }
        let constants = operands.map(Self.constant)
        if name == "$in", constants[0] == .none {
            if let members = constants[1]?.arrayValue {
                return call(
                    name, [try expression(operands[0]), ["$literal": .array(members.flatMap(TypeWrapper.representations))]])
            }
            guard let members = operands[1].arrayValue else { return .none }
            var all: [MessagePackValue] = []
            for member in members {
                if let value = Self.constant(member) { all += literals(value) } else { all.append(try expression(member)) }
            }
            return call(name, [try expression(operands[0]), .array(all)])
        }
        guard let side = constants.firstIndex(where: { $0 != .none }), let value = constants[side], constants[1 - side] == .none
        else { return .none }
        // The other operand is evaluated, and written, once. A field stays visible to the planner.
        let isReference = operands[1 - side].stringValue?.hasPrefix("$") == true
        let other: MessagePackValue = isReference ? operands[1 - side] : "$$operand"
        let result: MessagePackValue
        switch name {
        case "$eq": result = call("$in", [other, .array(literals(value))])
        case "$ne": result = call("$not", [call("$in", [other, .array(literals(value))])])
        case "$in": result = call("$or", literals(value).map { call(name, [$0, other]) })
        default:
            guard let wrapper = TypeWrapper(value) else { return .none }
            func compare(_ operand: MessagePackValue, with representation: TypeWrapper.Representation) -> MessagePackValue {
                let bound: MessagePackValue = ["$literal": wrapper.value(representation)]
                return call(name, side == 0 ? [bound, operand] : [operand, bound])
            }
            let type: MessagePackValue = if case .uuid = wrapper.typed { "uuid" } else { .string("\(wrapper.typed.typeName)") }
            if wrapper.key != nil {
                result = compare(["$convert": ["input": other, "to": type, "onError": other, "onNull": other]], with: .typed)
            } else {
                let isTyped = call("$eq", [["$type": [other]], type])
                result = call("$cond", [isTyped, compare(other, with: .typed), compare(other, with: .converted)])
            }
        }
        return isReference ? result : ["$let": ["vars": ["operand": try expression(operands[1 - side])], "in": result]]
    }

    /// The value of an expression without fields, variables or operators, if it contains a wrapper.
    private static func constant(_ expression: MessagePackValue) -> MessagePackValue? {
        func isConstant(_ value: MessagePackValue) -> Bool {
            if let entries = value.mapValue, TypeWrapper(value) == nil {
                return entries.allSatisfy { isConstant($0.key) && isConstant($0.value) }
            }
            return value.arrayValue?.allSatisfy(isConstant) ?? (value.stringValue?.hasPrefix("$") != true)
        }
        guard let value = isConstant(expression) ? expression : expression["$literal"] else { return .none }
        return TypeWrapper.occurs(in: value) ? value : .none
    }
}
