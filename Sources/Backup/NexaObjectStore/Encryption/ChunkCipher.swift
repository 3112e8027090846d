import COpenSSL

/// AES-256-GCM over the chunks of one object, in the STREAM construction. Used by one thread at a time.
///
/// The nonce is the chunk's index in 11 big-endian bytes, then 1 for the last chunk and 0 for the
/// others. A chunk therefore opens only at its own place, and only the real end passes for the end.
final class ChunkCipher {
    private static let tagByteCount: Int = EncryptedFormat.tagByteCount

    private let context: OpaquePointer? = EVP_CIPHER_CTX_new()
    private let associatedData: [UInt8]

    init(key: [UInt8], associatedData: [UInt8]) {
        self.associatedData = associatedData
        precondition(key.count == 32)
        Self.require(EVP_CipherInit_ex(context, EVP_aes_256_gcm(), nil, key, nil, 1))
    }

    deinit { EVP_CIPHER_CTX_free(context) }

    /// Appends the ciphertext and its tag to `output`.
    func seal(_ plaintext: UnsafeRawBufferPointer, index: UInt64, isLast: Bool, to output: inout [UInt8]) {
        let start: Int = output.count
        output.append(contentsOf: plaintext)
        output.append(contentsOf: repeatElement(0, count: Self.tagByteCount))
        output.withUnsafeMutableBufferPointer { buffer in
            let text: UnsafeMutablePointer<UInt8> = buffer.baseAddress! + start
            var count: Int32 = 0
            transform(text, count: plaintext.count, index: index, isLast: isLast, encrypts: true)
            Self.require(EVP_CipherFinal_ex(context, text + plaintext.count, &count))
            Self.require(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, Int32(Self.tagByteCount), text + plaintext.count))
        }
    }

    /// The plaintext of a stored chunk; nil if it is not authentic.
    func open(_ stored: ArraySlice<UInt8>, index: UInt64, isLast: Bool) -> [UInt8]? {
        let textCount: Int = stored.count - Self.tagByteCount
        guard textCount >= 0 else { return nil }
        var bytes: [UInt8] = Array(stored)
        let isAuthentic: Bool = bytes.withUnsafeMutableBufferPointer { buffer in
            let text: UnsafeMutablePointer<UInt8> = buffer.baseAddress!
            var count: Int32 = 0
            transform(text, count: textCount, index: index, isLast: isLast, encrypts: false)
            Self.require(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, Int32(Self.tagByteCount), text + textCount))
            return EVP_CipherFinal_ex(context, text + textCount, &count) == 1
        }
        bytes.removeLast(Self.tagByteCount)
        return isAuthentic ? bytes : nil
    }

    private func transform(_ text: UnsafeMutablePointer<UInt8>, count: Int, index: UInt64, isLast: Bool, encrypts: Bool) {
        let nonce: [UInt8] = [0, 0, 0] + withUnsafeBytes(of: index.bigEndian) { Array($0) } + [isLast ? 1 : 0]
        var written: Int32 = 0
        Self.require(EVP_CipherInit_ex(context, nil, nil, nil, nonce, encrypts ? 1 : 0))
        Self.require(EVP_CipherUpdate(context, nil, &written, associatedData, Int32(associatedData.count)))
        Self.require(EVP_CipherUpdate(context, text, &written, text, Int32(count)))
    }

    /// These calls fail only if they are misused, and the buffer would then still be plaintext.
    private static func require(_ status: Int32) { precondition(status == 1, "OpenSSL's AES-256-GCM failed") }
}
