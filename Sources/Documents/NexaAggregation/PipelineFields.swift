import NexaDocumentModel
import NexaWire

/// Follows the server's own fields through the stages of a pipeline while they are compiled.
struct PipelineFields {
    /// The computed fields that the stages read. Documents enter the pipeline with them.
    private(set) var computed: ComputedFields
    /// The names of the fields that hold server times in the rows at this stage.
    private(set) var timeNames = FilterSubject.storedTimeNames
    /// The names of those that may hold server times beside other values, at any depth.
    private var mixedNames: Set<String> = []
    /// The computed fields that can still reach a stage.
    private(set) var available: ComputedFields
    /// Whole documents are kept in the rows, from which `$replaceRoot` may restore them.
    private var readsRoot = false
    private let shape: DocumentShape

    init(_ shape: DocumentShape) {
        (self.shape, available, computed) = (shape, ComputedFields(availableIn: shape), ComputedFields(impliedBy: shape))
    }

    /// What a `$match` at this stage is evaluated on.
    var rows: FilterSubject {
        var subject = FilterSubject(computedFields: available, times: .named(timeNames))
        subject.mixedTimeNames = mixedNames
        return subject
    }

    mutating func read(_ fields: ComputedFields) { computed.formUnion(fields.intersection(available)) }

    /// Goes on with the pipeline of a `$facet`, whose rows are those that `outer` describes.
    mutating func branch(from outer: PipelineFields) {
        (timeNames, mixedNames, available) = (outer.timeNames, outer.mixedNames, outer.available)
    }

    /// Takes in the rows of an inner pipeline: as further rows, or as the value of a field.
    mutating func include(_ inner: PipelineFields, asRows: Bool) {
        mixedNames.formUnion(inner.mixedNames)
        mixedNames.formUnion(asRows ? inner.timeNames.symmetricDifference(timeNames) : inner.timeNames.subtracting(timeNames))
    }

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
            var (names, mixed): (Set<String>, Set<String>) = (timeNames, mixedNames)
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
                if field == walk.name.text {
                    names.remove(field)
                    mixed.remove(field)
                }
                if isTime(walk.value) { names.insert(field) } else if mayMixTimes(walk.value) { mixed.insert(field) }
            }
            mixed.formUnion(otherTimeNames(madeBy: name, value).subtracting(names))
            (timeNames, mixedNames) = (names, mixed)
        } else if name == "$sortByCount", mayReturnTime(value) {
            mixedNames.insert("_id")
        }
        if ["$group", "$bucket", "$bucketAuto", "$sortByCount", "$count"].contains(name) && !readsRoot { available = [] }
    }

    /// The names under which a stage may put server times, other than those that it assigns itself.
    private func otherTimeNames(madeBy stage: String, _ value: ValueBytes) -> Set<String> {
        var names: Set<String> = []
        switch stage {
        case "$lookup", "$graphLookup": names = FilterSubject.storedTimeNames
        case "$project", "$addFields", "$set", "$group":
            guard var walk = FieldWalk(value) else { break }
            while walk.next() { addTimeNames(within: walk.value, to: &names) }
        case "$replaceRoot", "$replaceWith", "$setWindowFields", "$bucket", "$bucketAuto", "$sortByCount":
            addTimeNames(within: value, to: &names)
            if stage == "$sortByCount", mayMixTimes(value) { names.insert("_id") }
            if stage == "$bucketAuto", let key = findValue("groupBy", in: value), mayReturnTime(key) {
                names.formUnion(["min", "max"])
            }
        default: break
        }
        return names
    }

    /// Adds the fields of the objects that an expression builds.
    private func addTimeNames(within expression: ValueBytes, to names: inout Set<String>) {
        guard var walk = FieldWalk(expression) else {
            var elements = ElementWalk(expression)
            while let element = elements.next() { addTimeNames(within: element, to: &names) }
            return
        }
        while walk.next() {
            if walk.name.isOperatorName, !Self.selectors.contains(walk.name.text) { continue }
            if !walk.name.isOperatorName, mayReturnTime(walk.value) { names.insert(Self.lastSegment(walk.name)) }
            addTimeNames(within: walk.value, to: &names)
        }
    }

    // MARK: Expressions

    /// The operators whose result consists of values of their operands.
    private static let selectors: Set<String> = [
        "$min", "$max", "$first", "$last", "$push", "$addToSet", "$ifNull", "$arrayElemAt", "$top", "$bottom", "$topN",
        "$bottomN", "$firstN", "$lastN", "$minN", "$maxN", "$cond", "$switch", "$let", "$map", "$filter", "$reduce", "$slice",
        "$concatArrays", "$reverseArray", "$sortArray", "$setUnion", "$setIntersection", "$setDifference", "$mergeObjects",
        "$shift", "$locf",
    ]

    static func isOperator(_ expression: ValueBytes) -> Bool {
        guard var walk = FieldWalk(expression), walk.next() else { return false }
        return walk.name.isOperatorName
    }

    func isMixed(_ path: ValueBytes) -> Bool { !mixedNames.isEmpty && mixedNames.contains(Self.lastSegment(path)) }

    /// Whether an expression may return server times, and other values too.
    func mayMixTimes(_ expression: ValueBytes) -> Bool {
        (!expression.isMap || Self.isOperator(expression)) && mayReturnTime(expression) && !isTime(expression)
    }

    /// Whether a server time may be in the result of an expression.
    func mayReturnTime(_ expression: ValueBytes) -> Bool {
        if let name: String = Self.fieldName(readBy: expression) { return timeNames.contains(name) || mixedNames.contains(name) }
        if var walk = FieldWalk(expression) {
            while walk.next() {
                if walk.name.isOperatorName, !Self.selectors.contains(walk.name.text) { return false }
                if mayReturnTime(walk.value) { return true }
            }
            return false
        }
        var elements = ElementWalk(expression)
        while let element = elements.next() { if mayReturnTime(element) { return true } }
        return false
    }

    /// Whether an expression returns only server times, unchanged.
    private func isTime(_ expression: ValueBytes) -> Bool {
        if let name: String = Self.fieldName(readBy: expression) { return timeNames.contains(name) && !mixedNames.contains(name) }
        if var walk = FieldWalk(expression), walk.next() {
            if ["$top", "$bottom", "$topN", "$bottomN", "$firstN", "$lastN", "$minN", "$maxN"].contains(walk.name.text) {
                return (findValue("output", in: walk.value) ?? findValue("input", in: walk.value)).map(isTime) ?? false
            }
            guard walk.isNamed("$arrayElemAt") else { return Self.selectors.contains(walk.name.text) && isTime(walk.value) }
            var operands = ElementWalk(walk.value)
            return operands.next().map(isTime) ?? false
        }
        var elements = ElementWalk(expression)
        guard elements.remaining > 0 else { return false }
        while let element = elements.next() { if !isTime(element) { return false } }
        return true
    }

    /// Whether a filter within `value` names a mixed field, or a time inside `$elemMatch`. The
    /// optimizer does not follow those.
    func testsMixedTimes(_ value: ValueBytes, isInSearch: Bool = false) -> Bool {
        guard var walk = FieldWalk(value) else {
            var elements = ElementWalk(value)
            while let element = elements.next() { if testsMixedTimes(element, isInSearch: isInSearch) { return true } }
            return false
        }
        while walk.next() {
            if isMixed(walk.name) || (isInSearch && timeNames.contains(Self.lastSegment(walk.name))) { return true }
            if testsMixedTimes(walk.value, isInSearch: isInSearch || walk.isNamed("$elemMatch")) { return true }
        }
        return false
    }

    /// The name of the field that a path or `$getField` returns; nil for another expression.
    private static func fieldName(readBy expression: ValueBytes) -> String? {
        if let text = expression.textBytes { return text.first == UInt8(ascii: "$") ? lastSegment(text.dropFirst()) : nil }
        guard var walk = FieldWalk(expression), walk.next(), walk.isNamed("$getField") else { return nil }
        let field: ValueBytes = findValue("field", in: walk.value) ?? walk.value
        return (findValue("$literal", in: field) ?? field).textBytes?.text
    }

    private static func lastSegment(_ path: some BidirectionalCollection<UInt8>) -> String {
        let start = path.lastIndex(of: UInt8(ascii: ".")).map { path.index(after: $0) } ?? path.startIndex
        return String(decoding: path[start...], as: UTF8.self)
    }
}
