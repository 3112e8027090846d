import NexaSystem

/// The layout of an encrypted object.
///
///     0   8   "NXCRYPT\n"
///     8   4   version, little-endian: 1
///     12  32  random salt
///     44  12  key check value
///     56  8   the start of the SHA-256 of bytes 0..<56, in every version
///     64      chunks: 32 KiB of ciphertext and a 16-byte tag each
///
/// The last chunk may be shorter, and is empty only in an empty object. HKDF of the repository's
/// key and the salt yields the object's key, then the key check value. The checksum tells a damaged
/// header from a wrong key; it is the tags that authenticate.
package enum EncryptedFormat {
    package static let magic: [UInt8] = Array("NXCRYPT\n".utf8)
    package static let headerByteCount: Int = 64
    package static let chunkByteCount: Int = 32 << 10
    package static let tagByteCount: Int = 16
    static let storedChunkByteCount: Int = chunkByteCount + tagByteCount
    private static let version: [UInt8] = [1, 0, 0, 0]

    static func chunkCount(plaintextByteCount: UInt64) -> UInt64 {
        plaintextByteCount == 0 ? 1 : (plaintextByteCount - 1) / UInt64(chunkByteCount) + 1
    }

    static func storedOffset(chunk: UInt64) -> UInt64 { UInt64(headerByteCount) + chunk * UInt64(storedChunkByteCount) }

    package static func storedByteCount(plaintext: UInt64) -> UInt64 {
        UInt64(headerByteCount) + plaintext + chunkCount(plaintextByteCount: plaintext) * UInt64(tagByteCount)
    }

    /// Defined for every size, so that a listing can show a truncated object.
    package static func plaintextByteCount(stored: UInt64) -> UInt64 {
        let body: UInt64 = stored - min(stored, UInt64(headerByteCount))
        let (whole, rest): (UInt64, UInt64) = body.quotientAndRemainder(dividingBy: UInt64(storedChunkByteCount))
        return whole * UInt64(chunkByteCount) + rest - min(rest, UInt64(tagByteCount))
    }

    /// A header with a fresh salt, and the cipher for the chunks that follow it.
    static func begin(_ objectKey: String, key: EncryptionKey) -> (header: [UInt8], cipher: ChunkCipher) {
        let salt: [UInt8] = (0..<32).map { _ in UInt8.random(in: 0 ... .max) }
        let (cipher, check): (ChunkCipher, ArraySlice<UInt8>) = derive(objectKey, key: key, salt: salt[...])
        let fields: [UInt8] = magic + version + salt + check
        return (fields + Digest.sha256(fields).prefix(8), cipher)
    }

    /// The cipher of the object that starts with `header`, which is short if the object is.
    static func open(header: [UInt8], _ objectKey: String, key: EncryptionKey, location: String) throws(StorageError)
        -> ChunkCipher
    {
        let hasMagic: Bool = magic.starts(with: header.prefix(magic.count))
        let hasChecksum: Bool =
            header.count == headerByteCount && Digest.sha256(magic + header[8..<56]).starts(with: header[56...])
        guard hasMagic || hasChecksum else {
            throw .remote(location: location, reason: "the object is not encrypted, but the key file \(key) was given")
        }
        guard hasMagic, hasChecksum else { throw corruption(location, at: 0, "its encryption header is truncated or altered") }
        guard header[8..<12].elementsEqual(version) else {
            throw .unsupportedFormat(file: location, reason: "it has a newer encryption format")
        }
        let (cipher, check): (ChunkCipher, ArraySlice<UInt8>) = derive(objectKey, key: key, salt: header[12..<44])
        guard check == header[44..<56] else {
            throw .remote(location: location, reason: "wrong key: the object was not encrypted with the key in \(key)")
        }
        return cipher
    }

    static func corruption(_ location: String, at offset: UInt64, _ reason: String) -> StorageError {
        .corruption(Corruption(file: location, offset: offset, reason: reason, remedy: "Use another copy of the object."))
    }

    private static func derive(
        _ objectKey: String, key: EncryptionKey, salt: ArraySlice<UInt8>
    ) -> (ChunkCipher, check: ArraySlice<UInt8>) {
        let material: [UInt8] = key.derive(byteCount: 44, salt: salt, info: "nexadb object 1")
        return (ChunkCipher(key: Array(material[..<32]), associatedData: Array(objectKey.utf8)), material[32...])
    }
}
