import NexaDocumentModel

/// The newest version of each document that a coalesced batch has written, in the order of `BatchStates`.
final class FinalVersions {
    private struct Version {
        /// A place in `BatchPlan.items` with the document's key.
        let item: Int
        var memory: UnsafeMutableRawBufferPointer = .init(start: nil, count: 0)
        var byteCount: Int = 0
        var isUpdate: Bool = true
    }

    /// An entry of a list that doubles, and the allocator's header.
    private static let overheadByteCount: Int = 2 * MemoryLayout<Version>.stride + 16

    private let budget: WriteBudget
    private var versions: ContiguousArray<Version> = []
    private var heldByteCount: Int = 0

    init(_ budget: WriteBudget) { self.budget = budget }

    deinit {
        for version in versions { version.memory.deallocate() }
        budget.free(.versions)
    }

    var count: Int { versions.count }

    func item(at place: Int) -> Int { versions[place].item }

    /// Whether no write of the document has replaced or deleted it.
    func isUpdate(at place: Int) -> Bool { versions[place].isUpdate }

    func noteReplacement(at place: Int) { versions[place].isUpdate = false }

    /// The stored value; empty if the document is deleted. Valid until the next `set` of this place.
    subscript(place: Int) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: versions[place].memory.baseAddress, count: versions[place].byteCount)
    }

    /// Copies `value` to a place, which is at most `count`.
    func set(_ place: Int, to value: UnsafeRawBufferPointer, item: Int) throws(DocumentError) {
        if place == versions.count {
            heldByteCount += Self.overheadByteCount
            versions.append(Version(item: item))
        }
        let old: UnsafeMutableRawBufferPointer = versions[place].memory
        if value.count > old.count || value.count < old.count / 2 {
            // A document that has grown once is likely to grow again.
            let capacity: Int = old.isEmpty ? value.count : value.count + value.count / 16
            try budget.reserve(.versions, heldByteCount - old.count + capacity)
            heldByteCount += capacity - old.count
            old.deallocate()
            versions[place].memory = capacity == 0 ? .init(start: nil, count: 0) : .allocate(byteCount: capacity, alignment: 16)
        }
        versions[place].memory.copyMemory(from: value)
        versions[place].byteCount = value.count
    }
}
