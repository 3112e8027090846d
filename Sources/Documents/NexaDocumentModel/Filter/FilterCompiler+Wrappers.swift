import CSupport
import NexaWire

/// The operand of an OR node whose children are comparisons on the node's own path.
package let filterAnyOfMark: UInt32 = 1

extension FilterCompiler {
    /// `$_anyOf`, which `WrapperResolver` writes: an array of clauses that all have to hold. A
    /// clause is an array of one map of operators, or of several comparisons of which one has to
    /// hold.
    mutating func compileAnyOf(
        _ name: UnsafeRawBufferPointer, _ path: FilterPath, _ reader: inout MessagePackReader, depth: Int, bindsKey: Bool
    ) throws(DocumentError) {
        guard limits.takesWrappers, let clauseCount = try? reader.readArrayHeader() else { throw malformedAnyOf(name, path) }
        for _ in 0..<clauseCount {
            guard let count = try? reader.readArrayHeader(), count > 0 else { throw malformedAnyOf(name, path) }
            if count == 1 {
                try compileOperators(path, &reader, depth: depth + 1, bindsKey: bindsKey)
                continue
            }
            let node = begin(NEXA_FILTER_OR, path)
            program.nodes[node].operand = filterAnyOfMark
            var bounds: [(op: nexa_filter_op, operand: UnsafeRawBufferPointer)] = []
            for _ in 0..<count {
                try checkNodeCount()
                guard (try? reader.readMapHeader()) == 1, let op = Self.comparisons[try key(&reader).text] else {
                    throw malformedAnyOf(name, path)
                }
                let operand = try value(&reader)
                try compileComparison(op, path, operand, bindsKey: false)
                if op != NEXA_FILTER_EQ { bounds.append((op, operand)) }
            }
            end(node)
            guard count == 2, bounds.count == 2 else { continue }
            if program.nodes.count == node + 3, let converted = Self.convertedTypes(of: bounds[1].operand) {
                (program.nodes[node + 1].types, program.nodes[node + 2].types) = (converted, ~converted)
            }
            if bindsKey, path.isKey { bindKey(string: bounds[0], typed: bounds[1]) }
        }
    }

    /// The values that can be conversions of this type. Only they are compared with a converted bound:
    /// a range of ObjectIds must not match every string, nor a rounded bound a decimal.
    private static func convertedTypes(of bound: UnsafeRawBufferPointer) -> UInt32? {
        switch TypedValue(bound) {
        case .objectID: NEXA_FILTER_TYPE_OBJECT_ID_TEXT.rawValue
        case .uuid: NEXA_FILTER_TYPE_UUID_TEXT.rawValue
        case .decimal: NEXA_FILTER_TYPE_DOUBLE.rawValue
        default: nil
        }
    }

    /// `$ne`. A program may pass on an object such as `{"$oid": ...}` as it has parsed it from the
    /// output of HTTP or a tool. That differs from every stored value, so the value that it spells is
    /// excluded too.
    mutating func compileExclusion(_ path: FilterPath, _ operand: UnsafeRawBufferPointer) throws(DocumentError) {
        try compileInequality(path, operand)
        guard limits.takesWrappers, Self.beginsWithOperator(operand), let spelled = Self.value(spelledBy: operand) else { return }
        try spelled.span.withUnsafeBytes { value throws(DocumentError) in try compileInequality(path, value) }
    }

    private mutating func compileInequality(_ path: FilterPath, _ operand: UnsafeRawBufferPointer) throws(DocumentError) {
        let node = begin(NEXA_FILTER_NOT)
        try compileComparison(NEXA_FILTER_EQ, path, operand, bindsKey: false)
        end(node)
    }

    /// Whether the third of the next values is a map, as the last representation of a `TypeWrapper`
    /// is.
    static func beginsWithRepresentations(_ reader: MessagePackReader) -> Bool {
        var reader = reader
        return (try? reader.skipValue()) != nil && (try? reader.skipValue()) != nil && reader.nextKind == .map
    }

    /// Nil unless the object is Extended JSON.
    private static func value(spelledBy object: UnsafeRawBufferPointer) -> [UInt8]? {
        guard var walk = FieldWalk(object), walk.next(), MongoTypes.isTypeName(walk.name),
            let text = try? JSONText.write(object),
            // In an array, because the parser takes a map at the top level for a document.
            let array = try? JSONParser.parse("[\(String(decoding: text, as: UTF8.self))]", extensions: .keptTypes)
        else { return nil }
        let value = Array(array.dropFirst())
        return value.withUnsafeBytes { $0.kind == .map } ? nil : value
    }

    private static let comparisons: [String: nexa_filter_op] = [
        "$eq": NEXA_FILTER_EQ, "$gt": NEXA_FILTER_GT, "$gte": NEXA_FILTER_GTE, "$lt": NEXA_FILTER_LT, "$lte": NEXA_FILTER_LTE,
    ]

    private func malformedAnyOf(_ name: UnsafeRawBufferPointer, _ path: FilterPath) -> DocumentError {
        refuse(name, at: path, "needs an array of arrays of comparisons, and cannot be stored")
    }
}
