import CExpat
import Glibc
import NexaWire

/// A pull parser for the open entry of an archive. Expat parses one block at a time, and its events are queued. Names are
/// compared without their namespace prefix. Used by one thread.
///
/// Memory is bounded: by the block, the length of a tag and the depth, and because entities cannot be declared.
final class XMLReader {
    enum Event { case start, end, text }

    private struct Token {
        let event: Event
        /// The name or the text in `storage`. Attributes follow a name, as names and values that each end with a zero.
        let content: Range<Int>
        let attributesEnd: Int
    }

    private static let blockByteCount = 64 << 10
    private static let tagByteCountMax = 4 << 20
    private static let depthMax = 256

    private let archive: ZipArchive
    private let parser: XML_Parser = XML_ParserCreate(nil)
    private let storage = OutputBytes()
    private var tokens: [Token] = []
    private var nextIndex = 0
    private var current = Token(event: .text, content: 0..<0, attributesEnd: 0)
    private var isAtEnd = false
    private var hasDoctype = false
    /// The number of open elements, including one that has just started.
    private(set) var depth = 0

    init(_ archive: ZipArchive) {
        self.archive = archive
        XML_SetUserData(parser, Unmanaged.passUnretained(self).toOpaque())
        XML_SetElementHandler(
            parser, { reader, name, attributes in XMLReader.from(reader).queueTag(.start, name!, attributes) },
            { reader, name in XMLReader.from(reader).queueTag(.end, name!, nil) })
        XML_SetCharacterDataHandler(parser) { reader, text, count in
            XMLReader.from(reader).queueText(UnsafeRawBufferPointer(start: text, count: Int(count)))
        }
        XML_SetStartDoctypeDeclHandler(parser) { reader, _, _, _, _ in
            XMLReader.from(reader).hasDoctype = true
            XML_StopParser(XMLReader.from(reader).parser, 0)
        }
    }

    deinit { XML_ParserFree(parser) }

    /// Advances to the next event; nil at the end of the document. What the last event returned becomes invalid.
    func next() throws(TransferError) -> Event? {
        if nextIndex == tokens.count { try parse() }
        guard nextIndex < tokens.count else { return nil }
        current = tokens[nextIndex]
        nextIndex += 1
        if current.event != .text { depth += current.event == .start ? 1 : -1 }
        guard depth <= Self.depthMax else { throw archive.corrupt("its elements are nested too deeply") }
        return current.event
    }

    /// Advances to the start of the next child of the element at `depth`; false at the end of that element.
    func nextChild(of depth: Int) throws(TransferError) -> Bool {
        while let event = try next(), self.depth >= depth {
            if event == .start && self.depth == depth + 1 { return true }
        }
        return false
    }

    /// Appends the text of the element that has just started, and advances to its end.
    func appendText(to output: OutputBytes) throws(TransferError) {
        let element = depth
        while let event = try next(), depth >= element {
            if event == .text { output.append(content) }
            guard output.byteCount <= BatchSource.recordByteCountMax else { throw archive.corrupt("a value exceeds 64 MiB") }
        }
    }

    func isNamed(_ name: StaticString) -> Bool { Self.equals(content, name) }

    func attribute(_ name: StaticString) -> UnsafeRawBufferPointer? {
        var at = current.content.upperBound
        func field() -> UnsafeRawBufferPointer {
            let start = storage.bytes.baseAddress! + at
            let count = strlen(start.assumingMemoryBound(to: CChar.self))
            at += count + 1
            return UnsafeRawBufferPointer(start: start, count: count)
        }
        while at < current.attributesEnd {
            let (key, value) = (field(), field())
            if Self.equals(key, name) { return value }
        }
        return nil
    }

    func string(_ name: StaticString) -> String? { attribute(name).map { String(decoding: $0, as: UTF8.self) } }

    private var content: UnsafeRawBufferPointer { UnsafeRawBufferPointer(rebasing: storage.bytes[current.content]) }

    private static func equals(_ bytes: UnsafeRawBufferPointer, _ name: StaticString) -> Bool {
        bytes.count == name.utf8CodeUnitCount && memcmp(bytes.baseAddress!, name.utf8Start, bytes.count) == 0
    }

    // MARK: Expat

    private func parse() throws(TransferError) {
        tokens.removeAll(keepingCapacity: true)
        storage.removeAll()
        nextIndex = 0
        var byteCount = 0
        while tokens.isEmpty && !isAtEnd {
            guard byteCount <= Self.tagByteCountMax, let block = XML_GetBuffer(parser, Int32(Self.blockByteCount)) else {
                throw archive.corrupt("a tag exceeds 4 MiB")
            }
            let count = try archive.read(into: UnsafeMutableRawBufferPointer(start: block, count: Self.blockByteCount))
            byteCount += count
            isAtEnd = count == 0
            guard XML_ParseBuffer(parser, Int32(count), isAtEnd ? 1 : 0) == XML_STATUS_OK else {
                throw archive.corrupt(
                    hasDoctype ? "it has a DOCTYPE" : "XML: " + String(cString: XML_ErrorString(XML_GetErrorCode(parser))))
            }
        }
    }

    private static func from(_ pointer: UnsafeMutableRawPointer?) -> XMLReader {
        Unmanaged<XMLReader>.fromOpaque(pointer!).takeUnretainedValue()
    }

    private func queueTag(
        _ event: Event, _ name: UnsafePointer<CChar>, _ attributes: UnsafeMutablePointer<UnsafePointer<CChar>?>?
    ) {
        let start = storage.byteCount
        storage.append(Self.localName(name))
        let content = start..<storage.byteCount
        var index = 0
        while let field = attributes?[index] {
            storage.append(index % 2 == 0 ? Self.localName(field) : UnsafeRawBufferPointer(start: field, count: strlen(field)))
            storage.appendU8(0)
            index += 1
        }
        tokens.append(Token(event: event, content: content, attributesEnd: storage.byteCount))
    }

    private func queueText(_ text: UnsafeRawBufferPointer) {
        let start = storage.byteCount
        storage.append(text)
        tokens.append(Token(event: .text, content: start..<storage.byteCount, attributesEnd: 0))
    }

    private static func localName(_ name: UnsafePointer<CChar>) -> UnsafeRawBufferPointer {
        let local = strchr(name, Int32(UInt8(ascii: ":"))).map { UnsafePointer($0) + 1 } ?? name
        return UnsafeRawBufferPointer(start: local, count: strlen(local))
    }
}
