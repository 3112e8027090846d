import CSupport
import Glibc

/// Bytewise order of user keys: negative, zero or positive. A shorter key comes before its extensions.
@inlinable @inline(__always)
package func compareKeys(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Int {
    Int(nexa_key_compare(left.bytePointer, left.count, right.bytePointer, right.count))
}

/// The hash that filters use: compute it once a look-up and pass it to every table.
@inlinable @inline(__always)
package func filterHash(_ key: UnsafeRawBufferPointer) -> UInt64 {
    nexa_xxh3(key.baseAddress, key.count, 0)
}

/// The first four bytes, big-endian, which name a collection or an index. A shorter key is padded
/// with zeros, so a lower key never has a higher prefix.
@inlinable @inline(__always)
package func keyPrefix(_ key: UnsafeRawBufferPointer) -> UInt32 {
    key.isEmpty ? 0 : UInt32(truncatingIfNeeded: nexa_load_be64_padded(key.bytePointer, key.count) >> 32)
}

package func keyPrefix(_ key: [UInt8]) -> UInt32 { key.withUnsafeBytes { keyPrefix($0) } }

/// Order of keys: bytewise, a prefix before what it begins.
@inlinable @inline(__always)
package func compareBytes(_ left: UnsafeRawBufferPointer, _ right: [UInt8]) -> Int {
    right.withUnsafeBytes { compareBytes(left, $0) }
}

@inlinable @inline(__always)
package func compareBytes(_ left: [UInt8], _ right: [UInt8]) -> Int {
    left.withUnsafeBytes { left in right.withUnsafeBytes { compareBytes(left, $0) } }
}

@inlinable @inline(__always)
package func compareBytes(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Int {
    let common = min(left.count, right.count)
    if common > 0 {
        let order = memcmp(left.baseAddress!, right.baseAddress!, common)
        if order != 0 { return Int(order) }
    }
    return left.count - right.count
}

extension UnsafeRawBufferPointer {
    /// The start, as the C core takes it.
    @inlinable @inline(__always)
    package var bytePointer: UnsafePointer<UInt8>? { baseAddress?.assumingMemoryBound(to: UInt8.self) }
}
