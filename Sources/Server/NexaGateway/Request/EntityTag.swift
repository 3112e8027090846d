/// The version of a document in HTTP: its `_rev` in quotes. No revision of a database recurs, so tags are strong:
/// two versions of a document with the same tag have the same bytes.

package struct EntityTag: Equatable {
    package var revision: UInt64
    /// `W/"..."`: a weak tag may save the transfer of an answer (`If-None-Match`), but is never sufficient for a write
    /// (`If-Match`).
    package var isWeak: Bool

    package init(revision: UInt64, isWeak: Bool = false) {
        self.revision = revision
        self.isWeak = isWeak
    }

    package var text: String { "\"\(revision)\"" }

    /// The condition in `If-Match` or `If-None-Match`.
    package enum Condition: Equatable {
        case any
        case tags([EntityTag])

        /// Reads `*` or a list of tags; nil if it is neither. Tags in a form that this node does not create match nothing.
        package init?(_ text: String) {
            if text == "*" {
                self = .any
                return
            }
            var tags: [EntityTag] = []
            var isEmpty = true
            for element in FieldList(text, hasEscapes: false) {
                isEmpty = false
                let isWeak = element.hasPrefix("W/")
                let tag = isWeak ? element.dropFirst(2) : element
                guard tag.count >= 2, tag.first == "\"", tag.last == "\"", !tag.dropFirst().dropLast().contains("\"") else {
                    return nil
                }
                if let revision = UInt64(tag.dropFirst().dropLast()), tag == EntityTag(revision: revision).text {
                    tags.append(EntityTag(revision: revision, isWeak: isWeak))
                }
            }
            if isEmpty { return nil }
            self = .tags(tags)
        }

        /// Weak comparison, for `If-None-Match`.
        package func matches(_ revision: UInt64) -> Bool {
            switch self {
            case .any: true
            case .tags(let tags): tags.contains { $0.revision == revision }
            }
        }

        /// The revisions that `If-Match` allows, by strong comparison; nil: all.
        package var revisions: [UInt64]? {
            guard case .tags(let tags) = self else { return nil }
            return tags.filter { !$0.isWeak }.map(\.revision)
        }
    }
}
