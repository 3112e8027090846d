import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaText
import NexaWire

/// The stages of a pipeline, checked, rewritten by the `Optimizer` and compiled.
///
/// The filter with which the documents are read is not among them. Nor is a `SearchStage`.
struct PipelineCompiler {
    static let stageCountMax = 1000

    /// Whose pipeline it is.
    enum Place: Equatable {
        case request, facet, union
        /// `hasKey`: it has a `foreignField`.
        case lookup(hasKey: Bool)
    }

    /// Filter on the documents; no bytes: all.
    private(set) var filter = ValueBytes.none
    private(set) var stages: [Stage] = []
    /// The `$sort` that is the first stage behind the filter, if there is one. An index may deliver the documents in its order.
    var firstSort: SortStage? { stages.first as? SortStage }
    /// The leaf of the request's plan; nil after a search or `$geoNear`.
    var scan: Scan?
    /// The leaf of the pipeline of a `$lookup` or `$unionWith` that was compiled last.
    var joinedScan: Scan?
    /// The request has a `hint`, which decides the order of its documents.
    var isHinted: Bool = false
    /// As in `AggregateSpec`.
    var anyOrder: Bool = false
    /// Some scan is asked for key order, although no stage sorts by it.
    var retainsKeyOrder: Bool = false
    /// False for the stages of an update.
    var isOptimized: Bool = true
    var isExplained: Bool = false
    /// The pipelines that have been compiled, until their enclosing stage takes them.
    var explainedPipelines: [[ExplainedStage]] = []
    private(set) var destination: Destination?
    var fields: PipelineFields
    let source: PipelineSource
    let work: WorkClock
    let program: ExpressionProgram
    var expressions: ExpressionCompiler
    let byteCountMax: Int
    /// The number of the stage that is being compiled, counted from 1.
    var number = 0
    /// The number of `$lookup` stages around it, which run it for each of their rows.
    var repeatDepth: Int = 0
    /// Those of the collection whose pipeline is being compiled; nil: it does not exist.
    var indexes: [Index]?
    /// Owns the filters that `$geoNear` or a rule has made.
    var madeFilters: [OutputBytes] = []
    /// The `Node.innerFilter` of the stage that is compiled next, which takes it.
    var innerFilter: [Conjunct] = []
    /// The `$sample` stages so far.
    private(set) var sampleCount: Int = 0
    /// The `$unionWith` stages so far of the pipeline that is being compiled.
    var unions: [InnerScan] = []
    /// The most levels of nesting that the stages can add to those of the documents.
    var nesting = 0
    /// The limit of `nesting`. Functions that walk through a value by recursion need stack for each of its levels.
    private static let nestingMax = 500

    init(_ source: PipelineSource, work: WorkClock, byteCountMax: Int) {
        self.source = source
        fields = PipelineFields(source.shape)
        self.work = work
        self.byteCountMax = byteCountMax
        program = ExpressionProgram(work: work)
        expressions = ExpressionCompiler(program, now: source.now)
    }

    mutating func compile(_ pipeline: ValueBytes) throws(DocumentError) {
        (filter, stages) = try compile(pipeline, in: .request)
        completeUnions()
    }

    /// The filter with which the documents are read.
    func scanFilter(text: (any TextSchemaSource)?) throws(DocumentError) -> CompiledFilter {
        var first: ExpressionCompiler = expressions
        first.stage = 1
        return try CompiledFilter.compile(
            filter, shape: source.shape, text: text, expressions: ExpressionFilter(first),
            collation: work.collation, limits: FilterLimits(mayBlock: work.mayBlock))
    }

    /// Except in `$facet`, the conditions that reach the scan are returned as `filter` and are not
    /// among the stages.
    mutating func compile(_ pipeline: ValueBytes, in place: Place) throws(DocumentError) -> (filter: ValueBytes, stages: [Stage])
    {
        guard pipeline.isArray else { throw Self.malformed }
        let pushed: [Conjunct] = exchange(&innerFilter, with: [])
        var (leading, hasScan): (ValueBytes, Bool) = (.none, place != .facet)
        var (nodes, written): ([Node], [CompiledStage]) = ([], [])
        var elements = ElementWalk(pipeline)
        guard elements.remaining <= Self.stageCountMax else {
            throw DocumentError(
                .badRequest, "A pipeline has at most \(Self.stageCountMax) stages", details: [.init("field", "pipeline")])
        }
        var parts: [(name: String, value: ValueBytes)] = []
        parts.reserveCapacity(elements.remaining)
        written.reserveCapacity(elements.remaining)
        // The rules may add a filter and a sort.
        nodes.reserveCapacity(elements.remaining + 2)
        while let element = elements.next() {
            guard var walk = FieldWalk(element), walk.fieldCount == 1, walk.next() else {
                throw PipelineError.refuse(
                    stage: parts.count + 1, "a stage", "must be an object with one operator, such as {\"$match\": {...}}")
            }
            parts.append((walk.name.text, walk.value))
        }
        for index in parts.indices {
            number = index + 1
            expressions.stage = number
            let (name, value) = parts[index]
            nesting += 1 + Self.depth(of: value)
            guard nesting <= Self.nestingMax else {
                throw refuse(name, "nests values too deeply: all stages together may add \(Self.nestingMax) levels")
            }
            // EXPLAIN decodes the stage, and each of its bytes can become a value.
            if isExplained { try program.charge(value.count * MemoryLayout<MessagePackValue.Entry>.stride) }
            written.append(CompiledStage())
            var node = Node(name, value, stage: number, timeNames: fields.timeNames)
            if index == 0, place != .facet, name == "$match" {
                // The scan compiles it again, with the collection's text index.
                var subject: FilterSubject = fields.rows
                subject.text = TextSchema.placeholder
                _ = try self.filter(value, on: subject)
                leading = value
                continue
            } else if SearchStage(rawValue: name) != nil {
                guard index == 0, place == .request else {
                    throw refuse(name, "must be the first stage, outside $facet, $lookup and $unionWith")
                }
                (nodes, hasScan) = ([node], false)
                continue
            } else if name == "$geoNear" {
                guard index == 0, place == .request else {
                    throw refuse(name, "must be the first stage, outside $facet, $lookup and $unionWith")
                }
                let (filter, stage): (OutputBytes, Stage) = try geoNear(value)
                madeFilters.append(filter)
                (leading, written[index].stages, hasScan) = (filter.bytes, [stage], false)
            } else if name == "$out" || name == "$merge" {
                guard index == parts.count - 1, place == .request else {
                    throw refuse(name, "must be the last stage, outside $facet, $lookup and $unionWith")
                }
                destination = try name == "$out" ? out(value) : merge(value)
                continue
            } else {
                node.isPinned = (name == "$match" || name == "$facet") && fields.testsMixedTimes(value)
                let input: PipelineFields? = name == "$lookup" ? fields : nil
                written[index] = try compileStage(name, value)
                written[index].input = input
                if let check: Stage = try timeCheck(name, value) {
                    written[index].stages.insert(check, at: 0)
                    node.isPinned = true
                    if name == "$sort" {
                        // The check alone is pinned, so that a limit still bounds the sort.
                        nodes.append(node)
                        node.isPinned = false
                    }
                }
            }
            nodes.append(node)
            if name != "$match" { fields.pass(name, value) }
        }
        guard isOptimized else { return (leading, written.flatMap(\.stages)) }
        if !pushed.isEmpty { nodes.append(Node(match: pushed)) }
        var mayReorder = anyOrder || (place == .request && isHinted)
        // The order of the documents that a `$lookup` finds depends on its plan, but `$first` over a
        // whole collection does not.
        if case .lookup(let hasKey) = place, hasKey || nodes.first?.name != "$group" { mayReorder = true }
        let plan = LogicalPlan(scan: hasScan ? Scan(filter: leading, mayReorder: mayReorder) : nil, nodes: nodes)
        return try optimize(plan, filter: leading, written, in: place)
    }

    mutating func compileStage(_ name: String, _ value: ValueBytes) throws(DocumentError) -> CompiledStage {
        let count = explainedPipelines.count
        defer { explainedPipelines.removeLast(explainedPipelines.count - count) }
        let firstNode = program.nodes.count
        let stages = try stage(name, value)
        for stage in stages { stage.nodes = firstNode..<program.nodes.count }
        return CompiledStage(stages: stages, pipelines: Array(explainedPipelines[count...]))
    }

    /// `$facet`. Error messages count the stages of its pipelines from 1 again.
    private mutating func facet(_ value: ValueBytes) throws(DocumentError) -> Stage {
        guard var walk = FieldWalk(value), walk.fieldCount > 0 else {
            throw refuse("$facet", "needs an object of names and pipelines")
        }
        let (own, outer) = (number, fields)
        var pipelines: [(name: [UInt8], stages: [Stage])] = []
        var branches: [PipelineFields] = []
        while walk.next() {
            guard walk.value.isArray, !walk.name.isEmpty, walk.name[0] != UInt8(ascii: "$"),
                !walk.name.contains(UInt8(ascii: "."))
            else {
                throw refuse(
                    "$facet", "needs an array of stages for each name, and names without dots that do not begin with '$'")
            }
            try program.charge(1024 + walk.name.count)
            pipelines.append((Array(walk.name), try compile(walk.value, in: .facet).stages))
            number = own
            branches.append(fields)
            fields.branch(from: outer)
            expressions.stage = own
        }
        for branch in branches { fields.include(branch, asRows: false) }
        return FacetStage(pipelines, work)
    }

    /// How deep the argument of a stage nests, where each name of a dotted path counts as a level. A stage can add at most one
    /// level more than that to a row.
    private static func depth(of value: ValueBytes) -> Int {
        var deepest = 0
        if var walk = FieldWalk(value) {
            while walk.next() {
                deepest = max(deepest, depth(of: walk.value) + walk.name.reduce(1) { $0 + ($1 == 0x2E ? 1 : 0) })
            }
        } else {
            var elements = ElementWalk(value)
            while let element = elements.next() { deepest = max(deepest, depth(of: element) + 1) }
        }
        return deepest
    }

    static var malformed: DocumentError {
        DocumentError(
            .badRequest, "'pipeline' must be an array of stages, such as [{\"$match\": {...}}]",
            details: [.init("field", "pipeline")])
    }

    private mutating func stage(_ name: String, _ value: ValueBytes) throws(DocumentError) -> [Stage] {
        switch name {
        case "$match":
            let filter = try filter(value, on: fields.rows)
            fields.read(filter.computedFields)
            return [MatchStage(filter, work)]
        case "$sort": return [try sort(value)]
        case "$project": return [try project(value)]
        case "$addFields", "$set": return [try addFields(name, value)]
        case "$unset": return [try unset(value)]
        case "$group": return [try group(value)]
        case "$sortByCount": return try sortByCount(value)
        case "$bucket": return try bucket(value)
        case "$facet": return [try facet(value)]
        case "$lookup": return [try lookup(value)]
        case "$graphLookup": return [try graphLookup(value)]
        case "$unionWith": return [try unionWith(value)]
        case "$bucketAuto": return try bucketAuto(value)
        case "$setWindowFields": return try setWindowFields(value)
        case "$sample":
            sampleCount += 1
            return [try sample(value)]
        case "$skip", "$limit":
            guard let count = value.wholeNumber, count >= (name == "$skip" ? 0 : 1) else {
                throw refuse(name, name == "$skip" ? "needs a non-negative integer" : "needs a positive integer")
            }
            return [name == "$skip" ? SkipStage(Int(count), work) : LimitStage(Int(count), work)]
        case "$unwind": return [try unwind(value)]
        case "$count": return [CountStage(name: try fieldName(name, value), work)]
        case "$replaceRoot", "$replaceWith": return [try replaceRoot(name, value)]
        case "$search", "$rankFusion": throw refuse(name, "is not known: use $textSearch or $hybridSearch")
        default: throw refuse(name, "is not known")
        }
    }

    // MARK: Parts

    func refuse(_ name: String, _ what: String) -> DocumentError { PipelineError.refuse(stage: number, name, what) }

    func filter(_ value: ValueBytes, on subject: FilterSubject, geo: FilterSubject.Geo = .regions) throws(DocumentError)
        -> CompiledFilter
    {
        guard value.isMap else { throw refuse("$match", "needs a filter object") }
        do throws(DocumentError) {
            var subject: FilterSubject = subject
            subject.collation = work.collation
            subject.geo = geo
            subject.expressions = ExpressionFilter(expressions)
            let compiled: CompiledFilter = try CompiledFilter.compile(
                value, on: subject, limits: FilterLimits(mayBlock: work.mayBlock))
            try program.charge(compiled.byteCount)
            return compiled
        } catch {
            throw PipelineError.located(error, stage: number)
        }
    }

    func sort(_ value: ValueBytes) throws(DocumentError) -> Stage {
        do throws(DocumentError) {
            guard value.isMap, let sort = try SortSpec(value, collation: work.collation) else {
                throw refuse("$sort", "needs an object that maps fields to 1 or -1")
            }
            return SortStage(sort, capacity: .max, byteCountMax: byteCountMax, source.engine, work)
        } catch {
            throw PipelineError.located(error, stage: number)
        }
    }

    /// A name at the top level of a row.
    func fieldName(_ op: String, _ value: ValueBytes) throws(DocumentError) -> [UInt8] {
        guard let text = value.textBytes, text.count > 0, text[0] != UInt8(ascii: "$"), !text.contains(UInt8(ascii: ".")) else {
            throw refuse(op, "needs the name of a field, without dots and not beginning with '$'")
        }
        return Array(text)
    }

    /// The segments of a dotted name of a field.
    func path(_ op: String, _ text: UnsafeRawBufferPointer) throws(DocumentError) -> [ArraySlice<UInt8>] {
        let path = Array(text).split(separator: UInt8(ascii: "."), maxSplits: 100, omittingEmptySubsequences: false)
        guard path.count <= 100, path.allSatisfy({ !$0.isEmpty }), text.first != UInt8(ascii: "$") else {
            throw refuse(op, "does not accept '\(text.text)' as a field path")
        }
        try program.charge(384 * path.count + 3 * text.count)
        return path
    }

    private mutating func replaceRoot(_ name: String, _ value: ValueBytes) throws(DocumentError) -> Stage {
        var root = value
        if name == "$replaceRoot" {
            guard var walk = FieldWalk(value), walk.fieldCount == 1, walk.next(), walk.isNamed("newRoot") else {
                throw refuse(name, "needs an object with 'newRoot'")
            }
            root = walk.value
        }
        return ReplaceRootStage(try expressions.compile(root), program, stage: number, work)
    }
}
