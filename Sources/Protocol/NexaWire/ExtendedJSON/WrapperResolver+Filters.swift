// Filters in which a wrapper matches each of its representations:
//
//     {a: F}, {a: {$eq: F}}     {a: {$in: [converted, typed, F]}}, and $ne likewise with $nin
//     {a: {$gt: F}}             {a: {$_anyOf: [[{$gt: converted}, {$gt: typed}]]}}

extension WrapperResolver {
    private typealias Entry = MessagePackValue.Entry

    /// A filter, or an array of filters.
    mutating func filter(_ filter: MessagePackValue) throws(JSONError) -> MessagePackValue {
        guard TypeWrapper.occurs(in: filter) else { return filter }
        if filter.arrayValue != nil { return try filter.mapChildren { each throws(JSONError) in try self.filter(each) } }
        guard TypeWrapper(filter) == nil else { return try data(filter) }
        hasConditions = true
        return try filter.mapValues { name, operand throws(JSONError) in
            if ["$and", "$or", "$nor"].contains(name) { return try self.filter(operand) }
            return name.hasPrefix("$") ? try expression(operand) : try condition(operand)
        }
    }

    /// The operand of `$elemMatch` or `$pull`: a filter of the element's fields, or a condition.
    mutating func elementCondition(_ operand: MessagePackValue) throws(JSONError) -> MessagePackValue {
        guard let name = operand.mapValue?.first?.key.stringValue, !name.hasPrefix("$") || ["$and", "$or", "$nor"].contains(name)
        else { return try condition(operand) }
        return try resolve(operand, as: .filter)
    }

    /// The condition on a field: operators, or a value that is short for one.
    private mutating func condition(_ condition: MessagePackValue) throws(JSONError) -> MessagePackValue {
        guard TypeWrapper.occurs(in: condition) else { return condition }
        if let wrapper = TypeWrapper(condition), wrapper.isRegex { return wrapper.typed.value }
        let entries = Self.hasOperators(condition) ? condition.mapValue ?? [] : [Entry("$eq", condition)]
        var result: [Entry] = []
        // Conjunctive normal wrapper, for what has no room in `result`.
        var clauses: [[Entry]] = []
        func add(_ name: String, _ operand: MessagePackValue, replacing original: Entry) {
            let isTaken = original.key != .string(name) && entries.contains { $0.key == .string(name) }
            if isTaken { clauses.append([Entry(name, operand)]) } else { result.append(Entry(name, operand)) }
        }
        for entry in entries {
            var operand = entry.value
            let (name, wrapper) = (entry.key.stringValue ?? "", TypeWrapper(operand))
            switch name {
            case _ where !TypeWrapper.occurs(in: operand): break
            case "$eq" where Self.isMember(operand), "$ne" where Self.isMember(operand):
                add(name == "$eq" ? "$in" : "$nin", members([operand]), replacing: entry)
                continue
            case "$eq":
                clauses.append(TypeWrapper.representations(of: operand).map { Entry(name, $0) })
                continue
            case "$ne":
                clauses += TypeWrapper.representations(of: operand).map { [Entry("$not", ["$eq": $0])] }
                continue
            case "$gt", "$gte", "$lt", "$lte":
                guard let wrapper, storesFilters || wrapper.equalsConversion,
                    let bound = wrapper.bound(isLower: name == "$gte" || name == "$lt")
                else {
                    clauses.append([.converted, .typed].map { Entry(name, TypeWrapper.resolving(operand, as: $0)) })
                    continue
                }
                operand = bound
            case "$all" where operand.arrayValue?.contains(where: Self.hasOperators) == false:
                clauses += (operand.arrayValue ?? []).map { [Entry("$in", members([$0]))] }
                continue
            case "$all": operand = try operand.mapChildren { member throws(JSONError) in try self.condition(member) }
            case "$in", "$nin": operand = operand.arrayValue.map(members) ?? operand
            case "$not" where Self.hasOperators(operand): operand = try self.condition(operand)
            case "$not", "$regex": operand = TypeWrapper.resolving(operand, as: .typed)
            case "$elemMatch": operand = try elementCondition(operand)
            // Coordinates, distances and divisors.
            default: operand = TypeWrapper.resolving(operand, as: .converted)
            }
            result.append(Entry(key: entry.key, value: operand))
        }
        guard !clauses.isEmpty else { return .map(result) }
        if storesFilters { return try data(condition) }
        return .map(result + [Entry("$_anyOf", .array(clauses.map { .array($0.map { .map([$0]) }) }))])
    }

    /// The operand of `$in` or `$nin`, in which a regular expression is a pattern.
    private func members(_ values: [MessagePackValue]) -> MessagePackValue {
        .array(
            values.distinct().flatMap { value -> [MessagePackValue] in
                guard let wrapper = TypeWrapper(value) else { return TypeWrapper.representations(of: value) }
                return wrapper.isRegex ? [wrapper.typed.value] : wrapper.representations.dropLast(storesFilters ? 1 : 0)
            })
    }

    /// Whether `$in` compares with the value as `$eq` does.
    private static func isMember(_ value: MessagePackValue) -> Bool {
        TypeWrapper(value)?.isRegex != true && !hasOperators(value)
    }

    private static func hasOperators(_ value: MessagePackValue) -> Bool {
        value.mapValue?.contains { $0.key.stringValue?.hasPrefix("$") == true } == true && TypeWrapper(value) == nil
    }
}
