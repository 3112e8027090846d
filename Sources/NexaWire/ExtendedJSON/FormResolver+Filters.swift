// Filters in which a form matches each of its readings:
//
//     {a: F}, {a: {$eq: F}}     {a: {$in: [converted, typed, F]}}, and $ne likewise with $nin
//     {a: {$gt: F}}             one bound for a decimal; otherwise the $or of both readings,
//                               because a bound matches only values of its own type

extension FormResolver {
    private typealias Entry = MessagePackValue.Entry

    /// A filter, or an array of filters.
    mutating func filter(_ filter: MessagePackValue) throws(JSONError) -> MessagePackValue {
        guard TypedForm.occurs(in: filter) else { return filter }
        if filter.arrayValue != nil { return try filter.mapChildren { each throws(JSONError) in try self.filter(each) } }
        guard TypedForm(filter) == nil, let entries = filter.mapValue else { return try data(filter) }
        hasConditions = true
        var (kept, conjuncts): ([Entry], [MessagePackValue]) = ([], [])
        for entry in entries {
            switch entry.key.stringValue ?? "" {
            case "$and" where entry.value.arrayValue?.isEmpty == false: conjuncts += try self.filter(entry.value).arrayValue ?? []
            case "$or", "$nor": kept.append(Entry(key: entry.key, value: try self.filter(entry.value)))
            case let name where name.hasPrefix("$") || !TypedForm.occurs(in: entry.value):
                kept.append(Entry(key: entry.key, value: try expression(entry.value)))
            default: kept += try condition(entry, &conjuncts)
            }
        }
        return .map(conjuncts.isEmpty ? kept : kept + [Entry("$and", .array(conjuncts))])
    }

    /// The condition of one field. What its own map of operators cannot express goes to `conjuncts`.
    private mutating func condition(_ field: Entry, _ conjuncts: inout [MessagePackValue]) throws(JSONError) -> [Entry] {
        func on(_ condition: MessagePackValue) -> MessagePackValue { .map([Entry(key: field.key, value: condition)]) }
        var own: [Entry] = []
        for entry in Self.operators(of: field.value) {
            let operand = entry.value
            switch TypedForm.occurs(in: operand) ? entry.key.stringValue : nil {
            case "$all" where operand.arrayValue?.allSatisfy { $0["$elemMatch"] == .none } == true:
                for member in operand.arrayValue ?? [] { conjuncts.append(try filter(on(member))) }
            case "$ne" where !Self.isMember(operand): conjuncts.append(["$nor": [try filter(on(["$eq": operand]))]])
            case "$not" where Self.hasOperators(operand):
                let negated = try filter(on(operand))
                if let inner = negated[field.key.stringValue ?? ""], negated.mapValue?.count == 1 {
                    conjuncts.append(on(["$not": inner]))
                } else {
                    conjuncts.append(["$nor": [negated]])
                }
            default: own.append(entry)
            }
        }
        guard !own.isEmpty else { return [] }
        let alternatives = try self.alternatives(own)
        if alternatives.count == 1 { return [Entry(key: field.key, value: alternatives[0])] }
        conjuncts.append(["$or": .array(alternatives.map(on))])
        return []
    }

    /// The operand of `$pull`, or of `$elemMatch` in a projection. Neither has room for an `$or` of
    /// operators, so a bound is converted.
    mutating func elementCondition(_ condition: MessagePackValue) throws(JSONError) -> MessagePackValue {
        guard TypedForm.occurs(in: condition) else { return condition }
        if Self.namesFields(condition) { return try resolve(condition, as: .filter) }
        let alternatives = try self.alternatives(Self.operators(of: condition))
        if alternatives.count > 1 { hasLostTypes = true }
        return alternatives[0]
    }

    /// One or two maps of operators, of which one has to hold.
    private mutating func alternatives(_ entries: [Entry]) throws(JSONError) -> [MessagePackValue] {
        [try operators(entries, .converted), try operators(entries, .typed)].distinct()
    }

    /// `reading` is for the operators that cannot take several values.
    private mutating func operators(_ entries: [Entry], _ reading: TypedForm.Reading) throws(JSONError) -> MessagePackValue {
        var result: [Entry] = []
        var excluded: [MessagePackValue] = []
        for entry in entries {
            var operand = entry.value
            let (name, form) = (entry.key.stringValue ?? "", TypedForm(operand))
            switch name {
            case "$nin" where operand.arrayValue?.isEmpty == false:
                excluded += members(operand.arrayValue ?? [])
                continue
            case _ where !TypedForm.occurs(in: operand): break
            case "$ne" where Self.isMember(operand):
                excluded += members([operand])
                continue
            case "$eq" where Self.isMember(operand) && !entries.contains { $0.key == "$in" }:
                result.append(Entry("$in", .array(members([operand]))))
                continue
            case "$in" where operand.arrayValue != nil: operand = .array(members(operand.arrayValue ?? []))
            case "$gt", "$gte", "$lt", "$lte":
                operand = form?.bound(isLower: name == "$gte" || name == "$lt") ?? TypedForm.resolving(operand, as: reading)
            case "$eq": operand = TypedForm.resolving(operand, as: reading)
            case "$regex" where form != nil, "$not" where form != nil: operand = TypedForm.resolving(operand, as: .typed)
            case "$elemMatch" where Self.namesFields(operand): operand = try resolve(operand, as: .filter)
            case "$elemMatch": operand = try operators(Self.operators(of: operand), reading)
            case "$all":
                operand = try operand.mapChildren { member throws(JSONError) in
                    Self.hasOperators(member)
                        ? try operators(member.mapValue ?? [], reading) : TypedForm.resolving(member, as: reading)
                }
            case "$not", "$ne":
                // The negation of an `$or` is an `$and`, for which an element's operators have no room.
                let inner = try alternatives(name == "$not" ? Self.operators(of: operand) : [Entry("$eq", operand)])
                guard inner.count == 1 else {
                    throw JSONError(message: "Extended JSON under '\(name)' is ambiguous here: keep types", line: 1, column: 1)
                }
                result.append(Entry("$not", inner[0]))
                continue
            // Coordinates, distances and divisors.
            default: operand = TypedForm.resolving(operand, as: .converted)
            }
            result.append(Entry(key: entry.key, value: operand))
        }
        guard !excluded.isEmpty else { return .map(result) }
        return .map(result.filter { $0 != Entry("$nin", []) } + [Entry("$nin", .array(excluded))])
    }

    /// The members of `$in` or `$nin`, where a regular expression is a pattern.
    private func members(_ values: [MessagePackValue]) -> [MessagePackValue] {
        values.flatMap { value -> [MessagePackValue] in
            guard let form = TypedForm(value) else { return TypedForm.readings(of: value) }
            if form.isRegex { return [form.typed.value] }
            return Array(TypedForm.readings(of: value).dropLast(storesFilters ? 1 : 0))
        }
    }

    /// Whether `$in` compares with the value as `$eq` does.
    private static func isMember(_ value: MessagePackValue) -> Bool { TypedForm(value)?.isRegex != true && !hasOperators(value) }

    private static func hasOperators(_ value: MessagePackValue) -> Bool {
        value.mapValue?.contains { $0.key.stringValue?.hasPrefix("$") == true } == true && TypedForm(value) == nil
    }

    /// Whether a condition on an element is a filter of its fields.
    private static func namesFields(_ condition: MessagePackValue) -> Bool {
        guard let name = condition.mapValue?.first?.key.stringValue else { return false }
        return !name.hasPrefix("$") || ["$and", "$or", "$nor"].contains(name)
    }

    /// A value on its own is short for an operator.
    private static func operators(of condition: MessagePackValue) -> [Entry] {
        if hasOperators(condition) { return condition.mapValue ?? [] }
        return [Entry(TypedForm(condition)?.isRegex == true ? "$regex" : "$eq", condition)]
    }
}
