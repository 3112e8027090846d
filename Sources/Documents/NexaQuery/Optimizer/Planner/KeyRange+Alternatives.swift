import NexaDocumentModel
import NexaDocuments
import NexaStorage

extension KeyRange {
    /// The part of the range in one of `alternatives`, if no other has documents at `snapshot`.
    func narrowed(toPresentOf alternatives: [KeyRange], _ collection: Collection, _ snapshot: Snapshot, _ reader: Reader)
        throws(DocumentError) -> KeyRange
    {
        let ranges = alternatives.map(intersection)
        var present: [KeyRange] = []
        for range in ranges where try CollectionScan(snapshot, reader, collection, range: range).seek()?.isValid == true {
            present.append(range)
        }
        return present.count > 1 ? self : present.first ?? ranges[0]
    }
}
