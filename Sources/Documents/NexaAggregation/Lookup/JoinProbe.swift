import NexaDocumentModel
import NexaWire

/// The probe side of the hash join of a `$lookup`. If the next stage unwinds its array, the probe
/// replaces both: it passes on the outer row with each of its matches, and builds no array.
///
/// It takes the rows whose key is one value. Each thread has its own probe of the same table.
final class JoinProbe {
    /// What the threads share.
    typealias Table = (owner: JoinTable, index: JoinTable.Index)

    let table: Table
    private let index: JoinTable.Index
    private let target: JoinStage.Target
    private let program: ExpressionProgram
    private let number: Int
    private let work: WorkClock
    /// The names of the local path, and then that of a top-level target with its header.
    private var names = ByteArena(capacity: 64)
    private var path = FlatList<(offset: Int, count: Int)>()
    private var name: (bare: ValueBytes, encoded: ValueBytes)?
    private let made: RowBuffer
    /// The row whose remaining matches are at `cursor`.
    private let held: RowBuffer
    private var cursor: JoinTable.Index.Cursor?

    init(
        _ table: Table, local: [[UInt8]], _ target: JoinStage.Target, _ program: ExpressionProgram, stage number: Int,
        _ work: WorkClock
    ) {
        (self.table, index, self.target, self.program, self.number, self.work) = (
            table, table.index, target, program, number, work
        )
        (made, held) = (RowBuffer(work.context), RowBuffer(work.context))
        for name in local { path.append((name.withUnsafeBytes { names.append($0) }, name.count)) }
        guard target.path.count == 1 else { return }
        let encoded = OutputBytes()
        target.path[0].withUnsafeBytes { encoded.writeString(bytes: $0) }
        let offset = names.append(encoded.bytes)
        let bytes = names.bytes(at: offset, count: encoded.byteCount)
        name = (ValueBytes(rebasing: bytes.suffix(target.path[0].count)), bytes)
    }

    var isPending: Bool { cursor != nil }

    /// Null for a missing one. Nil if its path meets an array.
    @inline(__always)
    func key(of row: ValueBytes) -> ValueBytes? {
        var value = row
        for place in 0..<path.count {
            value = ExpressionProgram.field(value, names.bytes(at: path[place].offset, count: path[place].count))
            if value.isArray { return nil }
        }
        return value.isEmpty ? program.single.null : value
    }

    /// False only if the row has no match.
    func mayMatch(_ row: ValueBytes) -> Bool {
        guard let key = key(of: row) else { return true }
        var cursor = index.find(key)
        return index.next(&cursor, key) != nil
    }

    /// For a sink that takes all of them at once.
    func pass(matchesOf key: ValueBytes, to sink: Stage) throws(DocumentError) {
        var cursor = index.find(key)
        while let match = index.next(&cursor, key) {
            try work.note(match.count)
            _ = try sink.take(match)
        }
    }

    /// Passes the joined rows to the stage after `unwind`. Nil if the row has no match.
    @inline(__always)
    func take(_ row: ValueBytes, key: ValueBytes, after unwind: Stage) throws(DocumentError) -> Flow? {
        var cursor = index.find(key)
        guard let match = index.next(&cursor, key) else { return nil }
        let flow = try pass(row, key: key, from: match, &cursor, after: unwind)
        guard !cursor.isAtEnd else { return flow == .stop ? .stop : .more }
        try held.append(row)
        self.cursor = cursor
        return .stop
    }

    func resume(after unwind: Stage) throws(DocumentError) -> Flow {
        guard var cursor = cursor.take(), let key = key(of: held.bytes) else { return .more }
        defer { if cursor.isAtEnd { held.release() } else { self.cursor = cursor } }
        guard let match = index.next(&cursor, key) else { return .more }
        return try pass(held.bytes, key: key, from: match, &cursor, after: unwind)
    }

    func restart() {
        cursor = nil
        held.release()
    }

    private func pass(
        _ row: ValueBytes, key: ValueBytes, from first: ValueBytes, _ cursor: inout JoinTable.Index.Cursor, after unwind: Stage
    ) throws(DocumentError) -> Flow {
        var next: ValueBytes? = first
        defer { made.release() }
        while let match = next {
            try join(row, match)
            if try unwind.pass(made.bytes) == .stop { return .stop }
            if try work.isTimeUp(after: made.byteCount) { return .pause }
            next = index.next(&cursor, key)
        }
        return .more
    }

    /// A new top-level field is appended, without a walk over the row's entries.
    private func join(_ row: ValueBytes, _ match: ValueBytes) throws(DocumentError) {
        made.removeAll()
        guard let name, row.count + match.count < RowBuffer.largeByteCount, let walk = FieldWalk(row),
            ExpressionProgram.field(row, name.bare).isEmpty
        else {
            program.begin(stage: number)
            program.variables[target.variable] = match
            return try target.shape.apply(to: row, program, into: made)
        }
        try made.reserve(row.count + name.encoded.count + match.count)
        let output = made.output
        output.writeMapHeader(walk.fieldCount + 1)
        output.append(ValueBytes(rebasing: row[walk.bodyStart...]))
        output.append(name.encoded)
        output.append(match)
    }
}
