import CSupport
import NexaWire

/// The expressions of a pipeline, compiled to nodes that refer to each other by index, and their evaluation on the bytes of a
/// row.
///
/// Values are MessagePack bytes. They lie in the row, among the constants, or in scratch memory, where they stay valid until the
/// next `begin`. Confined to one thread at a time.
package final class ExpressionProgram {
    /// One operation. Its operands are the `operandCount` entries of the program's `operands` from `firstOperand` on: indexes of
    /// nodes, or -1 for an operand that was not given.
    package struct Node: BitwiseCopyable {
        package var op: ExpressionOperator
        var firstOperand: Int32 = 0
        var operandCount: Int32 = 0
        /// What `first` and `count` refer to depends on the node. A constant: its bytes in `pool`. A path or a variable: its
        /// segments in `names`. An object: its field names in `names`. `$regexMatch`: its pattern in `patterns`. `$regexFind`:
        /// its pattern in `finders`. An operator that sorts: its order in `orders`. A loop: `count` is 1 if its index is read.
        var first: Int32 = 0
        var count: Int32 = 0
        /// The index of the variable that the node reads, or of the first one that it sets for its operands.
        package var variable: Int32 = -1
    }

    /// A name, by its place in the pool.
    struct Name: BitwiseCopyable {
        var offset: Int32
        var count: Int32
    }

    package var nodes = FlatList<Node>()
    var operands = FlatList<Int32>()
    var names = FlatList<Name>()
    var patterns: [CompiledFilter] = []
    var finders: [CapturingRegex] = []
    package var orders: [SortSpec] = []
    var pool = ByteArena()
    /// The current values of the variables, such as `$$this`.
    package var variables: ContiguousArray<ValueBytes> = []
    /// A stack of parts of the arrays, maps and strings that are being put together.
    var parts: ContiguousArray<ValueBytes> = []
    /// A stack of the elements of arrays whose length depends on the row. As `parts` they could take 16 times the memory.
    let stack: RowBuffer
    /// The elements that one operator sorts or reverses. It evaluates no operand while it has any here.
    var items: ReservedList<Item>
    let scratch: ScratchMemory
    /// Forgotten whenever the row changes or scratch memory is reused.
    var fields: FieldCache
    /// The elements of large constant arrays that `$in` searches, by node.
    var sets: [Int32: MemberSet] = [:]
    private var code: MemoryReservation
    /// The memory of the compiled pipeline.
    package private(set) var codeByteCount: Int = 0
    /// What is compiled replaces stages that have been charged for.
    package var isRecompiling: Bool = false
    package let single = SingleByteValues()
    package let work: WorkClock
    /// Its own, since threads that count references to one object slow each other down.
    let utc = TimeZone(offset: 0)
    /// The unit that `$dateTrunc` had last, and its name as a value.
    var lastUnit: (name: (UInt64, UInt64), unit: DateBins.Unit)?
    /// The time zones that expressions have used, and the last one of them.
    var zones: [String: TimeZone] = [:]
    var lastZone: (name: [UInt8], zone: TimeZone)?
    /// The stage whose expressions are evaluated, counted from 1, for error messages.
    package private(set) var stage = 0

    package init(work: WorkClock) {
        self.work = work
        stack = RowBuffer(work.context, for: "An expression")
        items = ReservedList(work.context, for: "An expression")
        scratch = ScratchMemory(work.context)
        fields = FieldCache(work.context)
        code = MemoryReservation(work.context, for: "The pipeline")
    }

    /// Reserves `byteCount` more for the compiled pipeline, and for the program's lists, which may double next.
    package func charge(_ byteCount: Int) throws(DocumentError) {
        try work.note(byteCount)
        if !isRecompiling { codeByteCount += byteCount }
        try code.grow(to: codeByteCount + 3 * nodes.count * (MemoryLayout<Node>.stride + 8) + 2 * pool.byteCount)
    }

    /// Drops the values made for the last row. Each stage calls this before it evaluates its expressions on a row.
    @inline(__always)
    package func begin(stage: Int) {
        self.stage = stage
        scratch.reset()
        fields.forget()
    }

    /// Evaluates an expression of another stage, or between two rows, and frees the values that it makes.
    package func evaluate<Result>(
        _ index: Int32, _ row: ValueBytes, stage: Int, _ read: (ValueBytes) throws(DocumentError) -> Result
    ) throws(DocumentError) -> Result {
        let (outer, mark): (Int, ScratchMemory.Mark) = (self.stage, scratch.mark)
        self.stage = stage
        fields.forget()
        defer {
            self.stage = outer
            fields.forget()
            scratch.rewind(to: mark)
        }
        return try read(try evaluate(index, row))
    }

    package func evaluate(_ index: Int32, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let node = nodes[Int(index)]
        switch node.op {
        case .constant: return pool.bytes(at: Int(node.first), count: Int(node.count))
        case .path: return try find(node, in: row)
        case .variable: return try find(node, in: variables[Int(node.variable)])
        case .object: return try makeObject(node, row)
        case .array: return try makeArray(node, row)
        case .bucket: return try bucket(node, row)
        case .add, .multiply: return try accumulate(node, row)
        case .subtract, .divide, .mod, .pow: return try calculate(node, row)
        case .abs, .round, .trunc, .floor, .ceil, .sqrt: return try reshape(node, row)
        case .eq, .ne, .gt, .gte, .lt, .lte, .cmp: return try compare(node, row)
        case .and, .or, .not, .cond, .ifNull, .choose: return try decide(node, row)
        case .concat, .toLower, .toUpper, .substrCP, .strLenCP, .split, .trim, .ltrim, .rtrim, .regexMatch:
            return try text(node, row)
        case .size, .arrayElemAt, .contains, .slice, .concatArrays, .first, .last, .isArray: return try array(node, row)
        case .filter, .map: return try eachElement(node, row)
        case .mergeObjects: return try merge(node, row)
        case .sum, .avg, .min, .max, .stdDevPop, .stdDevSamp: return try summarize(node, row)
        case .year, .month, .dayOfMonth, .dayOfWeek, .dayOfYear, .hour, .minute, .second, .millisecond, .dateTrunc, .dateToString:
            return try date(node, row)
        case .week, .isoWeek, .isoWeekYear, .isoDayOfWeek: return try date(node, row)
        case .type, .toText, .toInt, .toLong, .toDouble, .toDate, .toBool, .isNumber: return try convert(node, row)
        case .toDecimal, .toObjectID, .toUUID: return try convert(node, row)
        case .convert: return try convertToNamedType(node, row)
        case .bind: return try bind(node, row)
        case .reduce: return try reduce(node, row)
        case .exp, .ln, .log10, .sin, .cos, .tan, .asin, .acos, .atan, .sinh, .cosh, .tanh, .asinh, .acosh, .atanh,
            .degreesToRadians, .radiansToDegrees:
            return try function(node, row)
        case .log, .atan2: return try binaryFunction(node, row)
        case .bitAnd, .bitOr, .bitXor, .bitNot: return try bitwise(node, row)
        case .rand: return try value(.float(Double.random(in: 0..<1)))
        case .regexFind, .regexFindAll: return try regexFind(node, row)
        case .replaceOne, .replaceAll: return try replace(node, row)
        case .indexOfCP, .indexOfBytes, .indexOfArray: return try indexOf(node, row)
        case .strLenBytes, .substr, .substrBytes, .strcasecmp: return try textAsBytes(node, row)
        case .range: return try range(node, row)
        case .zip: return try zipArrays(node, row)
        case .reverseArray, .sortArray, .top, .bottom: return try reorder(node, row)
        case .firstN, .lastN, .minN, .maxN, .topN, .bottomN: return try select(node, row)
        case .median, .percentile: return try percentiles(node, row)
        case .ranked: return try ranked(node, row)
        case .setUnion, .setIntersection, .setDifference: return try combineSets(node, row)
        case .setEquals, .setIsSubset: return try compareSets(node, row)
        case .anyElementTrue, .allElementsTrue: return try quantify(node, row)
        case .objectToArray: return try objectToArray(node, row)
        case .arrayToObject: return try arrayToObject(node, row)
        case .getField, .setField, .unsetField: return try accessField(node, row)
        case .dateFromString: return try dateFromString(node, row)
        case .dateFromParts: return try dateFromParts(node, row)
        case .dateToParts: return try dateToParts(node, row)
        case .dateAdd, .dateSubtract: return try dateAdd(node, row)
        case .dateDiff: return try dateDiff(node, row)
        }
    }

    /// As `evaluate`, but a constant or a path, as most operands are, spares its large stack frame.
    @inline(__always)
    package func evaluateInline(_ index: Int32, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let node = nodes[Int(index)]
        if node.op == .constant { return pool.bytes(at: Int(node.first), count: Int(node.count)) }
        return try node.op == .path ? path(node, row) : evaluate(index, row)
    }

    @inline(never)
    private func path(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes { try find(node, in: row) }

    /// Operand `index`, evaluated; missing if it is absent.
    @inline(__always)
    func operand(_ index: Int, _ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        guard index < Int(node.operandCount) else { return .none }
        let operand = operands[Int(node.firstOperand) + index]
        let value = operand < 0 ? .none : try evaluateInline(operand, row)
        try work.note(value.count)
        return value
    }

    /// Whether operand `index` was given.
    func hasOperand(_ index: Int, _ node: Node) -> Bool {
        index < Int(node.operandCount) && operands[Int(node.firstOperand) + index] >= 0
    }

    // MARK: Paths

    /// The value at the path of `node`. Where the path leads through an array, the result is an array of the values found in its
    /// maps.
    @inline(__always)
    func find(_ node: Node, in value: ValueBytes) throws(DocumentError) -> ValueBytes {
        try work.note(value.count)
        if _slowPath(fields.admits(value)) { return try findCached(Int(node.first)..<Int(node.first + node.count), in: value) }
        if node.count == 1, !value.isArray {
            let name = names[Int(node.first)]
            return Self.field(value, pool.bytes(at: Int(name.offset), count: Int(name.count)))
        }
        return try find(Int(node.first)..<Int(node.first + node.count), in: value)
    }

    private func find(_ path: Range<Int>, in start: ValueBytes) throws(DocumentError) -> ValueBytes {
        var value = start
        for index in path {
            guard !value.isArray else { return try collect(index..<path.upperBound, value, isCached: false) }
            let name = pool.bytes(at: Int(names[index].offset), count: Int(names[index].count))
            if index + 1 == path.upperBound { return Self.field(value, name) }
            let found: nexa_bytes = nexa_mp_map_enter(value.baseAddress, value.count, name.baseAddress, name.count)
            if found.len == 0 { return .none }
            value = ValueBytes(start: found.ptr, count: found.len)
        }
        return value
    }

    /// The same through the `FieldCache`. It is separate so that narrow rows pay for one test only.
    @inline(never)
    private func findCached(_ path: Range<Int>, in start: ValueBytes) throws(DocumentError) -> ValueBytes {
        var value = start
        for index in path where value.count > 0 {
            guard !value.isArray else { return try collect(index..<path.upperBound, value, isCached: true) }
            value = try fields.find(pool.bytes(at: Int(names[index].offset), count: Int(names[index].count)), in: value)
        }
        return value
    }

    private func collect(_ path: Range<Int>, _ array: ValueBytes, isCached: Bool) throws(DocumentError) -> ValueBytes {
        let start = stack.byteCount
        defer { popStack(to: start) }
        var count = 0
        var elements = ElementWalk(array)
        var rest: ValueBytes = elements.rest(of: array)
        for _ in 0..<elements.remaining {
            let element: ValueBytes = isCached ? try fields.takeFirst(of: &rest) : elements.next() ?? .none
            try work.note(element.count)
            guard element.isMap else { continue }
            let value = try isCached ? findCached(path, in: element) : find(path, in: element)
            guard value.count > 0 else { continue }
            try push(value, from: start)
            count += 1
        }
        return try arrayOfStack(from: start, count: count)
    }

    @inline(__always)
    package static func field(_ map: ValueBytes, _ name: UnsafeRawBufferPointer) -> ValueBytes {
        let found = nexa_mp_map_find(map.baseAddress, map.count, name.baseAddress, name.count)
        return ValueBytes(start: found.ptr, count: found.len)
    }

    // MARK: Putting together

    private func makeArray(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let start = parts.count
        defer { parts.removeLast(parts.count - start) }
        for index in 0..<Int(node.operandCount) {
            let value = try operand(index, node, row)
            parts.append(value.count > 0 ? value : single.null)
        }
        return try arrayOfParts(from: start)
    }

    private func makeObject(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let start = parts.count
        defer { parts.removeLast(parts.count - start) }
        for index in 0..<Int(node.operandCount) {
            let value = try operand(index, node, row)
            guard value.count > 0 else { continue }
            // The names lie in the pool with their MessagePack headers.
            let name = names[Int(node.first) + index]
            parts.append(pool.bytes(at: Int(name.offset), count: Int(name.count)))
            parts.append(value)
        }
        return try join(from: start, tag: 0x80, count: (parts.count - start) / 2)
    }

    /// Adds an element to the array that begins at `start` in `stack`.
    @inline(__always)
    func push(_ element: ValueBytes, from start: Int) throws(DocumentError) {
        try ScratchMemory.check(valueByteCount: stack.byteCount - start + element.count)
        try stack.append(element)
    }

    func popStack(to start: Int) {
        if start == 0 { stack.release() } else { stack.output.truncate(to: start) }
    }

    func arrayOfStack(from start: Int, count: Int) throws(DocumentError) -> ValueBytes {
        try arrayOf(ValueBytes(rebasing: stack.bytes[start...]), count: count)
    }

    /// A copy of the one value that begins at `start` in `stack`.
    func valueOfStack(from start: Int) throws(DocumentError) -> ValueBytes {
        let count: Int = stack.byteCount - start
        let memory = try scratch.allocate(count)
        memory.copyMemory(from: stack.bytes.baseAddress! + start, byteCount: count)
        return ValueBytes(start: memory, count: count)
    }

    /// Makes room for `count` bytes and a few headers in the value that begins at `start` in `stack`.
    func reserveStack(_ count: Int, from start: Int) throws(DocumentError) {
        try ScratchMemory.check(valueByteCount: stack.byteCount - start + count)
        try work.note(count)
        try stack.reserve(count)
    }

    /// The array of `count` elements that lie one after the other.
    func arrayOf(_ elements: ValueBytes, count: Int) throws(DocumentError) -> ValueBytes {
        parts.append(elements)
        defer { parts.removeLast() }
        return try join(from: parts.count - 1, tag: 0x90, count: count)
    }

    /// The array of the parts from `start` on, which are whole values.
    func arrayOfParts(from start: Int) throws(DocumentError) -> ValueBytes {
        try join(from: start, tag: 0x90, count: parts.count - start)
    }

    /// A map (tag 80) or an array (tag 90) of `count` entries, whose bytes are the parts from `start` on.
    func join(from start: Int, tag: UInt8, count: Int) throws(DocumentError) -> ValueBytes {
        if count == 0 { return single[tag] }
        var byteCount = 5
        for place in start..<parts.count { byteCount += parts[place].count }
        let memory = try scratch.allocate(byteCount)
        var end = memory + ContainerHeader.write(tag, count, to: memory)
        for place in start..<parts.count {
            let part = parts[place]
            end.copyMemory(from: part.baseAddress!, byteCount: part.count)
            end += part.count
            try work.note(part.count)
        }
        return ValueBytes(start: memory, count: end - memory)
    }

    package func value(_ number: UpdateNumber) throws(DocumentError) -> ValueBytes {
        if case .integer(let whole) = number, whole >= 0, whole < 128 { return single[UInt8(whole)] }
        let memory = try scratch.allocate(UpdateNumber.byteCountMax)
        return ValueBytes(start: memory, count: number.write(to: memory))
    }

    package func value(_ whole: Int) throws(DocumentError) -> ValueBytes { try value(.integer(Int128(whole))) }

    /// A MessagePack string of these bytes, which have to be UTF-8.
    func textValue(_ bytes: UnsafeRawBufferPointer) throws(DocumentError) -> ValueBytes {
        let memory = try scratch.allocate(bytes.count + 5)
        let headerByteCount = ContainerHeader.writeText(bytes.count, to: memory)
        if bytes.count > 0 { (memory + headerByteCount).copyMemory(from: bytes.baseAddress!, byteCount: bytes.count) }
        return ValueBytes(start: memory, count: headerByteCount + bytes.count)
    }

    func textValue(_ text: String) throws(DocumentError) -> ValueBytes {
        let bytes = Array(text.utf8)
        return try bytes.span.withUnsafeBytes { bytes throws(DocumentError) in try textValue(bytes) }
    }

    // MARK: Errors

    func failure(_ op: ExpressionOperator, _ what: String) -> DocumentError {
        PipelineError.refuse(stage: stage, "\(op.rawValue)", what)
    }

    func wrongType(_ op: ExpressionOperator, _ needed: StaticString, _ value: ValueBytes) -> DocumentError {
        failure(op, "needs \(needed), not a value of type \(value.typeName)")
    }
}
