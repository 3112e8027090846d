// The work memory of a request's filter. The figures are estimates from above: Swift's arrays and RE2 allocate by themselves.

import CRegex
import CSupport
import NexaText

extension CompiledFilter {
    /// A filter of at most this size is covered by the reservation that every request has for its cursor.
    private static let unreservedByteCountMax: Int = 16 << 10
    /// A value of `$in`, with its key or its index interval in the planner.
    private static let memberByteCount: Int = 256
    /// What RE2 may use of `patternMemoryMax` for a search that only asks whether there is a match.
    private static let patternByteCountMax: Int = 3 << 20

    /// Compiles the filter of a request. Afterwards `memory` covers the filter and the plan that is made from it.
    package static func compile(
        _ filter: UnsafeRawBufferPointer, shape: DocumentShape, text: (any TextSchemaSource)? = nil,
        collation: Collation = .binary, reserving memory: inout MemoryReservation
    ) throws(DocumentError) -> CompiledFilter {
        // The operands exist in a growing array and in its final copy.
        if filter.count > unreservedByteCountMax { try memory.grow(to: 3 * filter.count) }
        var subject = FilterSubject(documents: shape, text: text)
        (subject.collation, subject.context) = (collation, memory.context)
        let compiled = try compile(filter, on: subject, limits: FilterLimits(mayBlock: memory.context.mode != .inline))
        let byteCount = compiled.byteCount
        if byteCount > unreservedByteCountMax { try memory.grow(to: byteCount) }
        memory.shrink(to: byteCount)
        return compiled
    }

    /// Checks the filter of a request for a collection that does not exist. Its result is empty,
    /// with `$text` too, as in MongoDB.
    package static func validate(_ filter: UnsafeRawBufferPointer, _ context: WorkContext) throws(DocumentError) {
        var subject = FilterSubject(text: TextSchema.placeholder, geo: .all)
        subject.context = context
        _ = try compile(filter, on: subject, limits: FilterLimits(mayBlock: context.mode != .inline))
    }

    /// The memory of the filter, of its bounds, and of the DFA states that its patterns may cache.
    package var byteCount: Int {
        let patterns = regexes.reduce(0) { sum, regex in
            let size = nexa_regex_size(regex.expression)
            return sum + min(512 * size * size, Self.patternByteCountMax)
        }
        return 2 * Int(program.pool_len) + Self.memberByteCount * Int(program.member_count + program.node_count) + patterns
            + (text?.query.byteCount ?? 0) + (expressions?.byteCount ?? 0)
    }
}
