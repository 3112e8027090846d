import CSupport

/// What a text index covers: weighted fields and a language.
package struct TextSchema: Sendable, Equatable {
    package static let fieldCountMax = 32
    /// MongoDB's limit.
    package static let weightMax = 99_999

    package struct Field: Sendable, Equatable {
        /// A dotted path.
        package let path: String
        package let weight: Int

        package init(path: String, weight: Int = 1) {
            self.path = path
            self.weight = weight
        }
    }

    package private(set) var analyzer: TextAnalyzer
    package let fields: [Field]
    private let paths: [Path]

    package var language: TextLanguage { analyzer.language }

    /// `nexa_segment` is neither Sendable nor Equatable, so a segment is kept as its three words.
    private struct Path: Sendable, Equatable {
        var text: [UInt8]
        var segmentWords: [UInt32]
    }

    package init(language: TextLanguage, fields: [Field]) throws(TextError) {
        guard (1...Self.fieldCountMax).contains(fields.count) else {
            throw TextError("A text index takes 1 to \(Self.fieldCountMax) fields, not \(fields.count)")
        }
        var paths: [Path] = []
        for field in fields {
            let text = [UInt8](field.path.utf8)
            var segments = [nexa_segment](repeating: nexa_segment(), count: 100)
            let count = nexa_path_split(text, text.count, &segments, segments.count)
            let name = String(field.path.unicodeScalars.prefix(100))
            guard count > 0 else { throw TextError("'\(name)' is not a valid field path") }
            guard !paths.contains(where: { $0.text == text }) else { throw TextError("The text index names '\(name)' twice") }
            guard (1...Self.weightMax).contains(field.weight) else {
                throw TextError("The weight of '\(name)' must be an integer from 1 to \(Self.weightMax)")
            }
            paths.append(Path(text: text, segmentWords: segments[..<count].flatMap { [$0.offset, $0.len, $0.index] }))
        }
        analyzer = TextAnalyzer(language)
        self.fields = fields
        self.paths = paths
    }

    package func with(_ version: TextAnalyzer.Version) -> TextSchema {
        var schema = self
        schema.analyzer = TextAnalyzer(language, version: version)
        return schema
    }

    /// For checking a query when there is no index, because the collection does not exist.
    package static let placeholder = TextSchema(withoutFields: .english)

    private init(withoutFields language: TextLanguage) { (analyzer, fields, paths) = (TextAnalyzer(language), [], []) }

    /// Throws unless `name` is the index's language: the terms of another would silently miss those
    /// of the documents. The placeholder accepts every known language.
    package func checkQueryLanguage(_ name: String) throws(TextError) {
        let language: TextLanguage = try TextLanguage.named(name)
        guard language != analyzer.language, !fields.isEmpty else { return }
        throw TextError(
            "'$language' is '\(language.rawValue)', but the text index's language is '\(analyzer.language.rawValue)': "
                + "omit '$language', or create the index with that language")
    }

    /// Calls `body` with the UTF-8 of each string at a field of the MessagePack map `document`,
    /// until it returns true. Paths pass through arrays as in filters. Values of other types are
    /// skipped.
    package func forEachString(
        ofField index: Int, in document: UnsafeRawBufferPointer, _ body: (UnsafeRawBufferPointer) -> Bool
    ) {
        withoutActuallyEscaping(body) { body in
            var body = body
            withUnsafeMutablePointer(to: &body) { context in
                forEachValue(ofField: index, in: document, context) { context, value, count in
                    guard let text = stringBytes(value, count) else { return false }
                    return context!.assumingMemoryBound(to: ((UnsafeRawBufferPointer) -> Bool).self).pointee(text)
                }
            }
        }
    }

    /// The walk of `forEachString` for hot paths: `visit` receives MessagePack values of any type.
    func forEachValue(
        ofField index: Int, in document: UnsafeRawBufferPointer, _ context: UnsafeMutableRawPointer, _ visit: nexa_value_visit
    ) {
        paths[index].segmentWords.withUnsafeBytes { words in
            let segments = words.assumingMemoryBound(to: nexa_segment.self)
            nexa_path_each(
                document.baseAddress, document.count, paths[index].text, segments.baseAddress, segments.count, true, visit,
                context)
        }
    }
}

/// The UTF-8 of a whole MessagePack value, or nil if it is not a string.
func stringBytes(_ value: UnsafeRawPointer?, _ count: Int) -> UnsafeRawBufferPointer? {
    let bytes = UnsafeRawBufferPointer(start: value, count: count)
    switch bytes[0] {
    case 0xA0...0xBF: return UnsafeRawBufferPointer(rebasing: bytes[1...])
    case 0xD9: return UnsafeRawBufferPointer(rebasing: bytes[2...])
    case 0xDA: return UnsafeRawBufferPointer(rebasing: bytes[3...])
    case 0xDB: return UnsafeRawBufferPointer(rebasing: bytes[5...])
    default: return nil
    }
}
