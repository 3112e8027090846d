import CPostings
import NexaDocumentModel
import NexaDocuments

/// Merges segments into one, in steps, without the documents that were deleted when it began.
///
/// It merges the keys first, which renumbers the documents, and then the terms. Folds continue
/// meanwhile; `result` carries their deletions over. Confined to one thread.
final class SegmentMerge {
    private static let dropped: UInt32 = .max

    let writer: SegmentWriter
    let inputs: [LiveSegment]
    /// For each input, the new numbers of its documents.
    private var numbers: [[UInt32]]
    private var keys: [KeyCursor]
    private var terms: [TermCursor] = []
    private var postings: [nexa_posting] = []
    private var scratch: [nexa_posting] = []

    init(_ inputs: [LiveSegment], id: UInt64) {
        // Where the key ranges are disjoint, this order makes the merged lists sorted as they are.
        self.inputs = inputs.sorted {
            isBelow($0.segment.keyDirectory.entry(at: 0).name, $1.segment.keyDirectory.entry(at: 0).name)
        }
        writer = SegmentWriter(id: id)
        numbers = inputs.map { _ in [] }
        keys = self.inputs.map { KeyCursor($0.segment) }
    }

    /// The memory of a merge: the new numbers, and three copies of the longest possible list.
    static func byteCount(_ inputs: [LiveSegment]) -> Int { (1 << 20) + 40 * inputs.reduce(0) { $0 + $1.info.documentCount } }

    /// Reads or writes about `byteCount`. Returns true once the segment is complete.
    func step(byteCount: Int, _ source: TextSource) throws(DocumentError) -> Bool {
        if terms.isEmpty {
            guard try mergeKeys(byteCount: byteCount, source) else { return false }
            if writer.info.documentCount == 0 { return true }
            terms = try inputs.map { input throws(DocumentError) in try TermCursor(input.segment, source) }
        }
        var readCount: Int = 0
        while writer.pendingByteCount < byteCount, readCount < byteCount {
            guard let count: Int = try mergeTerm(source) else {
                writer.finish()
                return true
            }
            readCount += count
        }
        return false
    }

    /// The merged segment, given the present state of the inputs.
    func result(_ current: [LiveSegment]) -> (info: TextManifest.Segment, deletions: Deletions?) {
        var info: TextManifest.Segment = writer.info
        var deleted: [UInt32] = []
        for (input, numbers) in zip(inputs, numbers) {
            guard let now: LiveSegment = current.first(where: { $0.info.id == input.info.id }), let deletions = now.deletions,
                now.info.deletedCount > input.info.deletedCount
            else { continue }
            for old: Int in numbers.indices where numbers[old] != Self.dropped && deletions.contains(old) {
                deleted.append(numbers[old])
            }
            info.deletedLength += now.info.deletedLength - input.info.deletedLength
        }
        info.deletedCount = deleted.count
        return (info, deleted.isEmpty ? nil : Deletions(nil, adding: deleted, documentCount: info.documentCount))
    }

    private func mergeKeys(byteCount: Int, _ source: TextSource) throws(DocumentError) -> Bool {
        var heads = try inputs.indices.map { place throws(DocumentError) in try head(of: place, source) }
        while writer.pendingByteCount < byteCount {
            var least: Int?
            for place: Int in heads.indices {
                if let head = heads[place], least.map({ isBelow(head.key, heads[$0]!.key) }) ?? true { least = place }
            }
            guard let least, let document = heads[least] else { return true }
            numbers[least].append(writer.addDocument(document.key, length: document.length))
            heads[least] = try head(of: least, source)
        }
        return false
    }

    /// The first live document of an input that has no new number yet.
    private func head(of place: Int, _ source: TextSource) throws(DocumentError) -> (key: UnsafeRawBufferPointer, length: UInt32)?
    {
        while numbers[place].count < inputs[place].info.documentCount {
            let old: Int = numbers[place].count
            if inputs[place].deletions?.contains(old) != true { return try keys[place].document(old, source) }
            numbers[place].append(Self.dropped)
        }
        return nil
    }

    /// Merges the lowest remaining term. Returns the postings read; nil if no term remains.
    private func mergeTerm(_ source: TextSource) throws(DocumentError) -> Int? {
        var least: (place: Int, term: UnsafeRawBufferPointer)?
        for place: Int in terms.indices {
            if let term = terms[place].term, least.map({ isBelow(term, $0.term) }) ?? true { least = (place, term) }
        }
        guard let (first, term) = least else { return nil }
        postings.removeAll(keepingCapacity: true)
        var runEnds: [Int] = []
        var readCount: Int = 0
        for place: Int in first..<terms.count where terms[place].term.map({ areEqual($0, term) }) ?? false {
            let start: Int = postings.count
            try inputs[place].segment.decode(terms[place].list(source), to: &postings, source)
            readCount += postings.count - start
            renumber(from: start, numbers[place])
            if start > 0, postings.count > start, postings[start - 1].document > postings[start].document {
                runEnds.append(start)
            }
            // The first cursor holds the bytes of `term`.
            if place != first { try terms[place].advance(source) }
        }
        if !runEnds.isEmpty { mergeRuns(endingAt: runEnds + [postings.count]) }
        if !postings.isEmpty { postings.withUnsafeBufferPointer { writer.addTerm(term, $0) } }
        try terms[first].advance(source)
        return readCount
    }

    private func renumber(from start: Int, _ numbers: [UInt32]) {
        var end: Int = start
        postings.withUnsafeMutableBufferPointer { postings in
            for place: Int in start..<postings.count {
                postings[end] = postings[place]
                postings[end].document = numbers[Int(postings[place].document)]
                if postings[end].document != Self.dropped { end += 1 }
            }
        }
        postings.removeLast(postings.count - end)
    }

    /// Bottom-up merge sort of the sorted runs in `postings`.
    private func mergeRuns(endingAt runEnds: [Int]) {
        var ends: [Int] = runEnds
        while ends.count > 1 {
            scratch.removeAll(keepingCapacity: true)
            scratch.append(contentsOf: postings)
            var merged: [Int] = []
            scratch.withUnsafeBufferPointer { runs in
                postings.withUnsafeMutableBufferPointer { output in
                    for pair: Int in stride(from: 0, to: ends.count, by: 2) {
                        let (start, middle, end) = (merged.last ?? 0, ends[pair], ends[min(pair + 1, ends.count - 1)])
                        var (left, right): (Int, Int) = (start, middle)
                        for place: Int in start..<end {
                            let isLeft: Bool = right == end || (left < middle && runs[left].document < runs[right].document)
                            output[place] = runs[isLeft ? left : right]
                            if isLeft { left += 1 } else { right += 1 }
                        }
                        merged.append(end)
                    }
                }
            }
            ends = merged
        }
    }
}
