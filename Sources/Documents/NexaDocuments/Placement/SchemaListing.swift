import CSupport
import NexaDocumentModel
import NexaSystem
import NexaWire

/// The schema of a database on the source of a move, as of one view of the catalog.
///
/// Every step checks the digest, so a listing is kept between steps. After a catalog change elsewhere,
/// such as the fence, it is renewed with one comparison for each collection. It is sorted and encoded
/// again only if a collection of this database has changed.
package struct SchemaListing: Sendable {
    /// What changes in place in a collection, as far as that can be told without encoding it.
    private struct Stamp: Equatable {
        let definition: UInt64
        let namedAt: LSN
        let dimensions: Int?
        let hasBeforeImages: Bool

        init(_ collection: Collection) {
            (definition, namedAt) = (collection.versions.definition, collection.currentName.since)
            (dimensions, hasBeforeImages) = (collection.vectorDimensions, collection.hasBeforeImages)
        }
    }

    private struct Member {
        let stamp: Stamp
        /// Of its `MoveCollection`.
        let hash: UInt64
        let buildingCount: Int

        init(_ collection: Collection) {
            // The stamp comes first: a change in between then shows at the next comparison.
            stamp = Stamp(collection)
            buildingCount = collection.indexes.count { $0.state == .building }
            hash = SchemaListing.hash(MoveCollection(collection).value.encoded())
        }

        /// Text and vector indexes change without a new `Stamp`.
        func describes(_ collection: Collection) -> Bool {
            guard !collection.isDropped, stamp == Stamp(collection) else { return false }
            guard collection.hasDelegatedIndexes, case let now = Member(collection) else { return true }
            return now.hash == hash && now.buildingCount == buildingCount
        }
    }

    package let view: CatalogView
    package let header: MoveHeader
    package let digest: String
    /// In the order of their names.
    package let collections: [Collection]
    /// The place of each collection in the schema, by its id.
    package let places: [UInt32: UInt32]
    private let members: [Member]

    /// - Parameter earlier: a listing of the same database.
    package init(of database: String, in view: CatalogView, renewing earlier: SchemaListing?) throws(DocumentError) {
        if let earlier, earlier.listsCollections(of: database, in: view) {
            (collections, places, members) = (earlier.collections, earlier.places, earlier.members)
        } else {
            collections = view.collections(of: database) ?? []
            places = Dictionary(uniqueKeysWithValues: collections.enumerated().map { ($1.id, UInt32($0 + 1)) })
            members = collections.map(Member.init)
        }
        self.view = view
        header = try MoveHeader(of: database, in: view, buildingCount: members.reduce(0) { $0 + $1.buildingCount })
        digest = Hex.string(Self.hash(header.value.encoded() + members.map(\.hash.littleEndian).withUnsafeBytes { Array($0) }))
    }

    /// The collections from the index `first` on, up to the one that reaches `byteCountMax`. Nil if one
    /// of them is no longer what the digest says.
    package func page(from first: Int, byteCountMax: Int) -> [MoveCollection]? {
        var (page, byteCount): ([MoveCollection], Int) = ([], 0)
        for index in collections.indices.dropFirst(first) {
            guard byteCount < byteCountMax else { break }
            let collection = MoveCollection(collections[index])
            let encoded: [UInt8] = collection.value.encoded()
            guard Self.hash(encoded) == members[index].hash else { return nil }
            page.append(collection)
            byteCount += encoded.count
        }
        return page
    }

    private func listsCollections(of database: String, in view: CatalogView) -> Bool {
        view.collectionCount(of: database) == collections.count
            && zip(collections, members).allSatisfy { collection, member in
                view.collection(database: database, name: collection.name) === collection && member.describes(collection)
            }
    }

    private static func hash(_ bytes: [UInt8]) -> UInt64 { bytes.withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, 0) } }
}
