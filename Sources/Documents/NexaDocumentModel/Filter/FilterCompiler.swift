// From a filter's MessagePack to a filter program. One recursive descent over the bytes:
//
//     map      = { path: condition | "$and"/"$or"/"$nor": [map, ...] | "$expr": ... | "$text": {...} }     all must hold
//     condition = { "$op": operand, ... } | literal                        a map that begins with "$" holds operators
//
// An unknown operator makes the filter an error, which names the operator and its path: nothing is ignored.

import CSupport
import NexaWire

package struct FilterCompiler {
    var program = FilterProgram()
    var keyRange = KeyRange()
    let limits: FilterLimits
    var subject = FilterSubject()
    /// The name that every path has to begin with, when the filter is for the elements of one array: it stands for the element.
    var elementName: UnsafeRawBufferPointer?
    /// The `$elemMatch` around what is being compiled: how many, and the array indexes in their paths.
    var searches = (count: 0, indexCount: 0)
    /// The number of `$nor` around it.
    var norCount = 0
    var geoBudget = GeoBudget()

    init(limits: FilterLimits, elementName: UnsafeRawBufferPointer? = nil) {
        self.limits = limits
        self.elementName = elementName
    }

    mutating func compile(_ filter: UnsafeRawBufferPointer) throws(DocumentError) {
        if filter.isEmpty || filter[0] == 0xC0 {
            let root = begin(NEXA_FILTER_AND)
            end(root)
            return
        }
        var reader = MessagePackReader(filter)
        guard reader.nextKind == .map else { throw FilterCompiler.refuse("A filter must be an object of fields and conditions") }
        do throws(MessagePackError) {
            guard try MessagePackReader(filter).measured() == filter.count else { throw MessagePackError(.wrongType, at: 0) }
        } catch {
            throw FilterCompiler.malformed(error)
        }
        // Room for the usual few conditions.
        program.nodes.reserveCapacity(4)
        program.segments.reserveCapacity(4)
        program.pool.reserveCapacity(filter.count + 16)
        try compileMap(&reader, depth: 0, bindsKey: elementName == nil)
        keyRange.settle()
    }

    /// A condition on its own: its path has no segments.
    mutating func compile(condition: UnsafeRawBufferPointer, _ name: UnsafeRawBufferPointer) throws(DocumentError) {
        var reader = MessagePackReader(condition)
        let root = begin(NEXA_FILTER_AND)
        try compileField(FilterPath(name: name, segments: 0..<0), &reader, depth: 0, bindsKey: false)
        end(root)
    }

    // MARK: Maps of fields

    /// A map of fields and logical operators, all of which must hold. `bindsKey`: every match must satisfy it, so it bounds
    /// `_id`.
    mutating func compileMap(_ reader: inout MessagePackReader, depth: Int, bindsKey: Bool) throws(DocumentError) {
        guard depth <= limits.depthMax else { throw tooComplex("nests deeper than \(limits.depthMax) operators") }
        let node = begin(NEXA_FILTER_AND)
        var text: (name: UnsafeRawBufferPointer, operand: UnsafeRawBufferPointer)?
        var expressions: [(name: UnsafeRawBufferPointer, operand: UnsafeRawBufferPointer)] = []
        for _ in 0..<(try mapHeader(&reader)) {
            try checkNodeCount()
            let name = try key(&reader)
            if !name.isOperatorName {
                try compileField(try path(name), &reader, depth: depth, bindsKey: bindsKey)
            } else if name.elementsEqual("$text".utf8) {
                guard text == nil else { throw refuse(name, "may occur only once in a filter") }
                text = (name, try value(&reader))
            } else if name.elementsEqual("$expr".utf8) {
                expressions.append((name, try value(&reader)))
            } else {
                try compileLogical(name, &reader, depth: depth, bindsKey: bindsKey)
            }
        }
        // Late, because it costs far more than the other conditions.
        if let text { try compileText(text.name, text.operand, isRequired: bindsKey) }
        // An expression can fail. It sees only documents that the other conditions accept, with any plan.
        for (name, operand) in expressions {
            try checkNodeCount()
            if try !compileKeyComparison(operand, bindsKey: bindsKey) {
                try compileExpression(name, operand, isRequired: bindsKey)
            }
        }
        end(node)
    }

    private mutating func compileLogical(
        _ name: UnsafeRawBufferPointer, _ reader: inout MessagePackReader, depth: Int, bindsKey: Bool
    ) throws(DocumentError) {
        let op: nexa_filter_op
        switch FilterOperator(name) {
        case .and: op = NEXA_FILTER_AND
        case .or: op = NEXA_FILTER_OR
        case .nor: op = NEXA_FILTER_NOR
        case .some: throw refuse(name, "must be applied to a field, as in {\"field\": {\"\(text(name))\": ...}}")
        case nil: throw refuse(name, "is not known")
        }
        guard reader.nextKind == .array, let count = try? reader.readArrayHeader(), count > 0 else {
            throw refuse(name, "needs an array of at least one filter")
        }
        let node = begin(op)
        if op == NEXA_FILTER_NOR { norCount += 1 }
        for _ in 0..<count {
            try checkNodeCount()
            guard reader.nextKind == .map else { throw refuse(name, "needs an array of filter objects") }
            try compileMap(&reader, depth: depth + 1, bindsKey: bindsKey && op == NEXA_FILTER_AND)
        }
        if op == NEXA_FILTER_NOR { norCount -= 1 }
        end(node)
    }

    // MARK: Conditions of one field

    private mutating func compileField(
        _ path: FilterPath, _ reader: inout MessagePackReader, depth: Int, bindsKey: Bool
    ) throws(DocumentError) {
        if subject.hidesTimes, searches.count == 0, subject.holdsTime(at: path.name) {
            throw StoredLayout.reservedName(path.name.text, .badFilter)
        }
        if try holdsOperators(reader, path) {
            try compileOperators(path, &reader, depth: depth, bindsKey: bindsKey)
        } else {
            try compileLiteral(path, try value(&reader), bindsKey: bindsKey)
        }
    }

    /// A map of operators on `path`, all of which must hold.
    mutating func compileOperators(
        _ path: FilterPath, _ reader: inout MessagePackReader, depth: Int, bindsKey: Bool
    ) throws(DocumentError) {
        guard depth <= limits.depthMax else { throw tooComplex("nests deeper than \(limits.depthMax) operators") }
        var pattern: UnsafeRawBufferPointer?
        var options: UnsafeRawBufferPointer?
        var near: [(name: UnsafeRawBufferPointer, operand: UnsafeRawBufferPointer)] = []
        for _ in 0..<(try mapHeader(&reader)) {
            try checkNodeCount()
            let name = try key(&reader)
            switch FilterOperator(name) {
            case .eq: try compileComparison(NEXA_FILTER_EQ, path, try value(&reader), bindsKey: bindsKey)
            case .gt: try compileComparison(NEXA_FILTER_GT, path, try value(&reader), bindsKey: bindsKey)
            case .gte: try compileComparison(NEXA_FILTER_GTE, path, try value(&reader), bindsKey: bindsKey)
            case .lt: try compileComparison(NEXA_FILTER_LT, path, try value(&reader), bindsKey: bindsKey)
            case .lte: try compileComparison(NEXA_FILTER_LTE, path, try value(&reader), bindsKey: bindsKey)
            case .ne:
                try refuseRegex(name, path, reader)
                try compileExclusion(path, try value(&reader))
            case .in: try compileMembers(name, path, &reader, bindsKey: bindsKey)
            case .nin:
                let node = begin(NEXA_FILTER_NOT)
                try compileMembers(name, path, &reader, bindsKey: false)
                end(node)
            case .exists:
                let node = FilterCompiler.isTrue(try value(&reader)) ? nil : begin(NEXA_FILTER_NOT)
                end(begin(NEXA_FILTER_EXISTS, path))
                if let node { end(node) }
            case .not:
                let node = begin(NEXA_FILTER_NOT)
                if try holdsOperators(reader, path) {
                    try compileOperators(path, &reader, depth: depth + 1, bindsKey: false)
                } else if case let operand = try value(&reader), FilterCompiler.isRegex(operand) {
                    try compileRegex(operand, options: nil, path, bindsKey: false)
                } else {
                    throw refuse(name, at: path, "needs an object of operators, or a regular expression")
                }
                end(node)
            case .type: try compileType(name, path, try value(&reader))
            case .mod: try compileMod(name, path, &reader)
            case .size: try compileSize(name, path, &reader)
            case .all: try compileAll(name, path, &reader, depth: depth, bindsKey: bindsKey)
            case .elemMatch: try compileElemMatch(name, path, &reader, depth: depth)
            case .regex: pattern = try value(&reader)
            case .options: options = try value(&reader)
            case .geoWithin: try compileRegion(name, path, try value(&reader), intersects: false)
            case .geoIntersects: try compileRegion(name, path, try value(&reader), intersects: true)
            case .near, .distance: near.append((name, try value(&reader)))
            case .and, .or, .nor, .text, .expr:
                throw refuse(name, at: path, "is a top-level operator and cannot be applied to a field")
            case nil: throw refuse(name, at: path, "is not known")
            }
        }
        if !near.isEmpty { try compileNear(near, path, isRequired: bindsKey) }
        // `$regex` and `$options` make one condition, and may come in either order.
        if pattern != nil || options != nil { try compileRegex(pattern, options: options, path, bindsKey: bindsKey) }
    }

    mutating func compileComparison(
        _ op: nexa_filter_op, _ path: FilterPath, _ operand: UnsafeRawBufferPointer, bindsKey: Bool
    ) throws(DocumentError) {
        if let time = time(operand, at: path) { return try compileComparison(op, path, with: time, original: operand) }
        if op != NEXA_FILTER_EQ { try checkTimeBound(operand, at: path) }
        if operand.kind == .ext { try checkTypedOperand(operand, op, at: path) }
        appendComparison(op, path, operand)
        noteComputedField(path.name, operand: operand)
        if bindsKey { bindKey(op, path, CollectionOfOne(operand)) }
    }

    mutating func appendComparison(_ op: nexa_filter_op, _ path: FilterPath, _ operand: UnsafeRawBufferPointer) {
        let node = begin(op, path)
        program.nodes[node].operand = UInt32(program.pool.count)
        program.nodes[node].operand_len = UInt32(operand.count)
        program.pool.append(contentsOf: operand)
        end(node)
    }

    private mutating func compileMembers(
        _ name: UnsafeRawBufferPointer, _ path: FilterPath, _ reader: inout MessagePackReader, bindsKey: Bool
    ) throws(DocumentError) {
        guard reader.nextKind == .array, let count = try? reader.readArrayHeader() else {
            throw refuse(name, at: path, "needs an array of values")
        }
        try checkMemberCount(adding: count)
        var members: [UnsafeRawBufferPointer] = []
        var patterns: [UnsafeRawBufferPointer] = []
        members.reserveCapacity(count)
        for _ in 0..<count {
            let member = try value(&reader)
            if limits.refusesOperatorsInLists, MessagePackReader(member).nextKind == .map,
                FilterCompiler.beginsWithOperator(member)
            {
                throw refuse(name, at: path, "cannot hold operators in its array")
            }
            if limits.refusesOperatorsInLists, member.kind == .ext, FilterCompiler.isRegex(member) {
                patterns.append(member)
                continue
            }
            members.append(member)
            noteComputedField(path.name, operand: member)
        }
        let alternatives = patterns.isEmpty ? nil : begin(NEXA_FILTER_OR)
        let node = begin(NEXA_FILTER_IN, path)
        let times = addTimes(to: &members, at: path)
        defer { withExtendedLifetime(times) {} }
        if subject.collation.isBinary, members.allSatisfy({ $0[0] & 0xE0 == 0xA0 }) {
            // Short strings, such as ids, need no decoding.
            members.sort { isBelow(UnsafeRawBufferPointer(rebasing: $0[1...]), UnsafeRawBufferPointer(rebasing: $1[1...])) }
        } else {
            members.sort { [collation = subject.collation] in collation.compare($0, $1) < 0 }
        }
        program.nodes[node].operand = UInt32(program.members.count)
        program.nodes[node].operand_len = UInt32(members.count)
        for member in members {
            program.members.append(nexa_filter_member(offset: UInt32(program.pool.count), len: UInt32(member.count)))
            program.pool.append(contentsOf: member)
        }
        end(node)
        for pattern in patterns { try compileRegex(pattern, options: nil, path, bindsKey: false) }
        if let alternatives { end(alternatives) } else if bindsKey { bindKey(NEXA_FILTER_EQ, path, members) }
    }

    // MARK: Program parts

    /// Appends a node whose children follow until `end`; returns its index.
    mutating func begin(_ op: nexa_filter_op, _ path: FilterPath? = nil) -> Int {
        var node = nexa_filter_node()
        node.op = op.rawValue
        if let path {
            node.segment = UInt32(path.segments.lowerBound)
            node.segment_count = UInt32(path.segments.count)
        }
        program.nodes.append(node)
        return program.nodes.count - 1
    }

    mutating func end(_ node: Int) {
        program.nodes[node].end = UInt32(program.nodes.count)
    }

    private func checkMemberCount(adding count: Int) throws(DocumentError) {
        guard program.members.count + count > limits.memberCountMax else { return }
        throw tooComplex("has more than \(limits.memberCountMax) values in its arrays")
    }

    func checkNodeCount() throws(DocumentError) {
        if program.nodes.count >= limits.nodeCountMax { throw tooComplex("has more than \(limits.nodeCountMax) conditions") }
    }

    /// Adds a dotted path to the program.
    mutating func path(_ name: UnsafeRawBufferPointer) throws(DocumentError) -> FilterPath {
        let dotCount = name.reduce(0) { $0 + ($1 == UInt8(ascii: ".") ? 1 : 0) }
        let buffer = UnsafeMutableBufferPointer<nexa_segment>.allocate(capacity: min(limits.pathSegmentCountMax, dotCount + 1))
        defer { buffer.deallocate() }
        let count = nexa_path_split(name.baseAddress, name.count, buffer.baseAddress, buffer.count)
        guard count > 0 else {
            if dotCount >= limits.pathSegmentCountMax {
                throw tooComplex("has a path of more than \(limits.pathSegmentCountMax) segments")
            }
            throw FilterCompiler.refuse(
                "Bad filter: the path '\(text(name))' has an empty segment or more than \(NEXA_PATH_INDEXES_MAX) array indexes",
                path: text(name))
        }
        var segments = buffer[..<count]
        if let elementName {
            guard name.prefix(Int(segments[0].len)).elementsEqual(elementName) else {
                throw FilterCompiler.refuse(
                    "Bad filter: the path '\(text(name))' does not begin with '\(text(elementName))'", path: text(name))
            }
            segments = segments.dropFirst()
        }
        let indexCount = searches.indexCount + FilterCompiler.indexCount(segments)
        guard indexCount <= NEXA_PATH_INDEXES_MAX else {
            throw tooComplex(
                "has more than \(NEXA_PATH_INDEXES_MAX) array indexes in the paths of nested '$elemMatch'")
        }
        let base = UInt32(program.pool.count)
        let first = program.segments.count
        program.pool.append(contentsOf: name)
        for segment in segments {
            program.segments.append(nexa_segment(offset: base + segment.offset, len: segment.len, index: segment.index))
        }
        return FilterPath(name: name, segments: first..<program.segments.count)
    }

    static func indexCount(_ segments: some Sequence<nexa_segment>) -> Int {
        segments.count { $0.index != NEXA_NO_INDEX }
    }
}

/// A path whose segments are in the program.
struct FilterPath {
    /// The dotted text, borrowed from the filter's bytes.
    let name: UnsafeRawBufferPointer
    /// Empty: the condition is on the value itself.
    let segments: Range<Int>
    var isKey: Bool { name.elementsEqual("_id".utf8) }
}
