import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// What a helper makes of the matches of a morsel. It shares no object with the request's thread:
/// counting references to one would cost more than the helper gains.
package protocol MorselEncoder: AnyObject {
    func begin(_ morsel: Morsel) throws(DocumentError)
    func encode(_ document: DocumentView, to morsel: Morsel) throws(DocumentError)
}

/// A helper's own copy of a scan, its filter and its encoder. Confined to one thread at a time.
final class MorselWorker {
    /// What the encoder may reserve, beside the filter.
    static let allowanceByteCount: Int = 256 << 10
    /// A helper stops between two documents after this time, and fails within one after `timeout`.
    private static let budget = StepBudget(nanoseconds: 20_000_000)
    static let timeoutNanoseconds: UInt64 = 100_000_000

    let context: WorkContext
    private let scan: CollectionScan
    private let revisionBase: RevisionBase
    private let filter: CompiledFilter
    private let ttlFilter: TTLFilter?
    /// Nil: the matches are only counted.
    private let encoder: (any MorselEncoder)?

    init(
        _ scan: CollectionScan, _ revisionBase: RevisionBase, _ filter: CompiledFilter, _ ttlFilter: TTLFilter?,
        _ encoder: (any MorselEncoder)?, _ context: WorkContext
    ) {
        self.scan = scan
        self.revisionBase = revisionBase
        self.filter = filter
        self.ttlFilter = ttlFilter
        self.encoder = encoder
        self.context = context
    }

    /// Scans the morsel or its beginning. After an error neither its records nor the worker are usable.
    func run(_ morsel: Morsel) throws(DocumentError) {
        context.beginYielding(endsWhenPreempted: true)
        scan.move(from: morsel.start, to: morsel.end)
        defer { scan.park() }
        try encoder?.begin(morsel)
        if scan.fields == nil { try read(scan, into: morsel) } else { try read(BatchedScan(scan), into: morsel) }
        morsel.rest = scan.remainingRange()?.start ?? morsel.end
    }

    private func read(_ scan: some DocumentSource, into morsel: Morsel) throws(DocumentError) {
        guard let documents = try scan.seek() else { return }
        let (filter, ttlFilter, encoder, context) = (filter, ttlFilter, encoder, context)
        var clock = StepClock(Self.budget, deadline: nil)
        var progress = FilterProgress()
        while documents.isValid {
            let byteCount = documents.byteCount
            // The blocks of large documents are not part of the reservation.
            guard byteCount <= Morsel.byteCountMax / 2 else { throw .mustOffload }
            guard let view = documents.document?.rebased(on: revisionBase) else {
                throw QueryCursor.damage(documents.documentKey)
            }
            guard let isMatch = try progress.judge(view, by: filter, &clock, context) else { return }
            morsel.scannedCount += 1
            var isFull: Bool = false
            if isMatch, ttlFilter?.includes(view.bytes) ?? true {
                morsel.matchedCount += 1
                try encoder?.encode(view, to: morsel)
                isFull = morsel.isFull
            }
            try scan.advance(documents)
            if isFull { return }
            if try clock.isTimeUp(after: byteCount, context) { return }
        }
    }
}

/// Copies the matches of a QUERY.
///
///     record = [u64 revision][u8 flags][key as a field][document]
final class DocumentEncoder: MorselEncoder {
    /// Holds no document: it only compares with the cutoff.
    private let sorter: ExternalSort?

    init(_ sorter: ExternalSort?) { self.sorter = sorter }

    func begin(_ morsel: Morsel) { sorter?.cutoff = morsel.cutoff }

    func encode(_ document: DocumentView, to morsel: Morsel) throws(DocumentError) {
        if sorter?.admits(document) == false { return }
        try morsel.beginRecord()
        try withUnsafeBytes(of: (document.revision, document.flags.rawValue)) { bytes throws(DocumentError) in
            try morsel.append(bytes)
        }
        try morsel.appendField(document.key)
        try morsel.append(document.bytes)
        morsel.endRecord()
    }

    @inline(__always)
    static func document(_ record: UnsafeRawBufferPointer) -> DocumentView {
        var rest = UnsafeRawBufferPointer(rebasing: record[9...])
        let key: UnsafeRawBufferPointer = rest.takeField()
        return DocumentView(
            key: key, bytes: rest, flags: .init(rawValue: record[8]), revision: record.loadUnaligned(as: Revision.self))
    }
}
