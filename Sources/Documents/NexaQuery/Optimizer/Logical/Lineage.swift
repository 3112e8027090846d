import NexaDocumentModel

/// Which paths of a node's output have the values of a path of its input.
///
/// A write to `a.b` leaves `a.x` alone only as far as it leaves the arrays and scalars at `a` alone,
/// so each source comes with its `Fidelity`.
struct Lineage {
    /// How the values that a filter finds at a path relate to those at its source, closest first.
    enum Fidelity: Comparable {
        case same
        /// The field may also be missing from more elements: `$set` turns the scalars of an array
        /// on its path into objects. An expression ignores those.
        case addsMissing
        /// Each scalar or object is one of the source, but some may be lost or regrouped.
        case subset
    }

    struct Source {
        let path: PathText
        var fidelity: Fidelity = .same
    }

    /// Where the fields come from that the node does not write.
    enum Others: Equatable {
        case unknown, kept
        /// From the object at this path.
        case under(PathText)
    }

    /// A write to a longer path counts as one to its top-level field, which bounds the prefixes.
    static let writtenByteCountMax = 128
    /// A rename to a longer path is not followed: it is copied into each condition on the field.
    private static let pathByteCountMax = 1024

    var others: Others = .unknown
    /// The source of each written path; nil: it is computed or removed.
    private var sources: [PathText: Source?] = [:]
    /// The proper prefixes of those, with what the writes leave of the other paths through them.
    private var parents: [PathText: Fidelity] = [:]

    mutating func write(_ path: PathText, from source: Source? = nil, siblings: Fidelity = .same) {
        guard path.count <= Self.writtenByteCountMax || !path.contains(.dot) else { return write(path.topLevel) }
        if sources.updateValue(source, forKey: path) != nil { sources[path] = .some(nil) }
        for end in path.indices where path[end] == .dot {
            let parent = PathText(path[..<end])
            parents[parent] = max(parents[parent] ?? .same, siblings)
        }
    }

    /// Unless `siblings` is `same`, the path may lead through arrays, of which an empty one gets no
    /// copy. Through an array, a dotted path in an expression collects its values into a new array.
    mutating func write(_ path: PathText, copying expression: Bytes, siblings: Fidelity) {
        var source = expression.fieldReference.map { Source(path: PathText($0)) }
        if source?.path.contains(.dot) == true { source?.fidelity = .subset }
        if siblings != .same, path.contains(.dot) { source?.fidelity = .subset }
        write(path, from: source, siblings: siblings)
    }

    /// Nil if no path of the input has the values of `path`.
    func source(of path: PathText) -> Source? {
        guard let source = find(path), source.path.count <= Self.pathByteCountMax else { return nil }
        // In a regrouped array, a position selects another element.
        return source.fidelity == .subset && source.path.split(separator: .dot).contains(where: \.isDigits) ? nil : source
    }

    private func find(_ path: PathText) -> Source? {
        var fidelity = Fidelity.same
        for end in 0...path.count where end == path.count || path[end] == .dot {
            let prefix = end == path.count ? path : PathText(path[..<end])
            if let written = sources[prefix] {
                guard let written, parents[prefix] == nil else { return nil }
                return Source(path: written.path + path[end...], fidelity: max(fidelity, written.fidelity))
            }
            guard let siblings = parents[prefix] else { break }
            // A position leads into an element, which the node has written to.
            guard end < path.count, !path[(end + 1)...].topLevel.isDigits else { return nil }
            fidelity = max(fidelity, siblings)
        }
        switch others {
        case .unknown: return nil
        case .kept: return Source(path: path, fidelity: fidelity)
        case .under(let parent): return Source(path: parent + [.dot] + path)
        }
    }
}
