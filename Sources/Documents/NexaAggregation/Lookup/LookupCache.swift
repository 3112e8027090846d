import NexaDocumentModel
import NexaWire

/// The results of a `$lookup`'s pipeline by the values of its parameters, like PostgreSQL's
/// Memoize.
///
/// It uses only spare work memory. When it is full it starts again if it has paid off, and
/// otherwise turns itself off.
final class LookupCache {
    private static let byteCountMax = 4 << 20
    private static let entryByteCountMax = 64 << 10
    /// Two arrays and a slot.
    private static let entryOverheadByteCount = 128

    private var results: [[UInt8]: [UInt8]] = [:]
    private var key: [UInt8] = []
    private var byteCount = 0
    private var hitCount = 0
    private var isOff = false
    private var memory: MemoryReservation

    init(_ context: WorkContext) { memory = MemoryReservation(context, for: "$lookup") }

    /// The parameters are compared as bytes, because equal values of different types can give
    /// different results.
    func find(variables: ValueBytes, _ local: LocalValues?) -> [UInt8]? {
        key.removeAll(keepingCapacity: true)
        guard !isOff else { return nil }
        let values = local?.values.elements ?? []
        guard values.reduce(variables.count, { $0 + $1.count }) < Self.entryByteCountMax else { return nil }
        key += variables
        for value in values { key += value }
        guard let result = results[key] else { return nil }
        hitCount += 1
        return result
    }

    /// For the parameters of the last `find`.
    func insert(_ result: ValueBytes) {
        guard !key.isEmpty, result.count < Self.entryByteCountMax else { return }
        byteCount += key.count + result.count + Self.entryOverheadByteCount
        guard byteCount <= Self.byteCountMax, memory.tryGrow(to: byteCount) else {
            isOff = hitCount <= results.count / 4
            return removeAll()
        }
        // A copy of its exact size.
        results[key.withUnsafeBytes { [UInt8]($0) }] = [UInt8](result)
    }

    func removeAll() {
        (results, byteCount, hitCount) = ([:], 0, 0)
        memory.shrink()
    }
}
