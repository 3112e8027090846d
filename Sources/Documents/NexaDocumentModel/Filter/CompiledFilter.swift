// A filter of a request, checked and compiled once, then evaluated over the bytes of each document by the C program in
// nexa_filter.h. Array semantics are MongoDB's: a condition holds when one of the values at its path satisfies it; an array at
// the end of the path offers each of its elements and then itself; null equals missing; values of another class never satisfy a
// range condition.

import CRegex
import CSupport
import NexaText
import NexaWire

/// A compiled filter. Evaluation neither allocates nor locks.
///
/// `@unchecked Sendable`: the memory is written in `init` and never again. The exception is a filter
/// with `expressions`, which belongs to one request and is confined to one thread at a time.
package final class CompiledFilter: @unchecked Sendable {
    /// Whether every document matches (the empty filter).
    package let matchesEverything: Bool
    /// Bounds on `_id` that the filter implies: a scan of this key range sees every match.
    package let keyRange: KeyRange
    /// Unless it is empty, each match also lies in one of these ranges.
    package let keyAlternatives: [KeyRange]

    /// The computed fields that the conditions name, and those that the request can name.
    package let computedFields: ComputedFields
    package let availableFields: ComputedFields

    /// The number of instructions of all regular expressions: how much work they may do for each byte of a document.
    package let patternSize: Int

    package let collation: Collation
    package let program: nexa_filter
    /// The expressions that the program points to; held here so that they stay valid.
    package let regexes: [FilterRegex]
    /// The program points to its query too.
    package let text: TextCondition?
    /// Its `$expr` and geospatial conditions. They can fail: call `check` after each verdict, or use
    /// `evaluate`.
    package let expressions: ExpressionCondition?
    package let hasExpressions: Bool
    package let near: NearCondition?
    /// The filter that owns the program's memory, if this one does not.
    private let owner: CompiledFilter?

    init(_ parts: FilterProgram, keyRange: KeyRange, availableFields: ComputedFields = [], collation: Collation) {
        self.collation = collation
        self.keyRange = keyRange
        self.availableFields = availableFields
        computedFields = parts.computedFields
        keyAlternatives = parts.keyAlternatives
        matchesEverything = parts.nodes.count == 1 && parts.nodes[0].op == NEXA_FILTER_AND.rawValue
        regexes = parts.regexes
        text = parts.text
        (expressions, hasExpressions) = (parts.expressions, parts.expressions != nil)
        owner = nil
        near = parts.near
        patternSize = parts.regexes.reduce(0) { $0 + nexa_regex_size($1.expression) }
        // One allocation, which begins with the regexes. The parts are in descending order of alignment.
        let patterns: [UnsafeRawPointer?] = parts.regexes.map { UnsafeRawPointer($0.expression) }
        var end = UnsafeMutableRawPointer.allocate(
            byteCount: Self.byteCount(of: patterns) + Self.byteCount(of: parts.nodes) + Self.byteCount(of: parts.segments)
                + Self.byteCount(of: parts.members) + parts.pool.count + 1, alignment: 8)
        let regexList = Self.copy(patterns, to: &end)
        program = nexa_filter(
            nodes: Self.copy(parts.nodes, to: &end), segments: Self.copy(parts.segments, to: &end),
            members: Self.copy(parts.members, to: &end), pool: Self.copy(parts.pool, to: &end), regexes: regexList,
            regex_matches: nexa_regex_matches,
            text: parts.text.map { UnsafeRawPointer(Unmanaged.passUnretained($0.query).toOpaque()) },
            text_matches: { query, document, count in
                Unmanaged<TextQuery>.fromOpaque(query!).takeUnretainedValue().matches(
                    UnsafeRawBufferPointer(start: document, count: count))
            }, expressions: parts.expressions.map { Unmanaged.passUnretained($0).toOpaque() },
            expression_holds: { expressions, number, document, count, isFirst in
                Unmanaged<ExpressionCondition>.fromOpaque(expressions!).takeUnretainedValue().holds(
                    number, in: UnsafeRawBufferPointer(start: document, count: count), isFirst: isFirst)
            }, node_count: UInt32(parts.nodes.count), segment_count: UInt32(parts.segments.count),
            member_count: UInt32(parts.members.count), pool_len: UInt32(parts.pool.count),
            regex_count: UInt32(parts.regexes.count), collation: collation.code)
        withUnsafePointer(to: program) { precondition(nexa_filter_check($0), "the compiler made a malformed program") }
    }

    /// What remains of `filter` for documents that are known to satisfy its `$text`.
    package init(assumingTextOf filter: CompiledFilter) {
        var program: nexa_filter = filter.program
        program.text_matches = { _, _, _ in true }
        (self.program, collation) = (program, filter.collation)
        // The root and the TEXT node.
        matchesEverything = program.node_count == 2 && program.nodes[1].op == NEXA_FILTER_TEXT.rawValue
        (keyRange, keyAlternatives) = (filter.keyRange, filter.keyAlternatives)
        (computedFields, availableFields) = (filter.computedFields, filter.availableFields)
        (patternSize, regexes, text, owner) = (filter.patternSize, filter.regexes, nil, filter)
        (expressions, hasExpressions) = (filter.expressions, filter.hasExpressions)
        near = filter.near
    }

    /// `filter`, with narrower bounds on the keys of its matches.
    init(_ filter: CompiledFilter, keyRange: KeyRange, alternatives: [KeyRange]) {
        (self.keyRange, keyAlternatives) = (keyRange, alternatives)
        (program, collation, matchesEverything) = (filter.program, filter.collation, filter.matchesEverything)
        (computedFields, availableFields) = (filter.computedFields, filter.availableFields)
        (patternSize, regexes, text, owner) = (filter.patternSize, filter.regexes, filter.text, filter)
        (expressions, hasExpressions, near) = (filter.expressions, filter.hasExpressions, filter.near)
    }

    deinit {
        if owner == nil { UnsafeRawPointer(program.regexes).deallocate() }
    }

    /// Compiles the MessagePack map `filter`. No bytes and nil count as the empty filter. Throws BAD_FILTER naming operator and
    /// path.
    package static func compile(
        _ filter: UnsafeRawBufferPointer, collation: Collation = .binary, limits: FilterLimits = FilterLimits()
    ) throws(DocumentError) -> CompiledFilter {
        var subject = FilterSubject()
        subject.collation = collation
        return try compile(filter, on: subject, limits: limits)
    }

    /// Compiles the filter of a request, in which the server's own fields mean what a response of
    /// this shape shows. `$text` is refused without `text`, and `$expr` without `expressions`.
    package static func compile(
        _ filter: UnsafeRawBufferPointer, shape: DocumentShape, text: (any TextSchemaSource)? = nil,
        expressions: ExpressionFilter? = nil, collation: Collation = .binary, limits: FilterLimits = FilterLimits()
    ) throws(DocumentError) -> CompiledFilter {
        var subject = FilterSubject(documents: shape, text: text)
        (subject.expressions, subject.collation) = (expressions, collation)
        return try compile(filter, on: subject, limits: limits)
    }

    package static func compile(
        _ filter: UnsafeRawBufferPointer, on subject: FilterSubject, limits: FilterLimits = FilterLimits()
    ) throws(DocumentError) -> CompiledFilter {
        var compiler = FilterCompiler(limits: limits)
        compiler.subject = subject
        if let join = subject.join { try compiler.compile(filter, after: join) } else { try compiler.compile(filter) }
        if compiler.program.expressions != nil { compiler.noteZonesOfExpressions() }
        if compiler.program.assumesStoredTimes, compiler.program.computedFields.contains(.zones) {
            var subject: FilterSubject = subject
            subject.mayHaveZones = true
            return try compile(filter, on: subject, limits: limits)
        }
        return CompiledFilter(
            compiler.program, keyRange: compiler.keyRange, availableFields: subject.computedFields, collation: subject.collation)
    }

    /// Compiles a filter on the elements of one array, for `matchesElement`. Every path begins with `name`, which stands for the
    /// element, as in `{"item.price": {"$gt": 5}}` with the name `item`.
    package static func compile(
        _ filter: UnsafeRawBufferPointer, ofElement name: UnsafeRawBufferPointer, collation: Collation = .binary,
        limits: FilterLimits = FilterLimits()
    ) throws(DocumentError) -> CompiledFilter {
        var compiler = FilterCompiler(limits: limits, elementName: name)
        compiler.subject.collation = collation
        try compiler.compile(filter)
        return CompiledFilter(compiler.program, keyRange: KeyRange(), collation: collation)
    }

    /// Compiles the condition of a field, a literal or a map of operators, for `matchesElement`. Error messages name `path`.
    package static func compile(
        condition: UnsafeRawBufferPointer, path: UnsafeRawBufferPointer, collation: Collation = .binary,
        limits: FilterLimits = FilterLimits()
    ) throws(DocumentError) -> CompiledFilter {
        var compiler = FilterCompiler(limits: limits)
        compiler.subject.collation = collation
        try compiler.compile(condition: condition, path)
        return CompiledFilter(compiler.program, keyRange: KeyRange(), collation: collation)
    }

    /// Whether a MessagePack value matches a filter that was compiled for elements. It counts as the value of a field: an array
    /// also stands for its elements.
    package func matchesElement(_ value: UnsafeRawBufferPointer) -> Bool {
        withUnsafePointer(to: program) { nexa_filter_matches_field($0, value.baseAddress, value.count) }
    }

    /// Whether the MessagePack map `document` matches.
    @inline(__always)
    package func matches(_ document: UnsafeRawBufferPointer) -> Bool {
        withUnsafePointer(to: program) { nexa_filter_matches($0, document.baseAddress, document.count) }
    }

    /// Whether a stored document matches, with the computed fields that the conditions name.
    package func matches(_ document: DocumentView) -> Bool {
        var buffer: OutputBytes?
        defer { withExtendedLifetime(buffer) {} }
        return matches(computedFields.added(to: document, in: &buffer))
    }

    /// As `matches`, for a filter that may have `expressions`.
    package func evaluate(_ document: DocumentView) throws(DocumentError) -> Bool {
        let isMatch: Bool = matches(document)
        try expressions?.check()
        return isMatch
    }

    /// As `matches`, but in pieces: goes on at `place`. Nil if there is no answer yet after the conditions have read about `work`
    /// bytes, or as many as the document has if that is more: then `place` is where the next call goes on. Each call evaluates at
    /// least one condition.
    @inline(__always)
    package func verdict(on document: UnsafeRawBufferPointer, from place: inout FilterPlace, work: Int) -> Bool? {
        let verdict = withUnsafePointer(to: program) {
            nexa_filter_resume($0, document.baseAddress, document.count, work, &place.place)
        }
        return verdict == NEXA_FILTER_UNFINISHED ? nil : verdict == NEXA_FILTER_YES
    }

    /// As `verdict`, but a condition that walks many values polls `isInterrupted`. If that returns true, the verdict is void.
    package func verdict(
        on document: UnsafeRawBufferPointer, from place: inout FilterPlace, work: Int, isInterrupted: @escaping () -> Bool
    ) -> Bool? {
        var isInterrupted = isInterrupted
        return withUnsafeMutablePointer(to: &isInterrupted) { pointer in
            place.place.context = UnsafeMutableRawPointer(pointer)
            place.place.is_interrupted = { $0!.assumingMemoryBound(to: (() -> Bool).self).pointee() }
            defer { place.place.is_interrupted = nil }
            return verdict(on: document, from: &place, work: work)
        }
    }

    private static func byteCount<T>(of elements: [T]) -> Int { elements.count * MemoryLayout<T>.stride }

    private static func copy<T: BitwiseCopyable>(_ elements: [T], to end: inout UnsafeMutableRawPointer) -> UnsafePointer<T> {
        defer { end += byteCount(of: elements) }
        return UnsafePointer(end.initializeMemory(as: T.self, from: elements, count: elements.count))
    }
}

/// Where the evaluation of a filter on one document goes on.
package struct FilterPlace {
    fileprivate var place = nexa_filter_place()

    package init() {}

    /// To the start: for the next document.
    @inline(__always)
    package mutating func reset() { place.leaf = 0 }
}

/// The parts of a filter program while it is built; see nexa_filter.h.
struct FilterProgram {
    var nodes: [nexa_filter_node] = []
    var segments: [nexa_segment] = []
    var members: [nexa_filter_member] = []
    var pool: [UInt8] = []
    var regexes: [FilterRegex] = []
    var text: TextCondition?
    var expressions: ExpressionCondition?
    var near: NearCondition?
    var computedFields: ComputedFields = []
    /// Some condition compares a server time in its stored spelling only.
    var assumesStoredTimes: Bool = false
    var keyAlternatives: [KeyRange] = []
}
