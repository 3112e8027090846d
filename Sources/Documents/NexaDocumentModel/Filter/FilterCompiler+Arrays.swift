// Operators that look at an array as a whole or at one element at a time: $size, $all and $elemMatch.

import CSupport
import NexaWire

extension FilterCompiler {
    mutating func compileSize(
        _ name: UnsafeRawBufferPointer, _ path: FilterPath, _ reader: inout MessagePackReader
    ) throws(DocumentError) {
        guard let size = try? reader.readInt64(), size >= 0 else {
            throw refuse(name, at: path, "needs the number of elements, a non-negative integer")
        }
        let node = begin(NEXA_FILTER_SIZE, path)
        // An operand that is too large for 32 bits becomes the largest one, which no array reaches.
        program.nodes[node].operand = UInt32(clamping: size)
        end(node)
    }

    /// All of the listed values, or all of the listed `$elemMatch` conditions. An empty list matches nothing.
    mutating func compileAll(
        _ name: UnsafeRawBufferPointer, _ path: FilterPath, _ reader: inout MessagePackReader, depth: Int, bindsKey: Bool
    ) throws(DocumentError) {
        guard reader.nextKind == .array, let count = try? reader.readArrayHeader() else {
            throw refuse(name, at: path, "needs an array of values")
        }
        let node = begin(count == 0 ? NEXA_FILTER_OR : NEXA_FILTER_AND)
        var searchCount = 0
        for index in 0..<count {
            try checkNodeCount()
            let member = try value(&reader)
            if MessagePackReader(member).nextKind == .map, FilterCompiler.beginsWithOperator(member) {
                var condition = MessagePackReader(member)
                let entryCount = try mapHeader(&condition)
                let inner = try key(&condition)
                guard entryCount == 1, case .elemMatch = FilterOperator(inner) else {
                    throw refuse(name, at: path, "cannot hold operators in its array, except '$elemMatch'")
                }
                try compileElemMatch(inner, path, &condition, depth: depth + 1)
                searchCount += 1
            } else {
                try compileLiteral(path, member, bindsKey: bindsKey)
            }
            guard searchCount == 0 || searchCount == index + 1 else {
                throw refuse(name, at: path, "cannot mix values and '$elemMatch' in its array")
            }
        }
        end(node)
    }

    /// One element has to meet all of the conditions: operators apply to the element itself, names to its fields.
    mutating func compileElemMatch(
        _ name: UnsafeRawBufferPointer, _ path: FilterPath, _ reader: inout MessagePackReader, depth: Int
    ) throws(DocumentError) {
        guard reader.nextKind == .map else {
            throw refuse(name, at: path, "needs an object of operators, or of fields and conditions")
        }
        guard depth < limits.depthMax, searches.count < NEXA_FILTER_ELEM_MATCH_MAX else {
            throw tooComplex("nests deeper than \(limits.depthMax) operators or \(NEXA_FILTER_ELEM_MATCH_MAX) '$elemMatch'")
        }
        let outer = (searches, elementName)
        searches.count += 1
        searches.indexCount += FilterCompiler.indexCount(program.segments[path.segments])
        elementName = nil
        let node = begin(NEXA_FILTER_ELEM_MATCH, path)
        let element = FilterPath(name: path.name, segments: 0..<0)
        if try holdsElementOperators(reader, path) {
            try compileOperators(element, &reader, depth: depth + 1, bindsKey: false)
        } else {
            // Only maps have fields, and arrays by their indexes. Other elements never match, not even a condition that a missing
            // field meets.
            let container = begin(NEXA_FILTER_TYPE, element)
            program.nodes[container].operand = NEXA_FILTER_TYPE_MAP.rawValue | NEXA_FILTER_TYPE_ARRAY.rawValue
            end(container)
            try compileMap(&reader, depth: depth + 1, bindsKey: false)
        }
        end(node)
        (searches, elementName) = outer
    }

    /// Whether the map holds operators for the element itself, not fields, `$and`, `$or` or `$nor`.
    private func holdsElementOperators(_ reader: MessagePackReader, _ path: FilterPath) throws(DocumentError) -> Bool {
        var copy = reader
        var operatorCount = 0
        let count = try mapHeader(&copy)
        for _ in 0..<count {
            let name = try key(&copy)
            switch FilterOperator(name) {
            case .and, .or, .nor, .text: break
            default: if name.isOperatorName { operatorCount += 1 }
            }
            _ = try value(&copy)
        }
        guard operatorCount == 0 || operatorCount == count else { throw mixed(path) }
        return operatorCount > 0
    }
}
