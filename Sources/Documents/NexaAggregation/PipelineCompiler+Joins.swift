import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaText
import NexaWire

/// The stages that read another collection: `$lookup`, `$graphLookup` and `$unionWith`.
extension PipelineCompiler {
    mutating func lookup(_ value: ValueBytes) throws(DocumentError) -> Stage {
        let (keyNames, hasPipeline): ([String], Bool) = (["localField", "foreignField"], findValue("pipeline", in: value) != nil)
        let given: StageOptions = try options(
            "$lookup", value, required: ["from"] + (hasPipeline ? [] : keyNames) + ["as"],
            optional: (hasPipeline ? keyNames : []) + ["let", "pipeline"])
        let collection: Collection? = try joinedCollection(given, "from")
        let target: JoinStage.Target = try target(given, "as")
        var key: JoinField?
        if given["localField"] != nil || given["foreignField"] != nil || given["pipeline"] == nil {
            let local = try localValues(given, "localField")
            local.asServerTimes = fields.rows.holdsTime(at: try given.text("localField"))
            key = JoinField(try given.path("foreignField"), local)
        }
        guard let stages = given["pipeline"] else {
            guard given["let"] == nil else { throw given.refuse("takes 'let' only with 'pipeline'") }
            return try fieldLookup(collection, on: key!, target)
        }
        let scope = expressions.variables.count
        defer { expressions.variables.removeLast(expressions.variables.count - scope) }
        let plan = try lookupPlan(given, stages, over: collection, on: key)
        return PipelineLookupStage(plan, target, program, stage: number, work)
    }

    /// Leaves the variables of `let` in scope.
    private mutating func lookupPlan(
        _ given: StageOptions, _ value: ValueBytes, over collection: Collection?, on key: JoinField?
    ) throws(DocumentError) -> PipelineLookupStage.Plan {
        let enclosing = 0..<Int32(program.variables.count)
        let bindings = try bind(given)
        let (own, firstNode, samples) = (enclosing.upperBound..<Int32(program.variables.count), program.nodes.count, sampleCount)
        repeatDepth += 1
        let (scan, stages) = try subpipeline(given, value, over: collection, on: key)
        repeatDepth -= 1
        func nodes(where test: (ExpressionProgram.Node) -> Bool) -> [Int] {
            (firstNode..<program.nodes.count).filter { test(program.nodes[$0]) }
        }
        let varying = nodes { $0.op == .rand || enclosing.contains($0.variable) || own.contains($0.variable) }
        let isVolatile = sampleCount > samples || !nodes { $0.op == .rand }.isEmpty
        let isCorrelated = key != nil || isVolatile || !nodes { own.contains($0.variable) }.isEmpty
        let pipeline: Subpipeline
        if key != nil || varying.contains(where: scan.filter.expressionNodes.contains) {
            pipeline = Subpipeline(try join(scan, on: key), stages, work)
        } else if sampleCount == samples, source.store.optimizations.contains(.hashJoin),
            let end = stages.firstIndex(where: { varying.contains(where: $0.nodes.contains) }),
            let match = stages[end] as? MatchStage
        {
            pipeline = Subpipeline(join(scan, through: stages[..<end], on: match), stages[(end + 1)...], work)
        } else {
            pipeline = Subpipeline(scan, stages, work)
        }
        let isMemoized = isCorrelated && !isVolatile && source.store.optimizations.contains(.memoize)
        return .init(
            pipeline: pipeline, bindings: bindings, local: key?.local, isCorrelated: isCorrelated,
            readsEnclosing: !nodes { enclosing.contains($0.variable) }.isEmpty,
            cache: isMemoized ? LookupCache(work.context) : nil)
    }

    mutating func unionWith(_ value: ValueBytes) throws(DocumentError) -> Stage {
        let given: StageOptions =
            value.textBytes != nil
            ? StageOptions("$unionWith", stage: number, ["coll": value])
            : try options("$unionWith", value, required: ["coll"], optional: ["pipeline"])
        let collection: Collection? = try joinedCollection(given, "coll")
        let (scan, stages) = try subpipeline(given, given["pipeline"] ?? program.single.emptyArray, over: collection)
        unions.append(scan)
        return UnionStage(Subpipeline(scan, stages, work), work)
    }

    mutating func graphLookup(_ value: ValueBytes) throws(DocumentError) -> Stage {
        let given: StageOptions = try options(
            "$graphLookup", value, required: ["from", "startWith", "connectFromField", "connectToField", "as"],
            optional: ["maxDepth", "depthField", "restrictSearchWithMatch"])
        let collection: Collection? = try joinedCollection(given, "from")
        let restriction = given["restrictSearchWithMatch"]
        guard restriction?.isMap ?? true else { throw given.refuse("needs a filter object as 'restrictSearchWithMatch'") }
        let computed = ComputedFields(path: try given.text("connectFromField"))
        let key = JoinField(try given.path("connectToField"), LocalValues([], work))
        if try fields.rows.holdsTime(at: given.text("connectFromField")) || fields.mayReturnTime(given["startWith"]!) {
            key.local.asServerTimes = true
        }
        var plan: GraphLookupStage.Plan = .init(
            join: try fieldJoin(collection, on: key, and: restriction, computing: computed), key: key,
            start: try expressions.compile(given["startWith"]!), edges: try localValues(given, "connectFromField"))
        if given["maxDepth"] != nil { plan.depthMax = UInt64(try given.integer("maxDepth", atLeast: 0)) }
        if given["depthField"] != nil { plan.depthField = try target(given, "depthField") }
        return GraphLookupStage(plan, try target(given, "as"), program, stage: number, work)
    }

    // MARK: Parts

    private func joinedCollection(_ given: StageOptions, _ name: String) throws(DocumentError) -> Collection? {
        try source.collection(given.text(name).text)
    }

    /// The scan has the leading `$match` as its filter. Error messages count the stages from 1
    /// again.
    private mutating func subpipeline(
        _ given: StageOptions, _ value: ValueBytes, over collection: Collection?, on key: JoinField? = nil
    ) throws(DocumentError) -> (scan: InnerScan, stages: [Stage]) {
        guard value.isArray else { throw given.refuse("needs an array of stages as 'pipeline'") }
        let (own, outer, outerUnions): (Int, PipelineFields, [InnerScan]) = (number, fields, unions)
        (fields, unions) = (PipelineFields(source.shape), [])
        let outerIndexes: [Index]? = exchange(&indexes, with: collection?.secondaryIndexes)
        defer { indexes = outerIndexes }
        let place: Place = given.operation == "$lookup" ? .lookup(hasKey: key != nil) : .union
        let (leading, stages): (ValueBytes, [Stage]) = try compile(value, in: place)
        (number, expressions.stage) = (1, 1)
        var subject = FilterSubject(documents: source.shape, text: collection ?? TextSchema.placeholder)
        (subject.join, subject.mayHaveZones) = (key, true)
        let filter: CompiledFilter = try filter(leading.isEmpty ? program.single.emptyMap : leading, on: subject)
        let computed: ComputedFields = fields.computed.union(filter.computedFields)
        completeUnions()
        let inner: PipelineFields = fields
        (number, expressions.stage, fields, unions) = (own, own, outer, outerUnions)
        fields.include(inner, asRows: place == .union)
        return (InnerScan(collection, filter, computing: computed, for: stages, needs: joinedScan.take(), source, work), stages)
    }

    /// The documents of a `$unionWith` need the computed fields that later stages read.
    func completeUnions() { for scan in unions { scan.computed.formUnion(fields.computed) } }

    /// A `$lookup` without a pipeline, restricted by `innerFilter`.
    private mutating func fieldLookup(_ collection: Collection?, on key: JoinField, _ target: JoinStage.Target)
        throws(DocumentError) -> Stage
    {
        let filter = innerFilter.isEmpty ? [] : Conjunct.conjunction(exchange(&innerFilter, with: []).map(\.filter))
        if isExplained, !filter.isEmpty {
            explainedPipelines.append([ExplainedStage(["$match": (try? MessagePackValue(decoding: filter)) ?? .null])])
        }
        let (join, all) = try filter.span.withUnsafeBytes { filter throws(DocumentError) in
            (
                try fieldJoin(collection, on: key, and: filter.isEmpty ? nil : filter),
                try filter.isEmpty ? nil : self.filter(filter, on: FilterSubject(documents: source.shape))
            )
        }
        // A scan would make a transaction conflict with every write to the collection.
        let mayScan = source.store.optimizations.contains(.hashJoin) && source.transaction?.isReadOnly != false
        let makeScan = { [source, work] () throws(DocumentError) in
            let filter = if let all { all } else { try CompiledFilter.compile(.none) }
            return InnerScan(collection, filter, computing: join.computed, source, work)
        }
        return LookupStage(
            join, on: key, scanning: mayScan ? makeScan : nil, byteCountMax: byteCountMax, target, source.engine, program,
            stage: number, work)
    }

    /// A join without a pipeline.
    private func fieldJoin(
        _ collection: Collection?, on key: JoinField, and restriction: ValueBytes? = nil, computing computed: ComputedFields = []
    ) throws(DocumentError) -> AdaptiveJoin {
        var subject = FilterSubject(documents: source.shape)
        (subject.join, subject.mayHaveZones) = (key, true)
        let filter = try filter(restriction ?? program.single.emptyMap, on: subject)
        let computed = computed.intersection(subject.computedFields).union(filter.computedFields)
        return try join(
            InnerScan(collection, filter, computing: computed, source, work), on: key, isFieldOnly: restriction == nil)
    }

    private func join(_ search: InnerScan, on key: JoinField?, isFieldOnly: Bool = false) throws(DocumentError) -> AdaptiveJoin {
        let keys = JoinKeys(search.filter, key, program)
        var hash: HashJoin?
        if keys.isParameterized, source.store.optimizations.contains(.hashJoin) {
            let all = InnerScan(search.collection, try CompiledFilter.compile(.none), computing: search.computed, source, work)
            hash = HashJoin(building: all, keys, search.filter, byteCountMax: byteCountMax, work)
        }
        return AdaptiveJoin(search, keys, hash, isFieldOnly: isFieldOnly, isRepeated: repeatDepth > 0, source, work)
    }

    private func join(_ scan: InnerScan, through stages: ArraySlice<Stage>, on match: MatchStage) -> PrefixJoin {
        let (prefix, keys) = (Subpipeline(scan, stages, work), JoinKeys(match.filter, nil, program))
        let hash = HashJoin(building: prefix, keys, match.filter, byteCountMax: byteCountMax, work)
        // Without a key each outer row would read the whole file, which is slower than a scan.
        return PrefixJoin(prefix, scan, match, hash, maySpill: keys.isParameterized, isRepeated: repeatDepth > 0)
    }

    private func localValues(_ given: StageOptions, _ name: String) throws(DocumentError) -> LocalValues {
        LocalValues(try path(given.operation, given.text(name)).map { LocalValues.Segment($0) }, work)
    }

    private mutating func target(_ given: StageOptions, _ name: String) throws(DocumentError) -> JoinStage.Target {
        let variable: (number: Int, node: Int32) = expressions.stageVariable()
        let path = try path(given.operation, given.text(name))
        return .init(path: path, shape: RowShape(.compute(variable.node), at: path), variable: variable.number)
    }
}
