import CPostings
import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaText

/// Copies of deltas, from which a segment is made.
struct DeltaSet: Sendable {
    private struct Entry {
        var start: Int
        var keyEnd: Int
        var end: Int
    }

    private var bytes: [UInt8] = []
    private var entries: [Entry] = []

    var count: Int { entries.count }
    var byteCount: Int { bytes.count }

    /// A later delta of a document supersedes an earlier one.
    mutating func add(_ key: UnsafeRawBufferPointer, delta: UnsafeRawBufferPointer) {
        entries.append(Entry(start: bytes.count, keyEnd: bytes.count + key.count, end: bytes.count + key.count + delta.count))
        bytes.append(contentsOf: key)
        bytes.append(contentsOf: delta)
    }

    mutating func add(_ key: UnsafeRawBufferPointer, terms: DocumentTerms, fingerprint: UInt64) {
        withUnsafeTemporaryAllocation(byteCount: max(1, TextDelta.byteCount(of: terms)), alignment: 1) { buffer in
            TextDelta.write(terms, fingerprint: fingerprint, to: buffer.baseAddress!)
            add(key, delta: terms.count == 0 ? .none : UnsafeRawBufferPointer(buffer))
        }
    }

    /// Adds a stored entry. Returns false, and adds nothing, if another analyzer has written it.
    mutating func add(stored key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, of index: TextIndex)
        throws(DocumentError) -> Bool
    {
        let content = UnsafeRawBufferPointer(rebasing: value.dropFirst())
        let keySizes: ClosedRange<Int> = 1...Int(UInt16.max)
        guard keySizes.contains(key.count - TextKey.deltaPrefixByteCount), let delta = TextDelta(content) else {
            throw index.damage
        }
        guard delta.isTombstone || delta.fingerprint == index.fingerprint else { return false }
        add(UnsafeRawBufferPointer(rebasing: key[TextKey.deltaPrefixByteCount...]), delta: content)
        return true
    }

    mutating func add(contentsOf later: DeltaSet) { later.forEachDelta { add($0, delta: $1) } }

    /// Sorts by key and keeps the last delta of each document.
    mutating func normalize() {
        entries = bytes.withUnsafeBytes { [entries] bytes in
            func key(_ entry: Entry) -> UnsafeRawBufferPointer {
                UnsafeRawBufferPointer(rebasing: bytes[entry.start..<entry.keyEnd])
            }
            var kept: [Entry] = []
            for entry: Entry in entries.sorted(by: { isBelow(key($0), key($1)) }) {
                if let last: Entry = kept.last, areEqual(key(last), key(entry)) { kept.removeLast() }
                kept.append(entry)
            }
            return kept
        }
    }

    func forEachDelta<Failure: Error>(
        _ body: (_ key: UnsafeRawBufferPointer, _ delta: UnsafeRawBufferPointer) throws(Failure) -> Void
    ) throws(Failure) {
        try bytes.span.withUnsafeBytes { bytes throws(Failure) in
            for entry: Entry in entries {
                try body(
                    UnsafeRawBufferPointer(rebasing: bytes[entry.start..<entry.keyEnd]),
                    UnsafeRawBufferPointer(rebasing: bytes[entry.keyEnd..<entry.end]))
            }
        }
    }

    /// Inverts a normalized set. The segment has no documents if all deltas are tombstones.
    func invert(id: UInt64, _ index: TextIndex) throws(DocumentError) -> SegmentWriter {
        let writer = SegmentWriter(id: id)
        try bytes.span.withUnsafeBytes { bytes throws(DocumentError) in
            var inverter = Inverter()
            for entry: Entry in entries where entry.end > entry.keyEnd {
                guard let delta = TextDelta(UnsafeRawBufferPointer(rebasing: bytes[entry.keyEnd..<entry.end])) else {
                    throw index.damage
                }
                let length: UInt32 = delta.length
                let number: UInt32 = writer.addDocument(
                    UnsafeRawBufferPointer(rebasing: bytes[entry.start..<entry.keyEnd]), length: length)
                guard
                    delta.forEachTerm({
                        inverter.add($0, nexa_posting(document: number, frequency: $1, length: length, positions: $2))
                    })
                else {
                    throw index.damage
                }
            }
            inverter.write(to: writer)
        }
        writer.finish()
        return writer
    }
}

/// Groups postings by term, with a hash table and a counting sort. It borrows the terms' bytes.
private struct Inverter {
    /// Random, so that no choice of words makes the table slow. The output does not depend on it.
    private static let seed: UInt64 = .random(in: 0 ... .max)

    private var terms: [(bytes: UnsafeRawBufferPointer, hash: UInt32, count: Int32)] = []
    /// Open addressing: an index into `terms`, or -1.
    private var slots = [Int32](repeating: -1, count: 64)
    private var postings: [(term: Int32, posting: nexa_posting)] = []
    private let seed: UInt64 = Self.seed

    mutating func add(_ term: UnsafeRawBufferPointer, _ posting: nexa_posting) {
        let hash = UInt32(truncatingIfNeeded: nexa_xxh3(term.baseAddress, term.count, seed))
        var slot = Int(hash) & (slots.count - 1)
        while slots[slot] >= 0, terms[Int(slots[slot])].hash != hash || !areEqual(terms[Int(slots[slot])].bytes, term) {
            slot = (slot + 1) & (slots.count - 1)
        }
        if slots[slot] < 0 {
            slots[slot] = Int32(terms.count)
            terms.append((term, hash, 0))
        }
        terms[Int(slots[slot])].count += 1
        postings.append((slots[slot], posting))
        if 2 * terms.count > slots.count { grow() }
    }

    private mutating func grow() {
        slots = [Int32](repeating: -1, count: 4 * slots.count)
        for number: Int in terms.indices {
            var slot = Int(terms[number].hash) & (slots.count - 1)
            while slots[slot] >= 0 { slot = (slot + 1) & (slots.count - 1) }
            slots[slot] = Int32(number)
        }
    }

    func write(to writer: SegmentWriter) {
        var ends = [Int](repeating: 0, count: terms.count)
        for number: Int in terms.indices.dropFirst() { ends[number] = ends[number - 1] + Int(terms[number - 1].count) }
        var grouped = [nexa_posting](repeating: nexa_posting(), count: postings.count)
        for (term, posting) in postings {
            grouped[ends[Int(term)]] = posting
            ends[Int(term)] += 1
        }
        grouped.withUnsafeBufferPointer { grouped in
            for number: Int in terms.indices.sorted(by: { isBelow(terms[$0].bytes, terms[$1].bytes) }) {
                let range: Range<Int> = ends[number] - Int(terms[number].count)..<ends[number]
                writer.addTerm(terms[number].bytes, UnsafeBufferPointer(rebasing: grouped[range]))
            }
        }
    }
}
