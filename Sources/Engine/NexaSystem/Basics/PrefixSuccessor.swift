// The prefix successor: the smallest key above all keys that begin with a prefix, and so the
// exclusive upper bound of a prefix scan.
//
//     61 62 ──► 61 63        61 FF FF ──► 62        FF FF ──► none

/// Increments `prefix` in place as a big-endian number and returns the length of its successor,
/// or nil if it has none. The bytes after that length are zero.
@inline(__always)
package func incrementPrefix(_ prefix: UnsafeMutableRawBufferPointer) -> Int? {
    for index: Int in prefix.indices.reversed() {
        prefix[index] &+= 1
        if prefix[index] != 0 { return index + 1 }
    }
    return nil
}

/// Returns nil if `prefix` is empty or all 0xFF.
package func prefixSuccessor(_ prefix: [UInt8]) -> [UInt8]? {
    var key: [UInt8] = prefix
    guard let count: Int = key.withUnsafeMutableBytes({ incrementPrefix($0) }) else { return nil }
    key.removeLast(key.count - count)
    return key
}
