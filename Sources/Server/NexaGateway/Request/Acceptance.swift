/// The media types that a client accepts (`Accept`; RFC 9110, 12.5.1). The most specific range that contains a type gives its
/// quality, from 0, which refuses the type, to 1.

package struct Acceptance {
    private var ranges: [(type: String, quality: Double)] = []
    /// Without `Accept` the client accepts every type equally.
    private var takesAll: Bool { ranges.isEmpty }

    package init(_ field: String?) {
        for range in FieldList(field ?? "") {
            let parts = range.split(separator: ";").map { MediaType.essence(String($0)) }
            guard let type = parts.first, !type.isEmpty else { continue }
            let weight = parts.dropFirst().first { $0.hasPrefix("q=") }
            ranges.append((type, weight.map { min(max(Double($0.dropFirst(2)) ?? 0, 0), 1) } ?? 1))
        }
    }

    package func quality(of type: String) -> Double {
        if takesAll { return 1 }
        let family = String(type.prefix { $0 != "/" }) + "/*"
        for range in [type, family, "*/*"] {
            if let found = ranges.first(where: { $0.type == range }) { return found.quality }
        }
        return 0
    }

    /// Whether the client accepts `type` by name, not just through a wildcard.
    func names(_ type: String) -> Bool { ranges.contains { $0.type == type && $0.quality > 0 } }

    /// Whether the client names a type for JSON lines, and prefers it to JSON or likes both equally.
    package var prefersLines: Bool {
        let lines = ranges.filter { MediaType.isLines($0.type) }.map(\.quality).max() ?? 0
        return lines > 0 && lines >= ranges.filter { $0.type == MediaType.json }.map(\.quality).max() ?? 0
    }
}
