import NexaDocumentModel
import NexaWire

/// Decides whether a pipeline sets a server time at the top level of what it writes.
///
/// It follows the field back from the last stage, because a stage can make a nested object the root.
/// A `sources` function returns the paths of its input from which the time may come. Arrays are
/// transparent, as they are to `$unwind`.
struct TimeAssignment {
    private typealias Path = [String]

    /// Each stage can multiply the paths. Beyond this many, the time counts as set.
    private static let pathCountMax: Int = 256
    /// The options from which an operator takes its result.
    private static let resultOptions: [String: Set<String>] = [
        "$cond": ["then", "else"], "$map": ["input", "in"], "$reduce": ["input", "initialValue", "in"], "$filter": ["input"],
        "$sortArray": ["input"], "$firstN": ["input"], "$lastN": ["input"], "$top": ["output"], "$bottom": ["output"],
        "$topN": ["output"], "$bottomN": ["output"], "$shift": ["output", "default"],
    ]

    private let name: String
    private var isFound: Bool = false

    private init(_ name: String) { self.name = name }

    /// A copy of the field to itself is no assignment. `pipeline` has been compiled.
    static func exists(of name: String, in pipeline: ValueBytes) -> Bool {
        var search = TimeAssignment(name)
        _ = search.sources(of: [[name]], pipeline: pipeline)
        return search.isFound
    }

    private mutating func sources(of outputs: Set<Path>, pipeline: ValueBytes) -> Set<Path> {
        var paths: Set<Path> = outputs
        for stage in Self.elements(pipeline).reversed() {
            guard let entry = Self.entries(stage).first else { continue }
            paths = sources(of: paths, stage: entry.name, entry.value)
            if paths.count > Self.pathCountMax { isFound = true }
            if isFound { return [] }
        }
        return paths
    }

    private mutating func sources(of paths: Set<Path>, stage: String, _ operand: ValueBytes) -> Set<Path> {
        var result: Set<Path> = []
        switch stage {
        case "$addFields", "$set", "$project", "$setWindowFields":
            let fields: ValueBytes = stage == "$setWindowFields" ? Self.option("output", operand) : operand
            for path in paths {
                result.formUnion(sources(of: path, object: fields))
                if Self.keeps(path, fields, isProjection: stage == "$project") { result.insert(path) }
            }
        case "$group", "$bucket", "$bucketAuto":
            let fields: ValueBytes = stage == "$group" ? operand : Self.option("output", operand)
            for path in paths { result.formUnion(sources(of: path, object: fields)) }
        case "$replaceRoot", "$replaceWith":
            let root: ValueBytes = stage == "$replaceWith" ? operand : Self.option("newRoot", operand)
            for path in paths { result.formUnion(sources(of: path, expression: root)) }
        case "$unset":
            let names: [ValueBytes] = operand.isArray ? Self.elements(operand) : [operand]
            let removed: [Path] = names.map { Self.segments($0.textBytes?.text ?? "") }
            result = paths.filter { path in !removed.contains { path.starts(with: $0) } }
        case "$facet":
            for entry in Self.entries(operand) {
                result.formUnion(sources(of: Self.rests(of: paths, below: [entry.name]), pipeline: entry.value))
            }
        case "$lookup":
            let field: Path = Self.segments(Self.option("as", operand).textBytes?.text ?? "")
            _ = sources(of: Self.rests(of: paths, below: field), pipeline: Self.option("pipeline", operand))
            result = paths.filter { !$0.starts(with: field) }
        case "$unionWith":
            _ = sources(of: paths, pipeline: Self.option("pipeline", operand))
            result = paths
        case "$merge": result = paths.union(sources(of: paths, pipeline: Self.option("whenMatched", operand)))
        default: result = paths
        }
        return result
    }

    /// `path` is within the result of `expression`.
    private mutating func sources(of path: Path, expression: ValueBytes) -> Set<Path> {
        guard !expression.isEmpty, !Self.isFlag(expression) else { return [] }
        let text: String? = expression.textBytes?.text
        if path.isEmpty {
            if text == "$\(name)" || text == "$$ROOT.\(name)" || text == "$$CURRENT.\(name)" { return [[name]] }
            if text != "$$REMOVE" { isFound = true }
            return []
        }
        if let text {
            guard text.hasPrefix("$") else { return [] }
            let source: Path = Self.segments(String(text.dropFirst())) + path
            guard text.hasPrefix("$$") else { return [source] }
            return ["$ROOT", "$CURRENT", "$new"].contains(source[0]) ? [Array(source.dropFirst())] : []
        }
        if expression.isArray { return sources(of: path, anyOf: Self.elements(expression)) }
        guard PipelineFields.isOperator(expression), let call = Self.entries(expression).first else {
            return sources(of: path, object: expression)
        }
        return sources(of: path, call: call.name, call.value)
    }

    private mutating func sources(of path: Path, call: String, _ operand: ValueBytes) -> Set<Path> {
        switch call {
        case "$setField", "$unsetField":
            guard Self.constant(Self.option("field", operand)) == path[0] else {
                return sources(of: path, expression: Self.option("input", operand))
            }
            return sources(of: Array(path.dropFirst()), expression: Self.option("value", operand))
        case "$getField":
            guard let field = Self.constant(operand) ?? Self.constant(Self.option("field", operand)) else { return [] }
            let (input, inner): (ValueBytes, Path) = (Self.option("input", operand), [field] + path)
            return input.isEmpty ? [inner] : sources(of: inner, expression: input)
        case "$arrayToObject":
            if path.count == 1, Self.hasPair(name, operand) { isFound = true }
            return [path]
        case "$switch":
            let results: [ValueBytes] = Self.elements(Self.option("branches", operand)).map { Self.option("then", $0) }
            return sources(of: path, anyOf: results + [Self.option("default", operand)])
        case "$let":
            let values: [ValueBytes] = Self.entries(Self.option("vars", operand)).map { $0.value }
            return sources(of: path, anyOf: values + [Self.option("in", operand)])
        default:
            guard let options = Self.resultOptions[call], !operand.isArray else { return sources(of: path, expression: operand) }
            return sources(of: path, anyOf: Self.entries(operand).filter { options.contains($0.name) }.map { $0.value })
        }
    }

    private mutating func sources(of path: Path, anyOf expressions: [ValueBytes]) -> Set<Path> {
        var result: Set<Path> = []
        for expression in expressions { result.formUnion(sources(of: path, expression: expression)) }
        return result
    }

    private mutating func sources(of path: Path, object: ValueBytes) -> Set<Path> {
        var result: Set<Path> = []
        for entry in Self.entries(object) {
            let field: Path = Self.segments(entry.name)
            guard path.starts(with: field) else { continue }
            result.formUnion(sources(of: Array(path.dropFirst(field.count)), expression: entry.value))
        }
        return result
    }

    /// Whether a stage with these fields may leave `path` as it is.
    private static func keeps(_ path: Path, _ fields: ValueBytes, isProjection: Bool) -> Bool {
        var (isNamed, isInclusion): (Bool, Bool) = (false, false)
        for entry in entries(fields) {
            let field: Path = segments(entry.name)
            let isIncluded: Bool = isFlag(entry.value) && entry.value.isTrue
            if field == path { return isIncluded }
            if field.first == path.first { isNamed = true }
            if entry.name != "_id", isIncluded || entry.value.textBytes != nil { isInclusion = true }
        }
        return isNamed || !isProjection || !isInclusion
    }

    private static func rests(of paths: Set<Path>, below field: Path) -> Set<Path> {
        var result: Set<Path> = []
        for path in paths where path.count > field.count && path.starts(with: field) {
            result.insert(Array(path.dropFirst(field.count)))
        }
        return result
    }

    /// Whether `{k: name, v}` or a list with `[name, v]` occurs within `value`.
    private static func hasPair(_ name: String, _ value: ValueBytes) -> Bool {
        if constant(option("k", value)) == name { return true }
        for element in elements(value) {
            let pair: [ValueBytes] = elements(element)
            if (pair.count == 2 && constant(pair[0]) == name) || hasPair(name, element) { return true }
        }
        return entries(value).contains { hasPair(name, $0.value) }
    }

    private static func constant(_ expression: ValueBytes) -> String? {
        guard !expression.isEmpty else { return nil }
        return (expression.isMap ? option("$literal", expression) : expression).textBytes?.text
    }

    private static func isFlag(_ value: ValueBytes) -> Bool { value.kind == .bool || UpdateNumber(value) != nil }

    private static func segments(_ path: String) -> Path { path.split(separator: ".").map { String($0) } }

    private static func option(_ key: StaticString, _ options: ValueBytes) -> ValueBytes {
        guard options.isMap, let value = findValue(key, in: options) else { return ValueBytes(start: nil, count: 0) }
        return value
    }

    private static func elements(_ array: ValueBytes) -> [ValueBytes] {
        guard array.isArray else { return [] }
        var walk = ElementWalk(array)
        var result: [ValueBytes] = []
        while let element = walk.next() { result.append(element) }
        return result
    }

    private static func entries(_ map: ValueBytes) -> [(name: String, value: ValueBytes)] {
        guard var walk = FieldWalk(map) else { return [] }
        var result: [(name: String, value: ValueBytes)] = []
        while walk.next() { result.append((name: walk.name.text, value: walk.value)) }
        return result
    }
}
