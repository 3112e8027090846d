import NexaDocumentModel
import NexaDocuments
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
        var equality: (local: LocalValues, foreign: FieldPath)?
        if given["localField"] != nil || given["foreignField"] != nil || given["pipeline"] == nil {
            equality = (try localValues(given, "localField"), try given.path("foreignField"))
        }
        guard let stages = given["pipeline"] else {
            guard given["let"] == nil else { throw given.refuse("takes 'let' only with 'pipeline'") }
            let join: EquiJoin = equiJoin(collection, on: equality!.foreign)
            return LookupStage(join, equality!.local, target, source.engine, program, stage: number, work)
        }
        let (scope, firstNode, samples): (Int, Int, Int) = (expressions.variables.count, program.nodes.count, sampleCount)
        let bindings: Bindings = try bind(given)
        let ownVariable: Int32 = Int32(program.variables.count)
        let documents: ListStage = ListStage(for: "$lookup", work)
        repeatDepth += 1
        let (pipeline, filter): (Subpipeline, ValueBytes) = try subpipeline(given, stages, over: collection, into: documents)
        repeatDepth -= 1
        var plan: PipelineLookupStage.Plan = .init(pipeline: pipeline, bindings: bindings)
        let keys: [JoinKey] = JoinKey.all(inFilter: filter)
        if let (local, foreign) = equality {
            plan.join = (equiJoin(collection, on: foreign, computing: pipeline.computed), local, .field)
        } else if let collection,
            let key = keys.first(where: { source.hasFastWay(to: $0.field, in: collection, work.collation) }) ?? keys.first
        {
            plan.join = (
                equiJoin(collection, on: key.field, computing: pipeline.computed), LocalValues([], work),
                .expression(try expressions.compile(key.variable), isArray: key.isArray)
            )
        } else {
            let nodes: [ExpressionProgram.Node] = (firstNode..<program.nodes.count).map { program.nodes[$0] }
            plan.isCorrelated =
                sampleCount > samples || nodes.contains { $0.op == .rand || (0..<ownVariable).contains($0.variable) }
        }
        expressions.variables.removeLast(expressions.variables.count - scope)
        return PipelineLookupStage(plan, documents, target, program, stage: number, work)
    }

    mutating func unionWith(_ value: ValueBytes) throws(DocumentError) -> Stage {
        let given: StageOptions =
            value.textBytes != nil
            ? StageOptions("$unionWith", stage: number, ["coll": value])
            : try options("$unionWith", value, required: ["coll"], optional: ["pipeline"])
        let outlet: UnionStage.Outlet = UnionStage.Outlet(work)
        let collection: Collection? = try joinedCollection(given, "coll")
        let stages: ValueBytes = given["pipeline"] ?? program.single.emptyArray
        let pipeline: Subpipeline = try subpipeline(given, stages, over: collection, into: outlet).pipeline
        unions.append(pipeline)
        return UnionStage(pipeline, outlet, work)
    }

    mutating func graphLookup(_ value: ValueBytes) throws(DocumentError) -> Stage {
        let given: StageOptions = try options(
            "$graphLookup", value, required: ["from", "startWith", "connectFromField", "connectToField", "as"],
            optional: ["maxDepth", "depthField", "restrictSearchWithMatch"])
        let collection: Collection? = try joinedCollection(given, "from")
        var restriction: CompiledFilter?
        if let filter = given["restrictSearchWithMatch"] {
            guard filter.isMap else { throw given.refuse("needs a filter object as 'restrictSearchWithMatch'") }
            restriction = try self.filter(filter, on: FilterSubject(documents: source.shape))
        }
        let computed: ComputedFields = ComputedFields(path: try given.text("connectFromField")).union(
            restriction?.computedFields ?? [])
        var plan: GraphLookupStage.Plan = .init(
            join: equiJoin(collection, on: try given.path("connectToField"), computing: computed),
            start: try expressions.compile(given["startWith"]!), edges: try localValues(given, "connectFromField"),
            restriction: restriction)
        if given["maxDepth"] != nil { plan.depthMax = UInt64(try given.integer("maxDepth", atLeast: 0)) }
        if given["depthField"] != nil { plan.depthField = try target(given, "depthField") }
        return GraphLookupStage(plan, try target(given, "as"), program, stage: number, work)
    }

    // MARK: Parts

    private func joinedCollection(_ given: StageOptions, _ name: String) throws(DocumentError) -> Collection? {
        source.collection(try given.text(name).text)
    }

    /// Also returns the bytes of its leading `$match`. Error messages count its stages from 1 again.
    private mutating func subpipeline(
        _ given: StageOptions, _ value: ValueBytes, over collection: Collection?, into last: Stage
    ) throws(DocumentError) -> (pipeline: Subpipeline, filter: ValueBytes) {
        guard value.isArray else { throw given.refuse("needs an array of stages as 'pipeline'") }
        let (own, outer, outerUnions): (Int, PipelineFields, [Subpipeline]) = (number, fields, unions)
        (fields, unions) = (PipelineFields(source.shape), [])
        let (leading, stages): (ValueBytes, [Stage]) = try compile(value, in: .join)
        (number, expressions.stage) = (1, 1)
        let text: any TextSchemaSource = collection ?? TextSchema.placeholder
        let filter: CompiledFilter = try filter(
            leading.isEmpty ? program.single.emptyMap : leading, on: FilterSubject(documents: source.shape, text: text))
        let computed: ComputedFields = fields.computed.union(filter.computedFields)
        completeUnions()
        (number, expressions.stage, fields, unions) = (own, own, outer, outerUnions)
        return (Subpipeline(collection, filter, stages + [last], computing: computed, source, work), leading)
    }

    /// The documents of a `$unionWith` need the computed fields that later stages read.
    func completeUnions() { for pipeline in unions { pipeline.computed.formUnion(fields.computed) } }

    private func equiJoin(_ collection: Collection?, on field: FieldPath, computing computed: ComputedFields = []) -> EquiJoin {
        let join: EquiJoin = EquiJoin(collection, on: field, computing: computed, source, byteCountMax: byteCountMax, work)
        join.isRepeated = repeatDepth > 0
        return join
    }

    private func localValues(_ given: StageOptions, _ name: String) throws(DocumentError) -> LocalValues {
        LocalValues(try path(given.operation, given.text(name)).map { LocalValues.Segment($0) }, work)
    }

    private mutating func target(_ given: StageOptions, _ name: String) throws(DocumentError) -> JoinStage.Target {
        let variable: (number: Int, node: Int32) = expressions.stageVariable()
        return .init(
            shape: RowShape(.compute(variable.node), at: try path(given.operation, given.text(name))), variable: variable.number)
    }
}
