/// Headers of values that are written into raw memory, in their shortest form.
package enum ContainerHeader {
    /// Of a map (tag 80) or an array (tag 90): at most five bytes.
    @inline(__always)
    package static func write(_ tag: UInt8, _ count: Int, to target: UnsafeMutableRawPointer) -> Int {
        if tag == 0x80 { return StoredLayout.writeMapHeader(count, to: target) }
        if count < 16 {
            target.storeBytes(of: tag | UInt8(count), as: UInt8.self)
            return 1
        }
        if count < 1 << 16 {
            target.storeBytes(of: 0xDC, as: UInt8.self)
            target.storeBytes(of: UInt16(count).bigEndian, toByteOffset: 1, as: UInt16.self)
            return 3
        }
        target.storeBytes(of: 0xDD, as: UInt8.self)
        target.storeBytes(of: UInt32(count).bigEndian, toByteOffset: 1, as: UInt32.self)
        return 5
    }

    static func writeText(_ byteCount: Int, to target: UnsafeMutableRawPointer) -> Int {
        guard byteCount >= 1 << 16 else { return StoredLayout.writeStringHeader(byteCount, to: target) }
        target.storeBytes(of: 0xDB, as: UInt8.self)
        target.storeBytes(of: UInt32(byteCount).bigEndian, toByteOffset: 1, as: UInt32.self)
        return 5
    }
}
