// The part of the Protocol Buffers wire format that OTLP needs. A field is a varint tag,
// `number << 3 | type`, and a value: a varint (type 0), 8 or 4 little-endian bytes (1 and 5), or a
// varint length and that many bytes (2). See https://protobuf.dev/programming-guides/encoding/.

import NexaWire

/// Appends fields to a buffer.
struct ProtobufWriter {
    let output: OutputBytes

    @inline(__always)
    func varint(_ field: Int, _ value: UInt64) {
        output.append(atMost: 12) { $0.putVarint(UInt64(field << 3)).putVarint(value) }
    }

    @inline(__always)
    func fixed64(_ field: Int, _ value: UInt64) {
        output.append(atMost: 10) { $0.putVarint(UInt64(field << 3 | 1)).put(value.littleEndian) }
    }

    @inline(__always)
    func fixed32(_ field: Int, _ value: UInt32) {
        output.append(atMost: 6) { $0.putVarint(UInt64(field << 3 | 5)).put(value.littleEndian) }
    }

    @inline(__always)
    func bytes(_ field: Int, _ bytes: UnsafeRawBufferPointer) {
        output.append(atMost: 12 + bytes.count) { start in
            let end: UnsafeMutableRawPointer = start.putVarint(UInt64(field << 3 | 2)).putVarint(UInt64(bytes.count))
            if let source = bytes.baseAddress { end.copyMemory(from: source, byteCount: bytes.count) }
            return end + bytes.count
        }
    }

    func string(_ field: Int, _ text: String) {
        var text: String = text
        text.withUTF8 { bytes(field, UnsafeRawBufferPointer($0)) }
    }

    /// A length-delimited field whose content `body` appends. One byte is reserved for the length;
    /// content of 128 bytes or more is moved to make room for the others.
    @inline(__always)
    func nested(_ field: Int, _ body: () -> Void) {
        output.append(atMost: 3) { $0.putVarint(UInt64(field << 3 | 2)) + 1 }
        let start: Int = output.byteCount
        body()
        let length: Int = output.byteCount - start
        if length >= 0x80 { output.insertGap((Int.bitWidth - length.leadingZeroBitCount - 1) / 7, at: start) }
        _ = (UnsafeMutableRawPointer(mutating: output.bytes.baseAddress!) + start - 1).putVarint(UInt64(length))
    }
}

/// Each returns the address after what it wrote.
extension UnsafeMutableRawPointer {
    @inline(__always)
    fileprivate func put<Value: BitwiseCopyable>(_ value: Value) -> Self {
        storeBytes(of: value, as: Value.self)
        return self + MemoryLayout<Value>.size
    }

    @inline(__always)
    fileprivate func putVarint(_ value: UInt64) -> Self {
        var (end, rest): (Self, UInt64) = (self, value)
        while rest >= 0x80 {
            end = end.put(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        return end.put(UInt8(truncatingIfNeeded: rest))
    }
}

/// The varint and length-delimited fields of a received message, up to the first malformed one.
struct ProtobufMessage {
    private(set) var varints: [UInt64: UInt64] = [:]
    private(set) var bytes: [UInt64: ArraySlice<UInt8>] = [:]

    init(_ message: ArraySlice<UInt8>) {
        var rest: ArraySlice<UInt8> = message
        while let tag = Self.varint(&rest) {
            switch tag & 7 {
            case 0: varints[tag >> 3] = Self.varint(&rest)
            case 1: rest = rest.dropFirst(8)
            case 5: rest = rest.dropFirst(4)
            case 2:
                guard let length = Self.varint(&rest), length <= rest.count else { return }
                bytes[tag >> 3] = rest.prefix(Int(length))
                rest = rest.dropFirst(Int(length))
            default: return
            }
        }
    }

    private static func varint(_ rest: inout ArraySlice<UInt8>) -> UInt64? {
        var value: UInt64 = 0
        for shift: UInt64 in stride(from: 0, to: 64, by: 7) {
            guard let byte = rest.popFirst() else { return nil }
            value |= UInt64(byte & 0x7F) << shift
            if byte < 0x80 { return value }
        }
        return nil
    }
}
