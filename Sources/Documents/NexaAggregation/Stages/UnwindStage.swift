import CSupport
import NexaDocumentModel
import NexaQuery
import NexaWire

/// `$unwind`: a row for each element of an array, in which the element replaces the array.
///
///     | row in front of the array | element | row behind it |
///
/// A value that is no array counts as an array with this one element. Rows in which the field is missing, null or an empty array
/// are left out, or kept with `preserveNullAndEmptyArrays`.
final class UnwindStage: Stage {
    struct Options {
        /// The names that lead to the array, through maps alone.
        var path: [ArraySlice<UInt8>] = []
        var keepsEmpty = false
        /// Writes the index of the element into a field, as the value of this variable of the program.
        var index: (shape: RowShape, variable: Int)?
    }

    let options: Options
    /// The index of the first element of the next array, which a `JoinStage` passes in chunks.
    var firstIndex = 0
    private let program: ExpressionProgram
    private let number: Int
    private let removal: RowShape
    private let made: RowBuffer
    private let shaped: RowBuffer
    /// The row whose elements are handed on, while the stage is pending.
    private let held: RowBuffer
    /// Where the array lies in the row.
    private var valueRange = 0..<0
    /// The offset of the next element in the row.
    private var position = 0
    private var remaining = 0
    private var index = 0

    init(_ options: Options, _ program: ExpressionProgram, stage number: Int, _ work: WorkClock) {
        self.options = options
        self.program = program
        self.number = number
        removal = RowShape(.drop, at: options.path)
        (made, shaped, held) = (RowBuffer(work.context), RowBuffer(work.context), RowBuffer(work.context))
        super.init(work)
    }

    override var isStateless: Bool { true }
    override var isPending: Bool { remaining > 0 }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        try work.note(row.count)
        defer { releaseRows() }
        var value = row
        for name in options.path {
            let found = name.span.withUnsafeBytes { nexa_mp_map_find(value.baseAddress, value.count, $0.baseAddress, $0.count) }
            value = ValueBytes(start: found.ptr, count: found.len)
            if value.count == 0 { break }
        }
        if value.isNullOrMissing || value.isEmptyArray {
            guard options.keepsEmpty else { return .more }
            return try pass(value.isArray ? without(row) : row, index: nil)
        }
        guard value.isArray else { return try pass(row, index: nil) }
        let start = value.baseAddress! - row.baseAddress!
        valueRange = start..<start + value.count
        var reader = MessagePackReader(value)
        remaining = (try? reader.readArrayHeader()) ?? 0
        position = start + reader.position
        index = firstIndex
        let flow = try handOn(row)
        guard remaining > 0 else { return flow == .stop ? .stop : .more }
        try held.append(row)
        return .stop
    }

    override func resume() throws(DocumentError) -> Flow {
        let flow = try handOn(held.bytes)
        if remaining == 0 { held.release() }
        releaseRows()
        return flow
    }

    override func restart() {
        remaining = 0
        held.release()
    }

    private func releaseRows() {
        made.release()
        shaped.release()
    }

    private func handOn(_ row: ValueBytes) throws(DocumentError) -> Flow {
        while remaining > 0 {
            let byteCount = nexa_mp_skip(row.baseAddress! + position, row.count - position)
            made.removeAll()
            try made.reserve(row.count - valueRange.count + byteCount)
            let output = made.output
            output.append(UnsafeRawBufferPointer(rebasing: row[..<valueRange.lowerBound]))
            output.append(UnsafeRawBufferPointer(rebasing: row[position..<position + byteCount]))
            output.append(UnsafeRawBufferPointer(rebasing: row[valueRange.upperBound...]))
            position += byteCount
            remaining -= 1
            index += 1
            if try pass(made.bytes, index: index - 1) == .stop { return .stop }
            if try work.isTimeUp(after: made.byteCount) { return .pause }
        }
        return .more
    }

    /// The row without the empty array, which has no element to replace it.
    private func without(_ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        made.removeAll()
        try removal.apply(to: row, program, into: made)
        return made.bytes
    }

    private func pass(_ row: ValueBytes, index: Int?) throws(DocumentError) -> Flow {
        guard let (shape, variable) = options.index else { return try pass(row) }
        program.begin(stage: number)
        program.variables[variable] =
            try index.map { index throws(DocumentError) in try program.value(index) } ?? program.single.null
        shaped.removeAll()
        try shape.apply(to: row, program, into: shaped)
        return try pass(shaped.bytes)
    }
}
