import NexaDocumentModel
import NexaDocuments

/// The documents whose index entries a scan ignores: those that have expired, and the `Outliers`
/// of its bounds. The outliers that may match are returned once, before all entries.
final class Exclusions {
    private let expired: ExpiredDocuments?
    private var outliers: Set<[UInt8]> = []
    /// A Bloom filter of `outliers` with one hash function, which spares most entries an allocation.
    private var bits: [UInt64] = []
    /// The keys of the outliers that are still to be returned.
    private(set) var pending: [[UInt8]] = []
    /// The outliers that were read only to find that they do not match.
    let rejectedCount: Int

    /// Nil if there are none.
    init?(_ paths: [IndexPath], _ expired: ExpiredDocuments?) {
        guard expired?.count ?? 0 > 0 || paths.contains(where: { !$0.bounds.outliers.isEmpty }) else { return nil }
        self.expired = expired
        outliers = Set(paths.flatMap(\.bounds.outliers.keys))
        let matches = Set(paths.flatMap(\.bounds.outliers.matches))
        rejectedCount = outliers.count - matches.count
        pending = matches.filter { key in key.withUnsafeBytes { expired?.contains($0) != true } }
            .sorted { $0.lexicographicallyPrecedes($1) }
        bits = [UInt64](repeating: 0, count: 256)
        for key in outliers {
            let (word, bit) = key.withUnsafeBytes(Self.position)
            bits[word] |= bit
        }
    }

    func takePending(into batch: inout IndexBatch, of collection: Collection) {
        let count = min(pending.count, IndexBatch.countMax)
        for key in pending[..<count] { (collection.keySpace.lower + key).withUnsafeBytes { batch.append(.init(document: $0)) } }
        pending.removeFirst(count)
    }

    func filter(_ batch: inout IndexBatch) { batch.filter { !contains(DocumentWorker.documentKey($0.document)) } }

    func contains(_ key: UnsafeRawBufferPointer) -> Bool {
        if expired?.contains(key) == true { return true }
        let (word, bit) = Self.position(key)
        return bits[word] & bit != 0 && outliers.contains(Array(key))
    }

    private static func position(_ key: UnsafeRawBufferPointer) -> (word: Int, bit: UInt64) {
        let hash = DocumentWorker.hash(key)
        return (Int(hash >> 56), 1 << (hash & 63))
    }
}
