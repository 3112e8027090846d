import NexaDocumentModel
import NexaWire

/// One of the conditions that a `$match` requires together.
package struct Conjunct {
    /// A filter with one field or operator.
    package private(set) var filter: [UInt8]
    /// The number of its written stage.
    package let stage: Int
    /// The last segments of those paths that hold server times at its written stage. It has to be
    /// compiled with these wherever it moves.
    package private(set) var timeNames: Set<String> = []
    private(set) var paths: [PathText] = []
    /// For each path, the loosest source that it can be tested on instead.
    private var tolerances: [Lineage.Fidelity] = []
    private(set) var readsWholeRow: Bool = false
    /// It cannot fail and is a function of `paths`, so it may be evaluated on other rows than
    /// written.
    private(set) var isMovable: Bool = true
    /// It can fail, but then for every row. It may be evaluated on other rows if there are some
    /// exactly when there are some as written.
    private(set) var failsUniformly: Bool = false
    /// It cannot tell equal values apart, such as 1 and 1.0, nor null from a missing field.
    private(set) var comparesByValue: Bool = true
    private(set) var readsVariables: Bool = false
    /// A later node drops every row that it drops, so it may be weakened.
    var isImplied: Bool = false
    /// It has to stay, and a copy has gone ahead.
    var hasCopy: Bool = false

    private static let comparisons: Set<String> = ["$eq", "$ne", "$gt", "$gte", "$lt", "$lte", "$in", "$nin"]

    /// The conjuncts of a filter in the order of their evaluation, in which `$expr` comes last.
    static func all(in filter: Bytes, stage: Int, timeNames: Set<String>, _ succeeds: ConstantTest) -> [Conjunct] {
        var conjuncts: [Conjunct] = []
        func add(expression: Bytes) {
            if let operands = findValue("$and", in: expression), operands.kind == .array {
                return operands.forEachElement(add(expression:))
            }
            var conjunct = Conjunct(
                [0x81, 0xA5] + PathText("$expr".utf8) + expression, stage: stage, timeNames: timeNames, succeeds)
            conjunct.failsUniformly = !conjunct.isMovable && !conjunct.readsWholeRow && expression.failsUniformly
            conjuncts.append(conjunct)
        }
        func add(filter: Bytes) {
            filter.forEachField { field in
                if field.isNamed("$and") {
                    field.value.forEachElement(add(filter:))
                } else if !field.isNamed("$expr") {
                    conjuncts.append(Conjunct([0x81] + field.entry, stage: stage, timeNames: timeNames, succeeds))
                }
            }
            filter.forEachField { if $0.isNamed("$expr") { add(expression: $0.value) } }
        }
        add(filter: filter)
        return conjuncts
    }

    /// A filter that evaluates `filters` in their order.
    package static func conjunction(_ filters: [[UInt8]]) -> [UInt8] { combine(filters, with: "$and") }

    static func combine(_ filters: [[UInt8]], with name: String) -> [UInt8] {
        guard filters.count > 1 else { return filters.first ?? [0x80] }
        return encoded { output in
            output.writeMapHeader(1)
            output.writeString(name)
            output.writeArrayHeader(filters.count)
            for filter in filters { output.append(filter) }
        }
    }

    private init(_ filter: [UInt8], stage: Int, timeNames: Set<String>, _ succeeds: ConstantTest) {
        (self.filter, self.stage) = (filter, stage)
        filter.withUnsafeBytes { inspect(filter: $0, succeeds) }
        for path in paths where timeNames.contains(Self.lastSegment(path)) { self.timeNames.insert(Self.lastSegment(path)) }
    }

    var reads: FieldSet {
        var fields: FieldSet = readsWholeRow ? .all : .none
        for (path, tolerance) in zip(paths, tolerances) { fields.insert(path, tolerating: min(tolerance, .addsMissing)) }
        return fields
    }

    /// It only asks for some scalar at its paths, so more values there never make it false.
    var isPositive: Bool { tolerances.allSatisfy { $0 == .subset } }

    /// It means the same in the filter of a scan, where only the stored times are times, and where
    /// the presence of `_rev` depends on the filter instead of the whole pipeline.
    var holdsForDocuments: Bool {
        paths.allSatisfy { path in
            ComputedFields(path: path.topLevel) != .revision
                && timeNames.contains(Self.lastSegment(path)) == FilterSubject.storedTimeNames.contains(path.text)
        }
    }

    /// The condition on the input of a node that is equivalent or, failing that, implied.
    func before(_ lineage: Lineage) -> Conjunct? {
        let sources = paths.compactMap(lineage.source)
        let isWeaker = sources.contains { $0.fidelity == .subset }
        guard sources.count == paths.count, zip(sources, tolerances).allSatisfy({ $0.fidelity <= $1 }), !(isWeaker && hasCopy)
        else { return nil }
        var moved = zip(sources, paths).allSatisfy { $0.path == $1 } ? self : renamed { lineage.source(of: $0)?.path }
        if isWeaker { moved?.isImplied = true }
        return moved
    }

    /// The same condition on the object at `parent`; nil if it reads anything else.
    func within(_ parent: PathText) -> Conjunct? {
        paths.isEmpty ? nil : renamed { $0.starts(with: parent + [.dot]) ? PathText($0.dropFirst(parent.count + 1)) : nil }
    }

    private func renamed(_ source: (PathText) -> PathText?) -> Conjunct? {
        let sources = paths.compactMap(source)
        if sources == paths { return self }
        guard sources.count == paths.count, sources.allSatisfy({ !$0.isOperator && $0.count(where: { $0 == .dot }) < 100 }),
            timeNames.isEmpty || sources.map(Self.lastSegment) == paths.map(Self.lastSegment)
        else { return nil }
        var renamed = self
        renamed.paths = sources
        renamed.filter = encoded { output in filter.withUnsafeBytes { Self.rename(filter: $0, source, into: output) } }
        return renamed
    }

    private static func rename(filter: Bytes, _ source: (PathText) -> PathText?, into output: OutputBytes) {
        output.writeMapHeader(FieldWalk(filter)?.fieldCount ?? 0)
        filter.forEachField { field in
            guard field.name.isOperatorName else {
                source(PathText(field.name))!.withUnsafeBytes { output.writeString(bytes: $0) }
                return output.append(field.value)
            }
            output.writeString(bytes: field.name)
            if field.isNamed("$expr") { return rename(expression: field.value, source, into: output) }
            output.writeArrayHeader(field.value.elements.count)
            field.value.forEachElement { rename(filter: $0, source, into: output) }
        }
    }

    private static func rename(expression: Bytes, _ source: (PathText) -> PathText?, into output: OutputBytes) {
        if let path = expression.fieldReference {
            ("$".utf8 + source(PathText(path))!).withUnsafeBytes { output.writeString(bytes: $0) }
        } else if expression.kind == .array {
            output.writeArrayHeader(expression.elements.count)
            expression.forEachElement { rename(expression: $0, source, into: output) }
        } else if let walk = FieldWalk(expression), findValue("$literal", in: expression) == nil {
            output.writeMapHeader(walk.fieldCount)
            expression.forEachField { field in
                output.writeString(bytes: field.name)
                rename(expression: field.value, source, into: output)
            }
        } else {
            output.append(expression)
        }
    }

    private static func lastSegment(_ path: PathText) -> String { PathText(path.split(separator: .dot).last ?? []).text }

    // MARK: Analysis

    private mutating func inspect(filter: Bytes, isNegated: Bool = false, _ succeeds: ConstantTest) {
        filter.forEachField { field in
            if !field.name.isOperatorName {
                paths.append(PathText(field.name))
                inspect(condition: field.value)
                // Only null tells an element that lacks the field from no element.
                tolerances.append(
                    Self.hasNull(field.value) ? .same : !isNegated && Self.isPositive(field.value) ? .subset : .addsMissing)
            } else if field.isNamed("$and") || field.isNamed("$or") || field.isNamed("$nor") {
                field.value.forEachElement { inspect(filter: $0, isNegated: isNegated || field.isNamed("$nor"), succeeds) }
            } else {
                comparesByValue = false
                if field.isNamed("$expr"), FieldSet(readBy: field.value).names != nil {
                    inspect(expression: field.value, succeeds)
                } else {
                    (readsWholeRow, isMovable) = (true, false)
                }
            }
        }
    }

    private mutating func inspect(expression: Bytes, _ succeeds: ConstantTest) {
        if !expression.isTotal(given: succeeds) { isMovable = false }
        expression.forEachSubexpression { part in
            if let path = part.fieldReference {
                paths.append(PathText(path))
                tolerances.append(.addsMissing)
            } else if let text = part.textBytes, text.isOperator, !text.elementsEqual("$$NOW".utf8) {
                readsVariables = true
            }
            // The sort of `$top` and the like names fields without a `$`.
            if let order = findValue("sortBy", in: part), order.kind == .map { (readsWholeRow, isMovable) = (true, false) }
        }
    }

    private mutating func inspect(condition: Bytes) {
        if FilterCompiler.isRegex(condition) { comparesByValue = false }
        condition.forEachElement { inspect(condition: $0) }
        condition.forEachField { field in
            if field.name.isOperatorName, !Self.comparisons.contains(field.name.text) { comparesByValue = false }
            // These fail on a geometry that is not supported.
            if field.name.starts(with: "$geo".utf8) { isMovable = false }
            inspect(condition: field.value)
        }
    }

    private static func hasNull(_ condition: Bytes) -> Bool {
        var result = condition.kind == .null
        condition.forEachElement { result = result || hasNull($0) }
        condition.forEachField { result = result || hasNull($0.value) }
        return result
    }

    private static func isPositive(_ condition: Bytes) -> Bool {
        func isScalar(_ operand: Bytes) -> Bool { operand.kind != .array && operand.kind != .map }
        guard condition.kind == .map else { return isScalar(condition) }
        var result = FieldWalk(condition)?.fieldCount != 0
        condition.forEachField { field in
            switch field.name.text {
            case "$eq", "$gt", "$gte", "$lt", "$lte", "$regex", "$options": result = result && isScalar(field.value)
            case "$in", "$all": result = result && field.value.elements.allSatisfy(isScalar)
            default: result = false
            }
        }
        return result
    }
}
