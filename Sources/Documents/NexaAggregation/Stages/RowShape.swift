import CSupport
import NexaDocumentModel
import NexaQuery
import NexaWire

/// How `$project`, `$addFields` and `$unset` change a row: a tree of field names, each with what happens to the field.
///
///     {$project: {name: 1, "address.city": 1, total: {$add: [...]}}}     including: other fields are dropped
///     {$project: {secret: 0}}   {$unset: "secret"}                        other fields stay
///     {$addFields: {"address.full": "..."}}                               the same
///
/// A path leads through maps, and through each map of an array. A computed field whose value is missing is left out.
final class RowShape {
    enum Action {
        case keep, drop
        case compute(Int32)
        case enter(RowShape)
    }

    struct Field {
        /// As MessagePack text, with its header.
        let nameValue: [UInt8]
        let name: [UInt8]
        var action: Action
    }

    let isIncluding: Bool
    /// False: an array on a path is replaced by a map, like a scalar.
    private let entersArrays: Bool
    private(set) var fields: [Field] = []
    /// Positions in `fields` by name. Without it, a stage of many fields takes quadratic time.
    private var positions: [[UInt8]: Int] = [:]
    /// Up to this many fields, a linear search is faster than `positions` and does not allocate.
    private static let linearCountMax: Int = 64
    /// Whether values are computed here or further down: then the maps of the path are created where they are missing.
    private(set) var isComputing = false

    init(isIncluding: Bool, entersArrays: Bool = true) {
        self.isIncluding = isIncluding
        self.entersArrays = entersArrays
    }

    /// The shape that changes exactly one field: the output of `$lookup`, or a field of `$unwind`.
    convenience init(_ action: Action, at path: [ArraySlice<UInt8>]) {
        self.init(isIncluding: false, entersArrays: false)
        _ = insert(path, action)
    }

    /// Adds a path; false if the shape has it already, or has a path that begins with it or that it begins with.
    func insert(_ path: [ArraySlice<UInt8>], _ action: Action) -> Bool {
        if case .compute = action { isComputing = true }
        let name = Array(path[0])
        let known: Int? = positions[name]
        guard path.count > 1 else {
            if known != nil { return false }
            append(name, action)
            return true
        }
        if let known {
            guard case .enter(let inner) = fields[known].action else { return false }
            return inner.insert(Array(path[1...]), action)
        }
        let inner = RowShape(isIncluding: isIncluding, entersArrays: entersArrays)
        append(name, .enter(inner))
        return inner.insert(Array(path[1...]), action)
    }

    private func append(_ name: [UInt8], _ action: Action) {
        let text = OutputBytes(capacity: name.count + 8)
        name.withUnsafeBytes { text.writeString(bytes: $0) }
        positions[name] = fields.count
        fields.append(Field(nameValue: withExtendedLifetime(text) { Array(text.bytes) }, name: name, action: action))
    }

    // MARK: Application

    /// Appends `map`, a part of `row`, in its new shape. `map` without bytes: it does not exist yet, and gets only computed
    /// fields.
    func apply(
        to map: ValueBytes, of row: ValueBytes, _ program: ExpressionProgram, into output: RowBuffer
    ) throws(DocumentError) {
        let entries = FieldWalk(map)
        try program.work.note(map.count)
        try output.reserve()
        // Which of many fields the map has: a search for each would take quadratic time.
        var present: [Bool] = fields.count > Self.linearCountMax ? Array(repeating: false, count: fields.count) : []
        let mark = MapHeaderMark(output.output, countMax: (entries?.fieldCount ?? 0) + fields.count)
        var count = 0
        if var walk = entries {
            while walk.next() {
                if !present.isEmpty { try program.work.note() }
                guard let field = find(walk.name) else {
                    if isIncluding { continue }
                    try output.append(walk.entry)
                    count += 1
                    continue
                }
                if !present.isEmpty { present[field] = true }
                switch fields[field].action {
                case .keep:
                    try output.append(walk.entry)
                    count += 1
                case .drop: break
                case .compute(let expression):
                    // An including shape writes its computed fields behind all kept ones, in the second loop.
                    if !isIncluding { count += try compute(expression, fields[field], row, program, output) }
                case .enter(let inner):
                    let start = output.byteCount
                    try output.append(fields[field].nameValue)
                    if try inner.enter(walk.value, of: row, program, into: output) {
                        count += 1
                    } else {
                        output.output.truncate(to: start)
                    }
                }
            }
        }
        guard isComputing else { return mark.patch(output.output, count: count) }
        for (index, field) in fields.enumerated() {
            var isPresent: Bool { present.isEmpty ? Self.has(map, field) : present[index] }
            // `has` searches the whole map.
            try program.work.note(present.isEmpty ? map.count : 0)
            switch field.action {
            case .keep, .drop: continue
            case .compute(let expression):
                if isIncluding || !isPresent { count += try compute(expression, field, row, program, output) }
            case .enter(let inner):
                guard inner.isComputing, !isPresent else { continue }
                try output.append(field.nameValue)
                try inner.apply(to: .none, of: row, program, into: output)
                count += 1
            }
        }
        mark.patch(output.output, count: count)
    }

    /// Appends the value of a field that the path leads into; false if nothing is left of it.
    private func enter(
        _ value: ValueBytes, of row: ValueBytes, _ program: ExpressionProgram, into output: RowBuffer
    ) throws(DocumentError) -> Bool {
        if value.isArray, entersArrays {
            try output.reserve()
            let start = output.output.writeOpenArrayHeader()
            var count = 0
            var elements = ElementWalk(value)
            while let element = elements.next() {
                try program.work.note()
                if try enter(element, of: row, program, into: output) { count += 1 }
            }
            output.output.patchArrayHeader(at: start, count: count)
        } else if value.isMap || isComputing {
            try apply(to: value, of: row, program, into: output)
        } else if isIncluding {
            return false
        } else {
            try output.append(value)
        }
        return true
    }

    /// Appends the field if its value is not missing, and answers how many fields were appended: 1 or 0.
    private func compute(
        _ expression: Int32, _ field: Field, _ row: ValueBytes, _ program: ExpressionProgram, _ output: RowBuffer
    ) throws(DocumentError) -> Int {
        let value = try program.evaluate(expression, row)
        guard value.count > 0 else { return 0 }
        guard output.byteCount + value.count <= OutputStage.rowByteCountMax else { throw OutputStage.rowTooLarge }
        try output.append(field.nameValue)
        try output.append(value)
        return 1
    }

    private func find(_ name: UnsafeRawBufferPointer) -> Int? {
        if fields.count > Self.linearCountMax { return positions[Array(name)] }
        for index in 0..<fields.count where fields[index].name.count == name.count {
            if fields[index].name.withUnsafeBytes({ areEqual($0, name) }) { return index }
        }
        return nil
    }

    private static func has(_ map: ValueBytes, _ field: Field) -> Bool {
        map.count > 0
            && field.name.span.withUnsafeBytes {
                nexa_mp_map_find(map.baseAddress, map.count, $0.baseAddress, $0.count).ptr != nil
            }
    }
}

/// `$project`, `$addFields`, `$set`, `$unset`
final class ShapeStage: RewritingStage {
    private let shape: RowShape

    init(_ shape: RowShape, _ program: ExpressionProgram, stage number: Int, _ work: WorkClock) {
        self.shape = shape
        super.init(program, stage: number, work)
    }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        program.begin(stage: number)
        try shape.apply(to: row, of: row, program, into: made)
        return try handOn()
    }
}
