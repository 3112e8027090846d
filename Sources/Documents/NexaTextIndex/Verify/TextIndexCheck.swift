import CPostings
import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaText
import NexaWire

/// Compares a text index with the documents, for `nexadb check`.
///
/// Both sides are reduced to sums of hashes, one for each posting with its key and term, so the
/// check needs eight bytes per document of one segment. It also encodes every posting list again,
/// which verifies the block maxima.
package struct TextIndexCheck {
    private struct Summary: Equatable {
        var documentCount: Int = 0
        var length: Int = 0
        var hash: UInt64 = 0

        mutating func add(key: UInt64, term: UInt64, frequency: UInt32, length: UInt32, positions: UInt8) {
            hash &+= withUnsafeBytes(of: (key, term, frequency, length, positions)) { TextIndexCheck.hash($0) }
        }
    }

    private let source: TextSource
    private var indexed = Summary()

    /// Returns what is wrong, or nil. An index that is not `ready` is not checked.
    package static func problem(_ store: DocumentStore, _ collection: Collection, _ index: TextIndex) throws(DocumentError)
        -> String?
    {
        guard index.state == .ready else { return nil }
        let source = try TextSource(store, index, at: store.engine.makeSnapshot(atLeast: store.engine.settledLSN()))
        var check = TextIndexCheck(source: source)
        do throws(DocumentError) {
            var builder = try TextViewBuilder(source, reusing: [], caches: false)
            var view: TextView?
            while view == nil { view = try builder.step(source) }
            for live: LiveSegment in view?.segments ?? [] {
                if let problem: String = try check.read(live) { return "segment \(live.info.id): \(problem)" }
            }
        } catch {
            if error.message == index.damage.message { return "an entry is missing or cannot be decoded" }
            if error.code == .noSuchIndex { return error.message }
            throw error
        }
        let expected: Summary = try check.summary(of: collection)
        guard check.indexed.documentCount == expected.documentCount else {
            return "it has \(check.indexed.documentCount) documents, but \(expected.documentCount) have text"
        }
        return check.indexed == expected ? nil : "its terms differ from those of the documents"
    }

    private mutating func read(_ live: LiveSegment) throws(DocumentError) -> String? {
        var keys = KeyCursor(live.segment)
        var hashes: [UInt64] = []
        var previous: [UInt8] = []
        var (totalLength, deletedLength): (Int, Int) = (0, 0)
        for number: Int in 0..<live.info.documentCount {
            let (key, length) = try keys.document(number, source)
            guard previous.lexicographicallyPrecedes(key) else { return "keys are out of order" }
            previous = Array(key)
            hashes.append(Self.hash(key))
            guard
                try previous.span.withUnsafeBytes({ key throws(DocumentError) in try keys.find(key, source) }) == (
                    number + 1, true
                )
            else { return "the key directory is wrong" }
            totalLength += Int(length)
            if live.deletions?.contains(number) == true { deletedLength += Int(length) }
        }
        guard totalLength == live.info.totalLength, deletedLength == live.info.deletedLength else {
            return "the lengths are wrong"
        }
        indexed.documentCount += live.info.liveCount
        indexed.length += totalLength - deletedLength
        return try readTerms(live, keyHashes: hashes)
    }

    private mutating func readTerms(_ live: LiveSegment, keyHashes: [UInt64]) throws(DocumentError) -> String? {
        var terms = try TermCursor(live.segment, source)
        var previous: [UInt8] = []
        var postings: [nexa_posting] = []
        while let term: UnsafeRawBufferPointer = terms.term {
            guard previous.lexicographicallyPrecedes(term) else { return "terms are out of order" }
            previous = Array(term)
            guard let list: PostingList = try live.segment.list(of: term, source) else { return "the term directory is wrong" }
            postings.removeAll(keepingCapacity: true)
            try live.segment.decode(list, to: &postings, source)
            let encoded = [UInt8](unsafeUninitializedCapacity: nexa_postings_bound(postings.count)) { buffer, count in
                count = nexa_postings_encode(postings, UInt32(postings.count), live.segment.meanLength, buffer.baseAddress)
            }
            guard withExtendedLifetime(list, { encoded.withUnsafeBytes { areEqual($0, list.bytes) } }) else {
                return "the skip entries of a posting list are wrong"
            }
            let hash: UInt64 = Self.hash(term)
            for posting: nexa_posting in postings where live.deletions?.contains(Int(posting.document)) != true {
                indexed.add(
                    key: keyHashes[Int(posting.document)], term: hash, frequency: posting.frequency, length: posting.length,
                    positions: posting.positions)
            }
            try terms.advance(source)
        }
        return nil
    }

    private func summary(of collection: Collection) throws(DocumentError) -> Summary {
        var summary = Summary()
        let terms = DocumentTerms()
        let documents: EngineIterator = try source.entries(from: collection.keySpace.lower, below: collection.keySpace.upper)
        while documents.isValid {
            let key = UnsafeRawBufferPointer(rebasing: documents.key[Collection.prefixByteCount...])
            if let document = DocumentView(key: key, value: documents.value, lsn: documents.lsn) {
                try source.index.collect(document.bytes, key: key, into: terms)
                if terms.count > 0 { summary.documentCount += 1 }
                summary.length += Int(terms.length)
                let hash: UInt64 = Self.hash(key)
                for place: Int in 0..<terms.count {
                    summary.add(
                        key: hash, term: Self.hash(terms.term(at: place)), frequency: terms.frequency(at: place),
                        length: terms.length, positions: terms.positions(at: place))
                }
            }
            try DocumentError.mapping { () throws(StorageError) in try documents.next() }
        }
        return summary
    }

    private static func hash(_ bytes: UnsafeRawBufferPointer) -> UInt64 { nexa_xxh3(bytes.baseAddress, bytes.count, 0) }
}
