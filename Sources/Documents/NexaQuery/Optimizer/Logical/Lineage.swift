import NexaDocumentModel

/// Which fields of a node's output are unchanged fields of its input.
///
/// A write into a part of a top-level field counts as one to all of it, because it also changes the
/// arrays and scalars on its path.
struct Lineage {
    /// Where the fields come from that the node does not write.
    enum Others: Equatable {
        case unknown, kept
        /// From the object at this path.
        case under(PathText)
    }

    /// A rename to a longer path is not followed: it is copied into each condition on the field.
    private static let pathByteCountMax = 1024

    var others: Others = .unknown
    /// The source of each written field; nil: it is computed or removed. The keys are top-level
    /// names, or parts of a group's key such as `_id.city`.
    private var sources: [PathText: PathText?] = [:]

    mutating func write(_ name: PathText, from source: PathText?) { sources[name] = .some(sources[name] == nil ? source : nil) }

    /// Only a top-level field is a copy: through an array, a dotted path yields other values in an
    /// expression than in a filter or sort.
    mutating func write(_ path: Bytes, copying expression: Bytes = .none) {
        let source = expression.fieldReference.flatMap { $0.contains(.dot) || path.contains(.dot) ? nil : PathText($0) }
        write(path.topLevel, from: source)
    }

    /// The path in the input that has the values of `path` in the output; nil if there is none.
    func source(of path: PathText) -> PathText? { find(path).flatMap { $0.count <= Self.pathByteCountMax ? $0 : nil } }

    private func find(_ path: PathText) -> PathText? {
        for end in (path.indices.filter { path[$0] == .dot } + [path.count]).prefix(2) {
            if let source = sources[PathText(path[..<end])] { return source.map { $0 + path[end...] } }
        }
        switch others {
        case .unknown: return nil
        case .kept: return path
        case .under(let parent): return parent + [.dot] + path
        }
    }
}
