import Glibc
import NexaWire

/// Reads what comes before the first row of a file of vectors.
///
///     .npy     93 "NUMPY"  version (2 bytes)  length of the header (2 bytes, from version 2 on 4)  header, a Python dict  rows
///     .fvecs   rows, each with its number of dimensions (4 bytes) before its numbers (float32)
///
/// All numbers are little-endian.
struct VectorHead {
    let rows: VectorRows
    let byteCount: Int

    init(_ format: TransferFormat, _ window: InputWindow) throws(TransferError) {
        do throws(RecordProblem) {
            if format == .npy {
                (rows, byteCount) = try Self.numpy(window)
            } else {
                (rows, byteCount) = (try Self.fvecs(window), 0)
            }
            if let file = window.file, let reason = rows.objection(byteCount: UInt64(file.st_size) - UInt64(byteCount)) {
                throw RecordProblem(reason)
            }
        } catch {
            throw .unusable("\(window.name): \(error.reason)")
        }
    }

    private static func fvecs(_ window: InputWindow) throws(RecordProblem) -> VectorRows {
        let bytes = window.bytes
        guard bytes.count >= 4 else { throw RecordProblem("it holds no vector") }
        let dimensions = Int(Int32(littleEndian: bytes.loadUnaligned(as: Int32.self)))
        guard (1...VectorRows.dimensionCountMax).contains(dimensions) else {
            throw RecordProblem("it begins with \(dimensions) where .fvecs has the number of dimensions, 1 to 65535")
        }
        // The number of rows follows from the size of the file if it is whole.
        let rows = window.file.map { UInt64($0.st_size).quotientAndRemainder(dividingBy: UInt64(4 + 4 * dimensions)) }
        return VectorRows(
            element: .float32, dimensions: dimensions, count: rows?.remainder == 0 ? rows?.quotient : nil, hasPrefix: true)
    }

    private static func numpy(_ window: InputWindow) throws(RecordProblem) -> (VectorRows, byteCount: Int) {
        let bytes = window.bytes
        guard bytes.count >= 12, bytes.starts(with: [0x93] + Array("NUMPY".utf8)) else {
            throw RecordProblem("it does not begin as numpy.save begins a .npy file")
        }
        let isShort = bytes[6] == 1
        let start = isShort ? 10 : 12
        let length = Int(
            isShort
                ? UInt32(bytes.loadUnaligned(fromByteOffset: 8, as: UInt16.self).littleEndian)
                : bytes.loadUnaligned(fromByteOffset: 8, as: UInt32.self).littleEndian)
        // The window has the first 64 KiB; the header of an array of numbers takes 128 bytes.
        guard start + length <= bytes.count else {
            throw RecordProblem("its header does not end: it is cut off, or no array of numbers")
        }
        let header = String(decoding: bytes[start..<start + length], as: UTF8.self)
        return (try rows(header), start + length)
    }

    /// - Parameter header: `{'descr': '<f4', 'fortran_order': False, 'shape': (1000, 768), }`
    static func rows(_ header: String) throws(RecordProblem) -> VectorRows {
        guard let type = value(of: "descr", in: header), let order = value(of: "fortran_order", in: header),
            let shape = value(of: "shape", in: header), shape.first == "("
        else { throw RecordProblem("its header does not describe an array: \(header.prefix(80))") }
        let element: VectorRows.Element
        switch type.dropFirst().prefix(while: { $0 != "'" && $0 != "\"" }) {
        case "<f4": element = .float32
        case "<f8": element = .float64
        case "<f2": element = .float16
        default:
            let name = type.prefix { $0 != "," && $0 != "}" }
            throw RecordProblem("its numbers are of the type \(name), and vectors are float32: save array.astype('<f4')")
        }
        if order.hasPrefix("True") {
            throw RecordProblem("it is in column-major (Fortran) order: save numpy.ascontiguousarray(array)")
        }
        let sizes = shape.dropFirst().prefix { $0 != ")" }.split(separator: ",").compactMap { size in
            UInt64(size.drop { $0 == " " })
        }
        guard sizes.count == 2 else {
            throw RecordProblem(
                "it has \(sizes.count) dimensions, not 2: a row for each vector is wanted, as in array.reshape(-1, 768)")
        }
        guard (1...UInt64(VectorRows.dimensionCountMax)).contains(sizes[1]) else {
            throw RecordProblem("its rows have \(sizes[1]) numbers, and a vector has 1 to 65535")
        }
        return VectorRows(element: element, dimensions: Int(sizes[1]), count: sizes[0], hasPrefix: false)
    }

    /// The text behind `'name': `
    private static func value(of name: String, in header: String) -> Substring? {
        for quote in ["'", "\""] {
            guard let range = header.firstRange(of: "\(quote)\(name)\(quote):") else { continue }
            return header[range.upperBound...].drop { $0 == " " }
        }
        return nil
    }
}
