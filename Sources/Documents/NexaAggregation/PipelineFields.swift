import NexaDocumentModel
import NexaWire

/// Follows the server's own fields through the stages of a pipeline while they are compiled.
struct PipelineFields {
    /// The computed fields that the stages read. Documents enter the pipeline with them.
    private(set) var computed: ComputedFields
    /// The names of the fields that hold server times in the rows at this stage.
    private(set) var timeNames = FilterSubject.storedTimeNames
    /// The computed fields that can still reach a stage.
    private(set) var available: ComputedFields
    /// Whole documents are kept in the rows, from which `$replaceRoot` may restore them.
    private var readsRoot = false
    private let shape: DocumentShape

    init(_ shape: DocumentShape) {
        (self.shape, available, computed) = (shape, ComputedFields(availableIn: shape), ComputedFields(impliedBy: shape))
    }

    /// What a `$match` at this stage is evaluated on.
    var rows: FilterSubject { FilterSubject(computedFields: available, times: .named(timeNames)) }

    mutating func read(_ fields: ComputedFields) { computed.formUnion(fields.intersection(available)) }

    /// Goes on with the pipeline of a `$facet`, whose rows are those that `outer` describes.
    mutating func branch(from outer: PipelineFields) { (timeNames, available) = (outer.timeNames, outer.available) }

    /// Passes a stage other than `$match`.
    mutating func pass(_ name: String, _ value: ValueBytes) {
        if name == "$facet" { return }
        if name == "$unionWith" {
            timeNames.formUnion(FilterSubject.storedTimeNames)
            available = ComputedFields(availableIn: shape)
            return
        }
        // The `pipeline` of a `$lookup` reads other documents.
        read(ComputedFields(readBy: name == "$lookup" ? findValue("let", in: value) ?? .none : value, readsRoot: &readsRoot))
        if var walk = FieldWalk(value) {
            var names = timeNames
            while walk.next() {
                let isFlag = walk.value.kind == .bool || UpdateNumber(walk.value) != nil
                if name == "$sort" || (name == "$project" && isFlag && walk.value.isTrue) {
                    read(ComputedFields(path: walk.name))
                }
                if walk.isNamed("sortBy"), var keys = FieldWalk(walk.value) {
                    while keys.next() { read(ComputedFields(path: keys.name)) }
                }
                if name == "$lookup", walk.isNamed("localField") { read(ComputedFields(path: walk.value.textBytes ?? .none)) }
                guard !isFlag, ["$project", "$addFields", "$set", "$group"].contains(name) else { continue }
                let field = Self.lastSegment(walk.name)
                if isTime(walk.value) { names.insert(field) } else if field == walk.name.text { names.remove(field) }
            }
            timeNames = names
        }
        if ["$group", "$bucket", "$bucketAuto", "$sortByCount", "$count"].contains(name) && !readsRoot { available = [] }
    }

    /// Whether an expression returns server times unchanged.
    private func isTime(_ expression: ValueBytes) -> Bool {
        if let text = expression.textBytes {
            return text.first == UInt8(ascii: "$") && timeNames.contains(Self.lastSegment(text.dropFirst()))
        }
        if var walk = FieldWalk(expression), walk.next() {
            let selectors = ["$min", "$max", "$first", "$last", "$push", "$addToSet", "$ifNull", "$arrayElemAt"]
            if ["$top", "$bottom", "$topN", "$bottomN", "$firstN", "$lastN", "$minN", "$maxN"].contains(walk.name.text) {
                return (findValue("output", in: walk.value) ?? findValue("input", in: walk.value)).map(isTime) ?? false
            }
            return selectors.contains(walk.name.text) && isTime(walk.value)
        }
        var elements = ElementWalk(expression)
        return elements.next().map(isTime) ?? false
    }

    private static func lastSegment(_ path: some Swift.Collection<UInt8>) -> String {
        path.split(separator: UInt8(ascii: ".")).last.map { String(decoding: $0, as: UTF8.self) } ?? ""
    }
}
