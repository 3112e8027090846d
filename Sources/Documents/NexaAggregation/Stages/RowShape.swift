import NexaDocumentModel
import NexaQuery
import NexaWire

/// Applies a `ProjectionTree` to the rows of a pipeline, for `$project`, `$addFields` and `$unset`.
/// Unlike the projection of a QUERY it can enlarge a row, so it accounts for memory and time.
///
///     {$project: {name: 1, "address.city": 1, total: {$add: [...]}}}     other fields are dropped
///     {$project: {secret: 0}}   {$unset: "secret"}                        other fields stay
///     {$addFields: {"address.full": "..."}}                               other fields stay
///
/// A path leads through maps, and through each map of an array. The maps on the path of a computed
/// field are created where they are missing. A computed field whose value is missing is left out.
final class RowShape {
    typealias Action = ProjectionTree.Action

    /// Up to this many names, those that a map has are noted in the bits of a word.
    private static let maskedCountMax = UInt64.bitWidth

    /// The size to which a computed field may enlarge a row.
    var rowByteCountMax = OutputStage.rowByteCountMax
    private let isIncluding: Bool
    /// False: an array on a path is replaced by a map, like a scalar.
    private let entersArrays: Bool
    private var root = ProjectionTree()

    init(isIncluding: Bool, entersArrays: Bool = true) { (self.isIncluding, self.entersArrays) = (isIncluding, entersArrays) }

    /// The shape that changes exactly one field: the output of `$lookup`, or a field of `$unwind`.
    convenience init(_ action: Action, at path: [ArraySlice<UInt8>]) {
        self.init(isIncluding: false, entersArrays: false)
        _ = insert(path, action)
    }

    /// False if the shape has the path already, or a prefix or an extension of it.
    func insert(_ path: [ArraySlice<UInt8>], _ action: Action) -> Bool { root.insert(path.indices, action) { path[$0] } }

    /// Appends `row` in its new shape.
    func apply(to row: ValueBytes, _ program: ExpressionProgram, into output: RowBuffer) throws(DocumentError) {
        try apply(root, to: row, of: row, program, output)
    }

    /// If `map` has no bytes, it does not exist yet and gets only computed fields.
    private func apply(
        _ tree: ProjectionTree, to map: ValueBytes, of row: ValueBytes, _ program: ExpressionProgram, _ output: RowBuffer
    ) throws(DocumentError) {
        let entries = FieldWalk(map)
        try program.work.note(map.count)
        try output.reserve()
        var present = tree.nodes.count > Self.maskedCountMax ? Array(repeating: false, count: tree.nodes.count) : []
        var mask: UInt64 = 0
        let mark = MapHeaderMark(output.output, countMax: (entries?.fieldCount ?? 0) + tree.nodes.count)
        var count = 0
        if var walk = entries {
            while walk.next() {
                if !present.isEmpty { try program.work.note() }
                guard let index = tree.find(walk.name) else {
                    if isIncluding { continue }
                    try output.append(walk.entry)
                    count += 1
                    continue
                }
                if present.isEmpty { mask |= 1 &<< UInt64(index) } else { present[index] = true }
                switch tree.nodes[index].action {
                case .keep:
                    try output.append(walk.entry)
                    count += 1
                case .drop: break
                case .compute(let expression):
                    // An inclusion writes its computed fields after all kept ones, in the next
                    // loop.
                    if !isIncluding { count += try append(walk.name, program.evaluate(expression, row), to: output) }
                case .enter:
                    guard walk.value.isMap || (walk.value.isArray && entersArrays) || keepsScalars(tree.nodes[index].children)
                    else { continue }
                    try output.append(name: walk.name)
                    try enter(tree.nodes[index].children, walk.value, of: row, program, output)
                    count += 1
                }
            }
        }
        for index in 0..<(tree.isComputing ? tree.nodes.count : 0) {
            try program.work.note()
            let isPresent = present.isEmpty ? mask &>> UInt64(index) & 1 != 0 : present[index]
            let storage = tree.nodes[index].name
            try storage.span.withUnsafeBytes { name throws(DocumentError) in
                switch tree.nodes[index].action {
                case .compute(let expression) where isIncluding || !isPresent:
                    count += try append(name, program.evaluate(expression, row), to: output)
                case .enter where tree.nodes[index].children.isComputing && !isPresent:
                    try output.append(name: name)
                    try apply(tree.nodes[index].children, to: .none, of: row, program, output)
                    count += 1
                default: break
                }
            }
        }
        mark.patch(output.output, count: count)
    }

    /// Whether something is left of a value that the paths cannot enter.
    private func keepsScalars(_ tree: ProjectionTree) -> Bool { !isIncluding || tree.isComputing }

    /// Appends a value that the paths lead into.
    private func enter(
        _ tree: ProjectionTree, _ value: ValueBytes, of row: ValueBytes, _ program: ExpressionProgram, _ output: RowBuffer
    ) throws(DocumentError) {
        guard value.isArray, entersArrays else {
            return try value.isMap || tree.isComputing ? apply(tree, to: value, of: row, program, output) : output.append(value)
        }
        try output.reserve()
        let start = output.output.writeOpenArrayHeader()
        var count = 0
        var elements = ElementWalk(value)
        while let element = elements.next() {
            try program.work.note()
            guard element.isMap || element.isArray || keepsScalars(tree) else { continue }
            try enter(tree, element, of: row, program, output)
            count += 1
        }
        output.output.patchArrayHeader(at: start, count: count)
    }

    /// Appends a computed field unless its value is missing. Returns the number of fields: 1 or 0.
    private func append(_ name: UnsafeRawBufferPointer, _ value: ValueBytes, to output: RowBuffer) throws(DocumentError) -> Int {
        guard value.count > 0 else { return 0 }
        guard output.byteCount + value.count <= rowByteCountMax else { throw OutputStage.rowTooLarge }
        try output.append(name: name)
        try output.append(value)
        return 1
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
        try shape.apply(to: row, program, into: made)
        return try handOn()
    }
}
