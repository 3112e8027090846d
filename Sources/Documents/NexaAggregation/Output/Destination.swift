import NexaDocumentModel
import NexaWire

/// What `$out` or `$merge`, the last stage of a pipeline, does with its rows.
struct Destination {
    enum WhenMatched: String, CaseIterable {
        case merge, replace, keepExisting, fail
    }

    enum WhenNotMatched: String, CaseIterable {
        case insert, discard, fail
    }

    struct Merge {
        /// The fields that identify a document; none: its `_id`.
        var on: [FieldPath] = []
        var whenMatched: WhenMatched = .merge
        var whenNotMatched: WhenNotMatched = .insert
        /// Makes the new version of a matched document; nil: the row replaces it.
        var update: MergeUpdate?
    }

    let collection: String
    let stage: Int
    /// Nil: `$out`.
    var merge: Merge?

    func refuse(_ what: String) -> DocumentError { PipelineError.refuse(stage: stage, merge == nil ? "$out" : "$merge", what) }
}

/// The pipeline of `whenMatched`, which rewrites one document.
final class MergeUpdate {
    private var chain: StageChain
    private let result: ResultStage
    private let bindings: Bindings
    /// The variable `new`.
    private let row: Int
    private let computed: ComputedFields
    private var buffer: OutputBytes?
    private let stripped: RowBuffer

    init(_ stages: [Stage], computing computed: ComputedFields, _ bindings: Bindings, row: Int, _ work: WorkClock) {
        self.computed = computed
        stripped = RowBuffer(work.context)
        (self.bindings, self.row, result) = (bindings, row, ResultStage(work))
        chain = StageChain(stages + [result])
    }

    /// Valid until the next call.
    func apply(to stored: DocumentView, _ new: ValueBytes) throws(DocumentError) -> ValueBytes {
        bindings.program.variables[row] = new
        try bindings.evaluate(on: new)
        let document: ValueBytes = computed.added(to: stored, in: &buffer)
        if try chain.first.take(document) != .more { while try chain.run(isInputOver: false) != .open {} }
        return try stripped.copy(result.row.bytes, without: computed.missing(from: stored))
    }
}

extension PipelineCompiler {
    func out(_ value: ValueBytes) throws(DocumentError) -> Destination {
        Destination(collection: try collectionName("$out", value), stage: number)
    }

    mutating func merge(_ value: ValueBytes) throws(DocumentError) -> Destination {
        let given: StageOptions =
            value.textBytes != nil
            ? StageOptions("$merge", stage: number, ["into": value])
            : try options("$merge", value, required: ["into"], optional: ["on", "let", "whenMatched", "whenNotMatched"])
        var destination = Destination(collection: try collectionName("$merge", given["into"]!), stage: number)
        var merge: Destination.Merge = .init(
            on: try identifier(given), whenNotMatched: try given.choice("whenNotMatched") ?? .insert)
        if let stages = given["whenMatched"], stages.isArray {
            merge.update = try update(stages, given)
        } else {
            guard given["let"] == nil else { throw given.refuse("takes 'let' only with a pipeline as 'whenMatched'") }
            merge.whenMatched = try given.choice("whenMatched") ?? .merge
            if merge.whenMatched == .merge {
                let stages: [UInt8] = MessagePackValue.array([["$replaceWith": ["$mergeObjects": ["$$ROOT", "$$new"]]]]).encoded()
                merge.update = try stages.span.withUnsafeBytes { stages throws(DocumentError) in try update(stages, given) }
            }
        }
        guard merge.whenNotMatched == .insert || ![.keepExisting, .fail].contains(merge.whenMatched) else {
            throw given.refuse("would write nothing with these 'whenMatched' and 'whenNotMatched'")
        }
        destination.merge = merge
        return destination
    }

    /// `"name"` or `{db?, coll}`
    private func collectionName(_ operation: String, _ value: ValueBytes) throws(DocumentError) -> String {
        let given: StageOptions =
            value.textBytes != nil
            ? StageOptions(operation, stage: number, ["coll": value])
            : try options(operation, value, required: ["coll"], optional: ["db"])
        guard try given["db"] == nil ? true : given.text("db").text == source.database else {
            throw given.refuse("writes only to the pipeline's own database, '\(source.database)'")
        }
        let name: UnsafeRawBufferPointer = try given.text("coll")
        guard NameRules.isValidName(name) else {
            throw given.refuse("does not accept '\(name.text)' as the name of a collection")
        }
        return name.text
    }

    private func identifier(_ given: StageOptions) throws(DocumentError) -> [FieldPath] {
        guard let on = given["on"] else { return [] }
        var paths: [FieldPath] = []
        let names: [ValueBytes] = on.isArray ? Array(sequence(state: ElementWalk(on)) { $0.next() }.prefix(9)) : [on]
        for name in names {
            if let path = name.textBytes.flatMap({ FieldPath($0) }), !paths.contains(path) { paths.append(path) }
        }
        guard !paths.isEmpty, paths.count == names.count else {
            throw given.refuse("needs a path or an array of distinct paths as 'on'")
        }
        return paths.count == 1 && paths[0].text.elementsEqual("_id".utf8) ? [] : paths
    }

    private mutating func update(_ pipeline: ValueBytes, _ given: StageOptions) throws(DocumentError) -> MergeUpdate {
        var elements = ElementWalk(pipeline)
        while let element = elements.next() {
            guard var walk = FieldWalk(element), walk.next(), UpdateStages.allowed.contains(walk.name.text) else {
                throw given.refuse("takes only \(UpdateStages.allowed.joined(separator: ", ")) in 'whenMatched'")
            }
        }
        let (bindings, row): (Bindings, Int) = (try bind(given), expressions.stageVariable().number)
        // A `new` of `let` hides it.
        expressions.variables.insert(("new", Int32(row)), at: 0)
        let outer: PipelineFields = fields
        defer { fields = outer }
        fields = PipelineFields(source.shape)
        let stages: [Stage] = try compile(pipeline, in: .facet).stages
        return MergeUpdate(stages, computing: fields.computed, bindings, row: row, work)
    }
}
