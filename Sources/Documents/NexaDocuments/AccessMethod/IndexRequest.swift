import NexaDocumentModel
import NexaStorage
import NexaWire

/// A CREATE_INDEX, as access methods parse it.
package struct IndexRequest {
    package let fields: RequestFields
    private let payload: UnsafeRawBufferPointer
    /// Looks up the collection, which may not exist yet.
    package var collection: () throws(DocumentError) -> Collection? = { nil }
    /// That of the store; nil if the request is only parsed.
    package let clusterVersion: ClusterVersionState?

    package init(_ fields: RequestFields, _ payload: UnsafeRawBufferPointer, clusterVersion: ClusterVersionState? = nil) {
        self.clusterVersion = clusterVersion
        self.fields = fields
        self.payload = payload
    }

    /// Reads a field. A value of the wrong type is a BAD_REQUEST.
    package func read<Value>(_ body: (RequestFields) throws(WireError) -> Value) throws(DocumentError) -> Value {
        do throws(WireError) { return try body(fields) } catch { throw DocumentError(error) }
    }

    /// The value of a field that `RequestField` lacks, unless it is null.
    package func option(_ name: String) -> UnsafeRawBufferPointer? {
        var found: UnsafeRawBufferPointer?
        fields.eachOther(in: payload) { if $0.elementsEqual(name.utf8), $1[0] != 0xC0 { found = $1 } }
        return found
    }

    package func name() throws(DocumentError) -> String? {
        try read { fields throws(WireError) in try fields.string(.name) }.map { String(decoding: $0, as: UTF8.self) }
    }

    package func keys() throws(DocumentError) -> UnsafeRawBufferPointer {
        if let keys = fields.raw(.keys) { return keys }
        throw .badField(.keys, "Missing 'keys' field: the fields of the index, as in {\"email\": 1}")
    }
}

/// A parsed CREATE_INDEX.
package protocol CatalogIndexDefinition {
    static var tag: UInt8 { get }
    var name: String { get }
    /// Whether every write looks up its entries (`KeySpace.uniqueBit`).
    var isUnique: Bool { get }

    /// Compares it with an existing index of any kind, ignoring names. Throws if the two cannot
    /// coexist.
    func relation(to index: any CatalogIndex) throws(DocumentError) -> IndexRelation
    /// Returns the fields of the new index's catalog entry. Called under all key latches.
    func initialize(_ index: NewIndex) throws(DocumentError) -> [MessagePackValue.Entry]
}

extension CatalogIndexDefinition {
    package var isUnique: Bool { false }
}

package enum IndexRelation {
    case unrelated, equivalent
    /// The new index takes the place of the existing one.
    case supersedes
}

/// An index that is being created.
package struct NewIndex {
    package let header: IndexHeader
    package let collection: Collection
    /// The collection has no documents, so there is nothing to build.
    package let isEmpty: Bool
    package let methods: IndexAccessMethods
    /// The WAL record that creates it.
    package let batch: WriteBatch
}
