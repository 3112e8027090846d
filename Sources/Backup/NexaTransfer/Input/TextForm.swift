import NexaWire

/// The encoding and the line ends of a text.
struct TextForm: Equatable, Sendable {
    var encoding = TextEncoding.utf8
    /// The byte that ends a line, as in `LineScan`; nil for a format without lines.
    var lineEnd: UInt8? = UInt8(ascii: "\n")

    /// For MessagePack.
    static let none = TextForm(lineEnd: nil)

    /// Counts line ends, sixteen bytes at a time, because one thread does this for the whole input.
    func lineCount(_ text: UnsafeRawBufferPointer) -> Int {
        guard let lineEnd else { return 0 }
        guard lineEnd == 0x0A else { return Self.mixedLineCount(text) }
        let ends = SIMD16<UInt8>(repeating: lineEnd)
        let one = SIMD16<UInt8>(repeating: 1)
        var count = 0
        var at = 0
        while at &+ 16 <= text.count {
            var found = SIMD16<UInt8>()
            // Each counter has one byte, so it has to be added up after at most 255 steps.
            let pause = min(text.count, at &+ 16 &* 255)
            while at &+ 16 <= pause {
                let bytes = text.loadUnaligned(fromByteOffset: at, as: SIMD16<UInt8>.self)
                found &+= one.replacing(with: 0, where: bytes .!= ends)
                at &+= 16
            }
            for lane in found.indices { count &+= Int(found[lane]) }
        }
        for byte in text[at...] where byte == lineEnd { count &+= 1 }
        return count
    }

    /// Counts each line feed, and each carriage return that is not part of CR LF or CR CR LF.
    private static func mixedLineCount(_ text: UnsafeRawBufferPointer) -> Int {
        var (count, returnCount) = (0, 0)
        for byte in text {
            if byte == 0x0A { count += 1 - min(returnCount, 2) } else if byte == 0x0D { count += 1 }
            returnCount = byte == 0x0D ? returnCount + 1 : 0
        }
        return count
    }
}

/// Computes the positions of a batch's records in the input. Each search continues from the last one, so that many records in
/// order need only one pass. Used by one thread.
struct RecordPlaces {
    private let form: TextForm
    private var decoder: TextDecoder?
    private var found = 0
    private var byteCount = 0
    private var lineCount = 0

    init(_ form: TextForm) { self.form = form }

    /// The number of bytes in the input, and of line ends, from the start of `batch` to `place`.
    mutating func distance(to place: Int, in batch: UnsafeRawBufferPointer) -> (byteCount: Int, lineCount: Int) {
        if place < found { (found, byteCount, lineCount) = (0, 0, 0) }
        let between = UnsafeRawBufferPointer(rebasing: batch[found..<place])
        if form.encoding != .utf8 && decoder == nil { decoder = TextDecoder(form.encoding) }
        byteCount += decoder?.byteCount(of: between) ?? between.count
        lineCount += form.lineCount(between)
        found = place
        return (byteCount, lineCount)
    }
}
