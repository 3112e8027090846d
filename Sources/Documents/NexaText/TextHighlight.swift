// Excerpts of a document around the words that a query matched. They are text and offsets, never
// markup, so the application decides how to escape them.

/// A fragment of one string of a document.
package struct TextHighlight: Sendable, Equatable {
    package struct Options: Sendable, Equatable {
        package static let fragmentCountRange = 1...10
        package static let fragmentLengthRange = 20...2000

        /// The most fragments of one field.
        package var fragmentCount: Int
        /// The most code points of one fragment.
        package var fragmentLength: Int

        /// Values outside the ranges are clamped; a handler refuses them first.
        package init(fragmentCount: Int = 3, fragmentLength: Int = 160) {
            self.fragmentCount = fragmentCount
            self.fragmentLength = fragmentLength
        }
    }

    /// The path of the indexed field.
    package let path: String
    /// An exact substring of a string at that path.
    package let text: String
    /// The matches in `text` in code points, which index Python's `str` and Swift's
    /// `unicodeScalars`. Ascending, disjoint and not empty.
    package let matches: [Range<Int>]
    /// The same matches in UTF-16 code units, which index JavaScript's strings.
    package let matchesUTF16: [Range<Int>]
}

extension TextQuery {
    /// The best fragments of each field of the MessagePack map `document`: fields in the order of
    /// the schema, and a field's fragments in the order of the document.
    package func highlights(in document: UnsafeRawBufferPointer, options: TextHighlight.Options = .init()) -> [TextHighlight] {
        schema.fields.indices.flatMap { index in
            var highlighter = TextHighlighter(query: self, options: options)
            schema.forEachString(ofField: index, in: document) {
                highlighter.add($0)
                return false
            }
            return highlighter.highlights(path: schema.fields[index].path)
        }
    }
}
