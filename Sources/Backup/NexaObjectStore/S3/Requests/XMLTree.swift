import CExpat

/// An element of a small XML document, parsed by Expat. Names have no namespace prefix.
package struct XMLTree: Equatable, Sendable {
    package enum Failure: Error {
        /// The bytes are the start of a document.
        case truncated
        case malformed
    }

    private final class Builder {
        static let depthMax: Int = 16

        let parser: XML_Parser = XML_ParserCreate(nil)
        /// The open elements, below a parent for the root.
        var open: [XMLTree] = [XMLTree(name: "")]

        deinit { XML_ParserFree(parser) }

        static func from(_ pointer: UnsafeMutableRawPointer?) -> Builder { Unmanaged.fromOpaque(pointer!).takeUnretainedValue() }

        func start(_ name: String) {
            open.append(XMLTree(name: String(name.split(separator: ":").last ?? "")))
            if open.count > Self.depthMax { XML_StopParser(parser, 0) }
        }

        func end() {
            let element: XMLTree = open.removeLast()
            open[open.count - 1].children.append(element)
        }
    }

    package let name: String
    package private(set) var text: String = ""
    package private(set) var children: [XMLTree] = []

    /// The text of the first child with this name.
    package subscript(name: String) -> String? { child(name)?.text }

    func child(_ name: String) -> XMLTree? { children.first { $0.name == name } }

    /// Refuses a DOCTYPE, so that no entity can expand the input. Skips the white space with which
    /// S3 keeps a slow response alive.
    package static func parse(_ bytes: [UInt8]) throws(Failure) -> XMLTree {
        let builder = Builder()
        defer { withExtendedLifetime(builder) {} }
        XML_SetUserData(builder.parser, Unmanaged.passUnretained(builder).toOpaque())
        XML_SetElementHandler(
            builder.parser, { builder, name, _ in Builder.from(builder).start(String(cString: name!)) },
            { builder, _ in Builder.from(builder).end() })
        XML_SetCharacterDataHandler(builder.parser) { pointer, text, count in
            let builder: Builder = Builder.from(pointer)
            let piece = String(decoding: UnsafeRawBufferPointer(start: text, count: Int(count)), as: UTF8.self)
            builder.open[builder.open.count - 1].text += piece
        }
        XML_SetStartDoctypeDeclHandler(builder.parser) { builder, _, _, _, _ in XML_StopParser(Builder.from(builder).parser, 0) }
        let status: XML_Status = bytes.drop { $0 <= 0x20 }.withUnsafeBytes { buffer in
            XML_Parse(builder.parser, buffer.baseAddress?.assumingMemoryBound(to: CChar.self), Int32(buffer.count), 0)
        }
        guard status == XML_STATUS_OK else { throw .malformed }
        guard XML_Parse(builder.parser, nil, 0, 1) == XML_STATUS_OK, let root = builder.open[0].children.first else {
            throw .truncated
        }
        return root
    }

    /// `<name>text</name>`, for the body of a request.
    static func element(_ name: String, text: String) -> String {
        "<\(name)>\(text.replacing("&", with: "&amp;").replacing("<", with: "&lt;").replacing(">", with: "&gt;"))</\(name)>"
    }
}
