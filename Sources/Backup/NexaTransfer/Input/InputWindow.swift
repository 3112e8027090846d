import Glibc
import NexaWire

/// The part of the input that is in memory, as UTF-8. New input is added at its end, and processed input is removed from its
/// start. Used by one thread.
///
/// Invariant: `offset` and all other positions in the input count the bytes of the file in its own encoding, after
/// decompression.
final class InputWindow {
    /// The size of one read.
    private static let blockByteCount = 256 << 10

    let input: InputFile
    private let source: any ByteSource
    private let buffer = OutputBytes(capacity: 1 << 20)
    /// Nil: the input is already UTF-8 or binary.
    private var decoder: TextDecoder?
    /// Bytes of an incomplete character, which were read but not decoded.
    private let undecoded = OutputBytes()
    /// The position in the input at which the window begins.
    private(set) var offset: UInt64 = 0
    private(set) var isAtEnd = false

    /// Opens a file; "-" is standard input.
    convenience init(path: String) throws(TransferError) {
        try self.init(try InputFile(path: path), nil)
        input.forgetBeginning()
    }

    /// Reads `input` from its beginning, decompressed or converted as its content and `plan` require.
    init(_ input: InputFile, _ plan: InputPlan?) throws(TransferError) {
        self.input = input
        if let plan, plan.kind == .xlsx {
            source = try SheetReader(input, plan)
        } else if !input.isUploaded, let decompressor = try Decompressor.detect(input, mayBeBSON: plan?.kind == .bson) {
            source = decompressor
        } else {
            source = input
        }
    }

    /// The name of the input for messages.
    var name: String { input.name }
    /// Whether reading never waits.
    var isFile: Bool { input.isFile }
    /// The status of the file if its size is that of the content.
    var file: stat? { source === input ? input.status : nil }
    var isCompressed: Bool { source is Decompressor }
    var sheet: SheetReader? { source as? SheetReader }

    /// The content of the window. Valid until the next call that changes it.
    var bytes: UnsafeRawBufferPointer { buffer.bytes }

    /// From now on the window contains the input converted from `encoding` to UTF-8.
    func decode(as encoding: TextEncoding) throws(TransferError) {
        guard let decoder = TextDecoder(encoding) else {
            throw .unusable("\(name) is text in \(encoding.name), which this system cannot read (it has no gconv module for it)")
        }
        undecoded.append(buffer.bytes)
        buffer.removeAll()
        self.decoder = decoder
        decodeRead()
    }

    private func decodeRead() {
        guard let decoder else { return }
        undecoded.removeFirst(decoder.decode(undecoded.bytes, isWhole: isAtEnd, into: buffer))
    }

    /// Reads at least one more byte, or sets `isAtEnd`. While a pipe delivers nothing, `goesOn` is called from time to time.
    /// Each call reads at least as many bytes as the window has, so a long record is scanned only a few times.
    func fill(while goesOn: () -> Bool = { true }) throws(TransferError) {
        let before = buffer.byteCount
        while !isAtEnd && buffer.byteCount == before {
            try read(into: decoder == nil ? buffer : undecoded, wanted: max(Self.blockByteCount, before), while: goesOn)
            decodeRead()
        }
    }

    /// Reads until the window has `byteCount` bytes, or the input ends.
    func fill(to byteCount: Int) throws(TransferError) {
        while buffer.byteCount < byteCount && !isAtEnd { try fill() }
    }

    private func read(into target: OutputBytes, wanted: Int, while goesOn: () -> Bool) throws(TransferError) {
        let before = target.byteCount
        try source.read(into: target, wanted: wanted, while: goesOn)
        isAtEnd = target.byteCount == before
    }

    /// The number of bytes in the input for the first `byteCount` bytes of the window.
    func inputByteCount(_ byteCount: Int) -> Int {
        decoder?.byteCount(of: UnsafeRawBufferPointer(rebasing: bytes[..<byteCount])) ?? byteCount
    }

    func consume(_ byteCount: Int) { consume(byteCount, inputByteCount: UInt64(inputByteCount(byteCount))) }

    /// The same if the number of bytes in the input is known.
    func consume(_ byteCount: Int, inputByteCount: UInt64) {
        offset += inputByteCount
        buffer.removeFirst(byteCount)
    }

    /// Continues at `target`, which is after the window's start: by seeking in a plain file, otherwise by reading.
    func skip(to target: UInt64) throws(TransferError) {
        guard target > offset else { return }
        if source === input && isFile {
            input.seek(to: target)
            buffer.removeAll()
            undecoded.removeAll()
            (offset, isAtEnd) = (target, false)
            return
        }
        while offset < target {
            if bytes.isEmpty { try fill() }
            if bytes.isEmpty { throw .unusable("\(name) ends at byte \(offset), before byte \(target)") }
            if UInt64(inputByteCount(bytes.count)) <= target - offset { consume(bytes.count) } else { skipCharacters(to: target) }
        }
    }

    /// Skips characters within the window. Their lengths in the file's encoding differ, so each one is measured.
    private func skipCharacters(to target: UInt64) {
        guard decoder != nil else { return consume(Int(target - offset)) }
        while offset < target && !bytes.isEmpty { consume(1 + bytes.dropFirst().prefix { $0 & 0xC0 == 0x80 }.count) }
    }
}
