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
    private(set) var readsWholeRow: Bool = false
    /// It cannot fail and is a function of `paths`, so it may be evaluated on other rows than
    /// written.
    private(set) var isMovable: Bool = true
    /// It cannot tell equal values apart, such as 1 and 1.0, nor null from a missing field.
    private(set) var comparesByValue: Bool = true
    private(set) var hasExpression: Bool = false

    private static let comparisons: Set<String> = ["$eq", "$ne", "$gt", "$gte", "$lt", "$lte", "$in", "$nin"]

    /// The conjuncts of a filter in the order of their evaluation, in which `$expr` comes last.
    static func all(in filter: Bytes, stage: Int, timeNames: Set<String>) -> [Conjunct] {
        var conjuncts: [Conjunct] = []
        func add(expression: Bytes) {
            if let operands = findValue("$and", in: expression), operands.kind == .array {
                return operands.forEachElement(add(expression:))
            }
            conjuncts.append(Conjunct([0x81, 0xA5] + PathText("$expr".utf8) + expression, stage: stage, timeNames: timeNames))
        }
        func add(filter: Bytes) {
            filter.forEachField { field in
                if field.isNamed("$and") {
                    field.value.forEachElement(add(filter:))
                } else if !field.isNamed("$expr") {
                    conjuncts.append(Conjunct([0x81] + field.entry, stage: stage, timeNames: timeNames))
                }
            }
            filter.forEachField { if $0.isNamed("$expr") { add(expression: $0.value) } }
        }
        add(filter: filter)
        return conjuncts
    }

    /// A filter that evaluates `filters` in their order.
    package static func conjunction(_ filters: [[UInt8]]) -> [UInt8] {
        guard filters.count > 1 else { return filters.first ?? [0x80] }
        return encoded { output in
            output.writeMapHeader(1)
            output.writeString("$and")
            output.writeArrayHeader(filters.count)
            for filter in filters { output.append(filter) }
        }
    }

    private init(_ filter: [UInt8], stage: Int, timeNames: Set<String>) {
        (self.filter, self.stage) = (filter, stage)
        filter.withUnsafeBytes { inspect(filter: $0) }
        for path in paths where timeNames.contains(Self.lastSegment(path)) { self.timeNames.insert(Self.lastSegment(path)) }
    }

    var reads: FieldSet {
        var fields: FieldSet = readsWholeRow ? .all : .none
        for path in paths { fields.insert(path) }
        return fields
    }

    /// It means the same in the filter of a scan, where only the stored times are times, and where
    /// the presence of `_rev` depends on the filter instead of the whole pipeline.
    var holdsForDocuments: Bool {
        isMovable
            && paths.allSatisfy { path in
                ComputedFields(path: path.topLevel) != .revision
                    && timeNames.contains(Self.lastSegment(path)) == FilterSubject.storedTimeNames.contains(path.text)
            }
    }

    /// The equivalent condition on the input of a node; nil if there is none.
    func before(_ lineage: Lineage) -> Conjunct? {
        guard isMovable else { return nil }
        let sources = paths.compactMap(lineage.source)
        if sources == paths { return self }
        guard sources.count == paths.count, !hasExpression, timeNames.isEmpty, !sources.contains(where: \.isOperator) else {
            return nil
        }
        var renamed = self
        renamed.paths = sources
        renamed.filter = encoded { output in filter.withUnsafeBytes { Self.rename($0, by: lineage, into: output) } }
        return renamed
    }

    private static func rename(_ filter: Bytes, by lineage: Lineage, into output: OutputBytes) {
        output.writeMapHeader(FieldWalk(filter)?.fieldCount ?? 0)
        filter.forEachField { field in
            if field.name.isOperatorName {
                output.writeString(bytes: field.name)
                output.writeArrayHeader(field.value.elements.count)
                field.value.forEachElement { rename($0, by: lineage, into: output) }
            } else {
                lineage.source(of: PathText(field.name))!.withUnsafeBytes { output.writeString(bytes: $0) }
                output.append(field.value)
            }
        }
    }

    private static func lastSegment(_ path: PathText) -> String { PathText(path.split(separator: .dot).last ?? []).text }

    // MARK: Analysis

    private mutating func inspect(filter: Bytes) {
        filter.forEachField { field in
            if !field.name.isOperatorName {
                paths.append(PathText(field.name))
                inspect(condition: field.value)
            } else if field.isNamed("$and") || field.isNamed("$or") || field.isNamed("$nor") {
                field.value.forEachElement { inspect(filter: $0) }
            } else {
                let names = field.isNamed("$expr") ? FieldSet(readBy: field.value).names : nil
                paths += names ?? []
                (hasExpression, comparesByValue) = (true, false)
                if names == nil { readsWholeRow = true }
                if names == nil || !field.value.isTotal { isMovable = false }
            }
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
}
