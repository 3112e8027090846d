import CSupport

/// Bytewise order of user keys: negative, zero or positive. A shorter key comes before its extensions.
@inline(__always)
package func compareKeys(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Int {
    Int(nexa_key_compare(left.bytePointer, left.count, right.bytePointer, right.count))
}

/// The hash that filters use: compute it once a look-up and pass it to every table.
@inline(__always)
package func filterHash(_ key: UnsafeRawBufferPointer) -> UInt64 {
    nexa_xxh3(key.baseAddress, key.count, 0)
}

/// The first four bytes, big-endian, which name a collection or an index. A shorter key is padded
/// with zeros, so a lower key never has a higher prefix.
@inline(__always)
func keyPrefix(_ key: UnsafeRawBufferPointer) -> UInt32 {
    key.isEmpty ? 0 : UInt32(truncatingIfNeeded: nexa_load_be64_padded(key.bytePointer, key.count) >> 32)
}

func keyPrefix(_ key: [UInt8]) -> UInt32 { key.withUnsafeBytes { keyPrefix($0) } }
