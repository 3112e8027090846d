import NexaWire
import Synchronization

/// What all kinds of index have in common: their identity in the catalog, and this node's counters.
package final class IndexHeader: Sendable {
    /// Has `KeySpace.indexBit` set.
    package let id: UInt32
    package let collectionID: UInt32
    /// Microseconds since 1970.
    package let createdAt: Int64
    /// `IndexAccessMethod.tag`.
    let tag: UInt8
    /// The position of its method in `IndexAccessMethods`.
    package let methodPosition: Int
    /// The documents that the running build has read.
    package let builtCount = Atomic<Int>(0)
    /// The requests that wait for the build.
    package let waiterCount = Atomic<Int>(0)
    /// Grows whenever its job is woken for changes of the collection, which are then applied.
    package let wakeCount = Atomic<Int>(0)
    private let useCount = Atomic<Int>(0)
    private let lastUse = Atomic<Int64>(0)

    init(id: UInt32, collectionID: UInt32, createdAt: Int64, tag: UInt8, methodPosition: Int) {
        self.id = id
        self.collectionID = collectionID
        self.createdAt = createdAt
        self.tag = tag
        self.methodPosition = methodPosition
    }

    /// Counts a query that uses the index.
    package func noteUse(at microseconds: Int64) {
        useCount.add(1, ordering: .relaxed)
        lastUse.store(microseconds, ordering: .relaxed)
    }

    /// The uses since this node started, and the time of the last in microseconds since 1970.
    package var uses: (count: Int, last: Int64?) {
        let last = lastUse.load(ordering: .relaxed)
        return (useCount.load(ordering: .relaxed), last == 0 ? nil : last)
    }

    var catalogKey: [UInt8] { CatalogRecord.lowerBound + [tag] + CatalogRecord.bytes(of: id) }

    /// The catalog entry with the access method's `fields`.
    func catalogValue(_ fields: [MessagePackValue.Entry]) -> [UInt8] {
        MessagePackValue.map([.init("collection", .int(Int64(collectionID))), .init("created_at", .int(createdAt))] + fields)
            .encoded()
    }
}
