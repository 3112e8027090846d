import NexaWire

/// Makes the document of a row of a file of vectors: `{_id: "0", vector: ...}`. The vector is a `bin` of little-endian float32, the
/// form that a vector search reads fastest.
struct VectorEncoder {
    private let rows: VectorRows
    private let field: String
    private let ids: RowIDs?

    init(_ rows: VectorRows, field: String, ids: RowIDs?) {
        self.rows = rows
        self.field = field
        self.ids = ids
    }

    /// - Parameter number: That of the record, from 1. The `_id` is the number of the row from 0, as programs count it.
    func encode(_ row: UnsafeRawBufferPointer, number: UInt64, into output: OutputBytes) throws(RecordProblem) {
        if rows.hasPrefix {
            let dimensions = Int32(littleEndian: row.loadUnaligned(as: Int32.self))
            guard dimensions == rows.dimensions else {
                throw RecordProblem("it has \(dimensions) dimensions, and the first vector has \(rows.dimensions)")
            }
        }
        output.writeMapHeader(2)
        output.writeString("_id")
        if let ids {
            guard let id = ids[number - 1] else { throw RecordProblem("--ids has no line \(number)") }
            id.withUnsafeBytes { output.writeString(bytes: $0) }
        } else {
            output.writeString(String(number - 1))
        }
        output.writeString(field)
        output.writeBinHeader(rows.dimensions * 4)
        let start = rows.prefixByteCount
        var strange: Int?
        output.append(count: rows.dimensions * 4) { room in
            for index in 0..<rows.dimensions {
                let value: Float
                switch rows.element {
                case .float32: value = Float(bitPattern: Self.load(row, start + index * 4))
                case .float64: value = Float(Double(bitPattern: Self.load(row, start + index * 8)))
                case .float16: value = Float(Float16(bitPattern: Self.load(row, start + index * 2)))
                }
                if !value.isFinite { strange = strange ?? index }
                room.storeBytes(of: value.bitPattern.littleEndian, toByteOffset: index * 4, as: UInt32.self)
            }
        }
        if let strange { throw RecordProblem("number \(strange + 1) of the vector is infinite, NaN, or too large for float32") }
    }

    @inline(__always)
    private static func load<Number: FixedWidthInteger>(_ row: UnsafeRawBufferPointer, _ offset: Int) -> Number {
        Number(littleEndian: row.loadUnaligned(fromByteOffset: offset, as: Number.self))
    }
}
