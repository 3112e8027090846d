/// How much of a segment is on disk for certain, derived from its records in order. When a record was sealed, a sync had
/// succeeded that covers everything up to its durable LSN.
///
/// A MARK is written after a sync, so the record behind it proves what is in front of the MARK and not the MARK itself; only at
/// the end of the log may one be lost.
struct ProvenEnd: Equatable {
    /// Everything in front of this place is on disk, or not needed. 0: not even the segment's header.
    private(set) var offset: UInt64 = 0
    /// Where the last record ends that has an LSN of its own.
    private var recordsEnd = UInt64(LogFileHeader.blockByteCount)

    mutating func take(_ header: RecordHeader, at place: UInt64) {
        // The header was on disk before any record was written.
        offset = max(offset, UInt64(LogFileHeader.blockByteCount))
        guard let type = header.type else { return }
        let end = place + UInt64(header.recordByteCount)
        if !type.consumesLSN {
            if header.durableLSN >= header.lsn { offset = end }
            return
        }
        offset = header.durableLSN + 1 >= header.lsn ? recordsEnd : min(offset, recordsEnd)
        recordsEnd = end
    }
}
