/// A result of a text search.
public struct TextMatch<Element: Codable & Sendable>: Codable, Sendable {
    /// The key of the document.
    public let idValue: DocumentValue
    /// The key as text, such as `Long('7')` if it is not a string.
    public var id: String { idValue.keyText ?? "" }
    /// The BM25 score.
    public let score: Double
    public let document: Element
    /// Nil unless the search asked for them.
    public let highlights: [Highlight]?

    private enum CodingKeys: String, CodingKey {
        case idValue = "id"
        case score, document, highlights
    }
}

/// A result of a hybrid search.
public struct HybridMatch<Element: Codable & Sendable>: Codable, Sendable {
    /// The key of the document.
    public let idValue: DocumentValue
    /// The key as text, such as `Long('7')` if it is not a string.
    public var id: String { idValue.keyText ?? "" }
    /// The fused score.
    public let score: Double
    /// Nil if the document is no candidate of the text search.
    public let text: Ranking?
    /// Nil if the document is no candidate of the vector search.
    public let vector: Ranking?
    public let document: Element
    /// Nil unless the search asked for them.
    public let highlights: [Highlight]?

    private enum CodingKeys: String, CodingKey {
        case idValue = "id"
        case score, text, vector, document, highlights
    }
}

/// The place of a document in one of the searches of a hybrid search.
public struct Ranking: Codable, Equatable, Sendable {
    /// From 1.
    public let rank: Int
    public let score: Double
}

/// A passage of a document that matches a text query.
public struct Highlight: Codable, Equatable, Sendable {
    /// The indexed path.
    public let field: String
    public let text: String
    /// `[start, end]` in Unicode scalars.
    private let ranges: [[Int]]

    /// The matches in `text`.
    public var matches: [Range<String.Index>] {
        let indices: [String.Index] = Array(text.unicodeScalars.indices) + [text.endIndex]
        return ranges.compactMap { range in
            guard range.count == 2, 0 <= range[0], range[0] <= range[1], range[1] < indices.count else { return nil }
            return indices[range[0]]..<indices[range[1]]
        }
    }
}
