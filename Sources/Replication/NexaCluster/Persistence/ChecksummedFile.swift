// The framing of the files `members`, `topology`, `owner` and `commit-point`.
//
//      0  8  magic          8  payload              n  8  XXH3-64 of all before, little-endian

import CSupport
import NexaWire

struct ChecksummedFile {
    let magic: [UInt8]

    init(magic: String) { self.magic = Array(magic.utf8) }

    func encode(_ writePayload: (OutputBytes) -> Void) -> [UInt8] {
        let output = OutputBytes(capacity: 1024)
        writePayload(output)
        var bytes = magic + Array(output.bytes)
        let hash = bytes.withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, 0) }
        withUnsafeBytes(of: hash.littleEndian) { bytes += $0 }
        return bytes
    }

    /// Nil unless the magic and the checksum are right.
    func payload(of bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        guard bytes.count > magic.count + 8, bytes.prefix(magic.count).elementsEqual(magic) else { return nil }
        let end = bytes.count - 8
        let hash = bytes.loadUnaligned(fromByteOffset: end, as: UInt64.self).littleEndian
        return hash == nexa_xxh3(bytes.baseAddress, end, 0) ? UnsafeRawBufferPointer(rebasing: bytes[magic.count..<end]) : nil
    }
}
