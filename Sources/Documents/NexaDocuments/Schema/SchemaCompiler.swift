import NexaDocumentModel
import NexaWire

/// Checks a `$jsonSchema` and compiles it. An error names the keyword and its place in the schema.
struct SchemaCompiler {
    private typealias Rule = (rule: Schema.Rule, keyword: String, demand: String)

    /// Subschemas within each other: evaluation is recursive.
    private static let depthMax: Int = 32
    private static let keywords: Set<String> = [
        "additionalItems", "additionalProperties", "allOf", "anyOf", "bsonType", "dependencies", "description", "enum",
        "exclusiveMaximum", "exclusiveMinimum", "items", "maxItems", "maxLength", "maxProperties", "maximum", "minItems",
        "minLength", "minProperties", "minimum", "multipleOf", "not", "oneOf", "pattern", "patternProperties", "properties",
        "required", "title", "type", "uniqueItems",
    ]
    /// The names of `type`, with those of `bsonType` for them.
    private static let jsonTypes: [String: String] = [
        "array": "array", "boolean": "bool", "null": "null", "number": "number", "object": "object", "string": "string",
    ]

    private var program = Schema.Program()
    /// Indexes of `program.conditions`, by their MessagePack.
    private var knownConditions: [[UInt8]: Int] = [:]
    private var patternCount: Int = 0
    private var place: [String] = ["$jsonSchema"]
    private var depth: Int = 0

    static func compile(_ schema: MessagePackValue) throws(DocumentError) -> Schema {
        var compiler = SchemaCompiler()
        if schema["enum"] != nil { throw compiler.refusal("enum", "is not supported for a whole document") }
        let root: Schema.Node = try compiler.node(schema, at: [])
        return Schema(compiler.program, root: root)
    }

    private mutating func node(_ schema: MessagePackValue, at steps: [String]) throws(DocumentError) -> Schema.Node {
        let outer: [String] = place
        (place, depth) = (place + steps, depth + 1)
        defer { (place, depth) = (outer, depth - 1) }
        guard let entries = schema.mapValue else { throw Validator.refusal("'\(shownPlace)' must be a map: a schema") }
        guard depth <= Self.depthMax else { throw Validator.refusal("Schemas can be nested at most \(Self.depthMax) deep") }
        var seen: Set<String> = []
        for keyword in entries.map({ $0.key.stringValue ?? "" }) {
            guard Self.keywords.contains(keyword) else { throw refusal(keyword, "is not a supported keyword") }
            guard seen.insert(keyword).inserted else { throw refusal(keyword, "is given twice") }
        }
        for keyword in ["title", "description"] where (schema[keyword] ?? "").stringValue == nil {
            throw refusal(keyword, "must be a string")
        }
        var rules: [Rule] = try typeRules(schema)
        rules += try valueRules(schema)
        rules += try sizeRules(schema)
        rules += try objectRules(schema)
        rules += try arrayRules(schema)
        rules += try logicalRules(schema)
        return add(rules)
    }

    private mutating func add(_ rules: [Rule]) -> Schema.Node {
        program.explanations += rules.map { ($0.keyword, $0.demand) }
        return Self.append(rules.map(\.rule), to: &program.rules)
    }

    // MARK: Keywords

    private mutating func typeRules(_ schema: MessagePackValue) throws(DocumentError) -> [Rule] {
        if schema["type"] != nil, schema["bsonType"] != nil { throw refusal("type", "cannot be combined with 'bsonType'") }
        let keyword: String = schema["type"] == nil ? "bsonType" : "type"
        guard let given = schema[keyword] else { return [] }
        let names: [String] = try distinctStrings(given.arrayValue == nil ? [given] : given, keyword)
        var types: ValueTypes = []
        for name in names {
            let bsonName: String = keyword == "type" ? Self.jsonTypes[name] ?? "" : name
            guard let named = ValueTypes(name: bsonName) else {
                let advice: String = name == "integer" ? ": use bsonType 'int' or 'long'" : ""
                throw refusal(keyword, "has the unsupported type '\(printable(name, characterCountMax: 50))'\(advice)")
            }
            types.formUnion(named)
        }
        return [(.type(types), keyword, "must be of type \(names.joined(separator: " or "))")]
    }

    private mutating func valueRules(_ schema: MessagePackValue) throws(DocumentError) -> [Rule] {
        var rules: [Rule] = []
        if let list = schema["enum"] {
            let bytes: [UInt8] = list.encoded()
            guard list.arrayValue?.isEmpty == false,
                bytes.withUnsafeBytes({ try? SchemaEquality.areDistinct($0, WriteBudget()) }) == true
            else { throw refusal("enum", "must be an array of one or more distinct values") }
            rules.append((.oneOfValues(Self.append(bytes, to: &program.pool)), "enum", "must be one of \(Self.shown(list))"))
        }
        for (keyword, flag, beyond) in [("minimum", "exclusiveMinimum", Int32(-1)), ("maximum", "exclusiveMaximum", 1)] {
            let isExclusive: Bool = try self.flag(schema, flag)
            guard let limit = schema[keyword] else {
                if schema[flag] != nil { throw refusal(flag, "needs '\(keyword)' beside it") }
                continue
            }
            let bytes: [UInt8] = limit.encoded()
            guard bytes.withUnsafeBytes(ValueTypes.number.includes), limit.doubleValue?.isNaN != true else {
                throw refusal(keyword, "must be a number")
            }
            let relation: String = isExclusive ? (beyond < 0 ? "above" : "below") : (beyond < 0 ? "at least" : "at most")
            let rule: Schema.Rule = .limit(Self.append(bytes, to: &program.pool), beyond: beyond, isExclusive: isExclusive)
            rules.append((rule, keyword, "must be \(relation) \(Self.shown(limit))"))
        }
        if let given = schema["multipleOf"] {
            let bytes: [UInt8] = given.encoded()
            guard bytes.withUnsafeBytes({ UpdateNumber($0)?.asDouble }) ?? 0 > 0,
                let divisor = bytes.withUnsafeBytes(SchemaNumber.init), divisor.isFinite
            else { throw refusal("multipleOf", "must be a positive number") }
            rules.append((.multipleOf(divisor), "multipleOf", "must be a multiple of \(Self.shown(given))"))
        }
        if let given = schema["pattern"] {
            rules.append((.pattern(condition: try pattern(given, "pattern")), "pattern", "must match \(Self.shown(given))"))
        }
        return rules
    }

    private func sizeRules(_ schema: MessagePackValue) throws(DocumentError) -> [Rule] {
        var rules: [Rule] = []
        let sizes: [(String, MessagePackKind, String)] = [
            ("Length", .string, "character"), ("Items", .array, "element"), ("Properties", .map, "field"),
        ]
        for (name, kind, unit) in sizes {
            for isMinimum in [true, false] {
                let keyword: String = (isMinimum ? "min" : "max") + name
                guard let given = schema[keyword] else { continue }
                guard let count = given.intValue.map({ Int($0) }) ?? given.doubleValue.flatMap(Int.init(exactly:)), count >= 0
                else { throw refusal(keyword, "must be a non-negative integer") }
                let demand: String = "must have at \(isMinimum ? "least" : "most") \(count) \(unit)\(count == 1 ? "" : "s")"
                rules.append((.size(of: kind, isMinimum ? count...Int.max : 0...count), keyword, demand))
            }
        }
        return rules
    }

    private mutating func objectRules(_ schema: MessagePackValue) throws(DocumentError) -> [Rule] {
        var rules: [Rule] = []
        if let names = schema["required"] { rules = try requirements(names, "required", "is missing") }
        var named: [(name: Schema.Slice, node: Schema.Node)] = []
        let properties: [(name: String, value: MessagePackValue)] = try members(schema, "properties").sorted {
            $0.name.utf8.count == $1.name.utf8.count
                ? $0.name.utf8.lexicographicallyPrecedes($1.name.utf8) : $0.name.utf8.count < $1.name.utf8.count
        }
        for (name, value) in properties {
            named.append((try field(name, "properties"), try node(value, at: ["properties", name])))
        }
        var matched: [(condition: Int, node: Schema.Node)] = []
        for (text, value) in try members(schema, "patternProperties") {
            matched.append((try pattern(.string(text), "patternProperties"), try node(value, at: ["patternProperties", text])))
        }
        let other: Schema.Node = try additional(schema, "additionalProperties")
        if !named.isEmpty || !matched.isEmpty || !other.isEmpty {
            let rule: Schema.Rule = .fields(
                named: Self.append(named, to: &program.properties), matched: Self.append(matched, to: &program.patterns),
                other: other)
            rules.append((rule, "properties", ""))
        }
        for (name, value) in try members(schema, "dependencies") {
            let demand: String = "is missing, but '\(printable(name, characterCountMax: 100))' requires it"
            let node: Schema.Node =
                value.arrayValue == nil
                ? try node(value, at: ["dependencies", name]) : add(try requirements(value, "dependencies", demand))
            rules.append((.dependency(try field(name, "dependencies"), node), "dependencies", ""))
        }
        return rules
    }

    private mutating func arrayRules(_ schema: MessagePackValue) throws(DocumentError) -> [Rule] {
        var rules: [Rule] = []
        // It applies only beside an array in `items`, but must be valid in any case.
        let other: Schema.Node = try additional(schema, "additionalItems")
        if let list = schema["items"]?.arrayValue {
            rules.append((.elements(first: try nodes(list, "items"), other: other), "items", ""))
        } else if let each = schema["items"] {
            rules.append((.elements(first: 0..<0, other: try node(each, at: ["items"])), "items", ""))
        }
        if try flag(schema, "uniqueItems") { rules.append((.uniqueElements, "uniqueItems", "must not have equal elements")) }
        return rules
    }

    private mutating func logicalRules(_ schema: MessagePackValue) throws(DocumentError) -> [Rule] {
        var rules: [Rule] = []
        for keyword in ["allOf", "anyOf", "oneOf"] {
            guard let given = schema[keyword] else { continue }
            guard let list = given.arrayValue, !list.isEmpty else {
                throw refusal(keyword, "must be an array of one or more schemas")
            }
            let choices: Range<Int> = try nodes(list, keyword)
            switch keyword {
            case "allOf": rules += program.nodes[choices].map { (.all($0), keyword, "") }
            case "anyOf": rules.append((.some(choices, 1...Int.max), keyword, "must match at least one of the schemas"))
            default: rules.append((.some(choices, 1...1), keyword, "must match exactly one of the schemas"))
            }
        }
        if let given = schema["not"] {
            let negated: Schema.Node = try node(given, at: ["not"])
            rules.append((.some(Self.append([negated], to: &program.nodes), 0...0), "not", "must not match \(Self.shown(given))"))
        }
        return rules
    }

    // MARK: Operands

    private mutating func nodes(_ schemas: [MessagePackValue], _ keyword: String) throws(DocumentError) -> Range<Int> {
        var compiled: [Schema.Node] = []
        for (index, schema) in schemas.enumerated() { compiled.append(try node(schema, at: [keyword, "\(index)"])) }
        return Self.append(compiled, to: &program.nodes)
    }

    /// The node for a keyword that takes a schema or a Boolean.
    private mutating func additional(_ schema: MessagePackValue, _ keyword: String) throws(DocumentError) -> Schema.Node {
        switch schema[keyword] ?? true {
        case .bool(let isAllowed): add(isAllowed ? [] : [(.never, keyword, "is not allowed")])
        case let given: try node(given, at: [keyword])
        }
    }

    private mutating func requirements(
        _ list: MessagePackValue, _ keyword: String, _ demand: String
    ) throws(DocumentError) -> [Rule] {
        var rules: [Rule] = []
        for name in try distinctStrings(list, keyword) { rules.append((.required(try field(name, keyword)), keyword, demand)) }
        return rules
    }

    /// MongoDB takes a name with a dot for a path in some keywords and for a name in others.
    private mutating func field(_ name: String, _ keyword: String) throws(DocumentError) -> Schema.Slice {
        guard !name.isEmpty, !name.utf8.contains(UInt8(ascii: ".")) else {
            throw refusal(
                keyword, "does not support the name \(Self.shown(.string(name))): describe nested fields with nested 'properties'"
            )
        }
        return Self.append(Array(name.utf8), to: &program.pool)
    }

    private mutating func pattern(_ text: MessagePackValue, _ keyword: String) throws(DocumentError) -> Int {
        guard text.stringValue != nil else { throw refusal(keyword, "must be a string") }
        let (countBefore, countMax): (Int, Int) = (program.conditions.count, 2 * FilterLimits().patternCountMax)
        let index: Int
        do throws(DocumentError) { index = try condition(["$regex": text]) } catch {
            throw refusal(keyword, "is not usable: \(error.message)")
        }
        patternCount += program.conditions.count - countBefore
        guard patternCount <= countMax else { throw Validator.refusal("A schema has at most \(countMax) different patterns") }
        return index
    }

    private mutating func condition(_ operators: MessagePackValue) throws(DocumentError) -> Int {
        if let known = knownConditions[operators.encoded()] { return known }
        program.conditions.append(try Self.filter(operators))
        knownConditions[operators.encoded()] = program.conditions.count - 1
        return program.conditions.count - 1
    }

    private static func filter(_ operators: MessagePackValue) throws(DocumentError) -> CompiledFilter {
        let (bytes, path): ([UInt8], [UInt8]) = (operators.encoded(), Array("value".utf8))
        return try bytes.span.withUnsafeBytes { bytes throws(DocumentError) in
            try path.span.withUnsafeBytes { path throws(DocumentError) in try CompiledFilter.compile(condition: bytes, path: path)
            }
        }
    }

    private func members(
        _ schema: MessagePackValue, _ keyword: String
    ) throws(DocumentError) -> [(name: String, value: MessagePackValue)] {
        guard let entries = (schema[keyword] ?? [:]).mapValue else { throw refusal(keyword, "must be a map") }
        if !entries.isEmpty { _ = try distinctStrings(.array(entries.map(\.key)), keyword) }
        return entries.map { ($0.key.stringValue ?? "", $0.value) }
    }

    private func distinctStrings(_ list: MessagePackValue, _ keyword: String) throws(DocumentError) -> [String] {
        let names: [String] = list.arrayValue?.compactMap(\.stringValue) ?? []
        guard !names.isEmpty, Set(names.map { Array($0.utf8) }).count == list.arrayValue?.count else {
            throw refusal(keyword, "must list one or more distinct names")
        }
        return names
    }

    private func flag(_ schema: MessagePackValue, _ keyword: String) throws(DocumentError) -> Bool {
        guard let flag = (schema[keyword] ?? false).boolValue else { throw refusal(keyword, "must be true or false") }
        return flag
    }

    private static func append<Element>(_ elements: [Element], to list: inout [Element]) -> Range<Int> {
        list += elements
        return list.count - elements.count..<list.count
    }

    // MARK: Errors

    private var shownPlace: String { printable(place.joined(separator: "."), characterCountMax: 300) }

    private static func shown(_ value: MessagePackValue) -> String { printable(JSONText.write(value), characterCountMax: 200) }

    private func refusal(_ keyword: String, _ reason: String) -> DocumentError {
        Validator.refusal("'\(printable(keyword, characterCountMax: 100))' in '\(shownPlace)' \(reason)")
    }
}
