// Conditions on the fields that the server keeps beside `_id`: the computed `_rev`, and the times
// `_created_at` and `_updated_at`. A stored time lacks the zone with which it is shown. Comparisons
// convert their operand; only patterns and expressions need a copy of the document with the zones.

import CSupport
import NexaWire

extension FilterCompiler {
    /// Notes that a condition on `path` needs a computed field. `_rev` needs a number as `operand`:
    /// other conditions are about a stored `_rev`, such as the strings of CouchDB.
    mutating func noteComputedField(_ path: UnsafeRawBufferPointer, operand: UnsafeRawBufferPointer) {
        let field = ComputedFields(path: path).intersection(subject.computedFields)
        guard searches.count == 0, !field.isEmpty, UpdateNumber(operand) != nil else { return }
        program.computedFields.insert(field)
    }

    /// Notes that a pattern is matched with `path`, and returns whether that is a stored time.
    mutating func noteZones(at path: FilterPath) -> Bool {
        guard case .stored = subject.times, searches.count == 0, subject.holdsTime(at: path.name) else { return false }
        program.computedFields.insert(.zones)
        return true
    }

    mutating func noteZonesOfExpressions() {
        guard case .stored = subject.times, !subject.hidesTimes, let evaluator = program.expressions?.evaluator else { return }
        program.computedFields.formUnion(ComputedFields.zones.needed(for: evaluator.fields))
    }

    /// Whether a comparison with a time has to hold for both spellings. One alone gives the bounds
    /// that a partial index may require.
    private mutating func comparesZones() -> Bool {
        guard case .stored = subject.times, !subject.mayHaveZones else { return true }
        program.assumesStoredTimes = true
        return false
    }

    /// The times of a stored document are at its top level. A row may also have them in arrays.
    private func holdsTime(at path: FilterPath) -> Bool {
        if case .stored = subject.times, searches.count > 0 { return false }
        return subject.holdsTime(at: path.name)
    }

    /// The operand as a server time, if that is what `path` holds.
    func time(_ operand: UnsafeRawBufferPointer, at path: FilterPath) -> TimeOperand? {
        holdsTime(at: path) ? TimeOperand(operand) : nil
    }

    /// BAD_FILTER for a bound on a server time that is not a time: as a string, "26/12/2020" is above
    /// every time of this century, and a number matches nothing. A prefix such as "2026-12" is valid.
    func checkTimeBound(_ operand: UnsafeRawBufferPointer, at path: FilterPath) throws(DocumentError) {
        guard case .stored = subject.times, searches.count == 0, subject.holdsTime(at: path.name) else { return }
        guard operand.textBytes.map({ !TimeOperand.isPrefix($0) }) ?? (UpdateNumber(operand) != nil) else { return }
        throw FilterCompiler.refuse(
            "Bad filter: '\(path.name.text)' is compared with a timestamp or an ISO 8601 string such as \"2026-11-22T14:22:46Z\"",
            path: path.name.text)
    }

    /// Where a field may hold other strings, a bound applies to those as it is written.
    mutating func compileComparison(
        _ op: nexa_filter_op, _ path: FilterPath, with time: TimeOperand, original: UnsafeRawBufferPointer
    ) throws(DocumentError) {
        guard op != NEXA_FILTER_EQ, searches.count > 0 || subject.mixesTimes(at: path.name) else {
            return appendComparison(op, path, with: time, original: original)
        }
        let alternatives: Int = begin(NEXA_FILTER_OR)
        let serverTimes: Int = begin(NEXA_FILTER_AND)
        try compileServerTimeTest(path)
        appendComparison(op, path, with: time, original: original)
        end(serverTimes)
        let others: Int = begin(NEXA_FILTER_AND)
        appendComparison(op, path, original)
        if original.textBytes != nil {
            let negation: Int = begin(NEXA_FILTER_NOT)
            try compileServerTimeTest(path)
            end(negation)
        }
        end(others)
        end(alternatives)
    }

    private mutating func compileServerTimeTest(_ path: FilterPath) throws(DocumentError) {
        let pattern: [UInt8] = MessagePackValue.string("^[0-9-]{10}T[0-9:]{8}[.][0-9]{6}Z?$").encoded()
        try pattern.span.withUnsafeBytes { bytes throws(DocumentError) in
            try compileRegex(bytes, options: nil, path, bindsKey: false)
        }
    }

    private mutating func appendComparison(
        _ op: nexa_filter_op, _ path: FilterPath, with time: TimeOperand, original: UnsafeRawBufferPointer
    ) {
        // A field of a row may hold a timestamp, or an equal string in another format.
        var keepsOriginal = false
        if case .named = subject.times { keepsOriginal = op == NEXA_FILTER_EQ || original.textBytes == nil }
        // An instant between two microseconds equals no server time: an empty OR matches nothing.
        let isPossible = time.isExact || op != NEXA_FILTER_EQ
        let hasZones: Bool = comparesZones()
        let alternatives = keepsOriginal || !isPossible || (hasZones && op == NEXA_FILTER_EQ) ? begin(NEXA_FILTER_OR) : nil
        if keepsOriginal { appendComparison(op, path, original) }
        if isPossible {
            let op = time.isExact ? op : op == NEXA_FILTER_GTE ? NEXA_FILTER_GT : op == NEXA_FILTER_LT ? NEXA_FILTER_LTE : op
            let isAbove: Bool = hasZones && (op == NEXA_FILTER_GT || op == NEXA_FILTER_LTE)
            (isAbove ? time.zoned : time.floor).withUnsafeBytes { appendComparison(op, path, $0) }
            if hasZones, op == NEXA_FILTER_EQ { time.zoned.withUnsafeBytes { appendComparison(op, path, $0) } }
        }
        if let alternatives { end(alternatives) }
    }

    /// Adds to the members of `$in` the server times that equal them, and returns the owner of their bytes.
    mutating func addTimes(to members: inout [UnsafeRawBufferPointer], at path: FilterPath) -> OutputBytes? {
        guard holdsTime(at: path) else { return nil }
        let times = OutputBytes()
        let hasZones: Bool = comparesZones()
        for time in members.compactMap(TimeOperand.init) where time.isExact {
            times.append(time.floor)
            if hasZones { times.append(time.zoned) }
        }
        var reader = MessagePackReader(times.bytes)
        while let time = try? reader.readRawValue() { members.append(time) }
        return times
    }
}
