import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// Verifies an IVF index against its collection at one snapshot: each vector must be in its
/// partition with the right code, and the index must contain nothing else.
///
/// Like `IndexCheck`, it compares sums of hashes, and searches for an offending document only if
/// they differ.
package struct VectorIndexCheck {
    package struct Result: Equatable, Sendable {
        package var documentCount = 0
        package var vectorCount = 0
        /// Entries that are not folded into blocks.
        package var newerCount = 0
        /// The inconsistency, with a document key; nil if there is none.
        package var problem: String?
    }

    private struct Sum: Equatable {
        var count = 0
        var hash: UInt64 = 0

        mutating func add(_ entry: UInt64) {
            count += 1
            hash &+= entry
        }
    }

    private let engine: Engine
    private let collection: Collection
    private let definition: VectorIndexDefinition
    private let partitions: IVFPartitions
    private let table: CentroidTable
    private let vector = IndexedVector()
    private var code: [UInt8]

    /// Reads the whole collection and index. Returns nil if the index has no partitions.
    package static func run(_ engine: Engine, _ collection: Collection, _ index: VectorIndex) throws(DocumentError) -> Result? {
        guard let current = index.current else { return nil }
        var check = try VectorIndexCheck(engine, collection, index.definition, current)
        return try check.run()
    }

    private init(
        _ engine: Engine, _ collection: Collection, _ definition: VectorIndexDefinition, _ partitions: IVFPartitions
    ) throws(DocumentError) {
        self.engine = engine
        self.collection = collection
        self.definition = definition
        self.partitions = partitions
        table = try partitions.centroids(engine.makeReader())
        code = [UInt8](repeating: 0, count: table.codeByteCount)
    }

    private mutating func run() throws(DocumentError) -> Result {
        let snapshot = engine.makeSnapshot(atLeast: engine.appliedLSN)
        defer { snapshot.release() }
        var result = Result()
        var expected = Sum()
        try forEachVectorOfDocuments(at: snapshot.lsn, &result.documentCount) { _, entry in expected.add(entry) }
        var found = Sum()
        result.newerCount = try forEachVectorOfPartitions(at: snapshot.lsn) { _, entry in found.add(entry) }
        result.vectorCount = found.count
        if found != expected {
            result.problem =
                try difference(at: snapshot.lsn) ?? "\(found.count) vectors, but its documents have \(expected.count)"
        }
        return result
    }

    private static func hash(
        _ key: UnsafeRawBufferPointer, _ partition: UInt32, _ factors: nexa_code_factors, _ code: UnsafeRawPointer?, _ count: Int
    ) -> UInt64 {
        var hash = nexa_xxh3(key.baseAddress, key.count, UInt64(partition))
        guard let code else { return hash }
        withUnsafeBytes(of: factors) { hash = nexa_xxh3($0.baseAddress, $0.count, hash) }
        return nexa_xxh3(code, count, hash)
    }

    /// Calls `body` with the key and hash of each document's vector.
    private mutating func forEachVectorOfDocuments(
        at lsn: LSN, _ documentCount: inout Int, _ body: (UnsafeRawBufferPointer, UInt64) -> Void
    ) throws(DocumentError) {
        let space = collection.keySpace
        let documents = engine.makeReader().makeIterator(
            lowerBound: space.lower, upperBound: space.upper, at: lsn, fillCache: false)
        try DocumentError.mapping { () throws(StorageError) in try documents.seekToFirst() }
        while documents.isValid {
            let key = DocumentWorker.documentKey(documents.key)
            guard let document = DocumentView(key: key, value: documents.value, lsn: documents.lsn) else {
                throw QueryCursor.damage(key)
            }
            documentCount += 1
            vector.gather(definition.path.find(in: document.bytes) ?? .none, definition)
            if let partition = vector.partition(in: table) { body(key, hash(key, partition)) }
            try DocumentError.mapping { () throws(StorageError) in try documents.next() }
        }
    }

    /// The hash of the vector in `vector`.
    private mutating func hash(_ key: UnsafeRawBufferPointer, _ partition: UInt32) -> UInt64 {
        if partition == CentroidTable.outside { return Self.hash(key, partition, nexa_code_factors(a: 0, b: 0), nil, 0) }
        let table = table
        let rotated = vector.prepared.rotated
        return code.withUnsafeMutableBufferPointer { code in
            let factors = nexa_code_make(
                table.codeKind, rotated, table.centroid(partition), table.scale, table.codeDimensions, code.baseAddress!)
            return Self.hash(key, partition, factors, code.baseAddress!, code.count)
        }
    }

    /// Calls `body` with the key and hash of each indexed vector. Returns the number of delta
    /// entries.
    private func forEachVectorOfPartitions(
        at lsn: LSN, _ body: (UnsafeRawBufferPointer, UInt64) -> Void
    ) throws(DocumentError) -> Int {
        let content = try PartitionContent(partitions, engine.makeReader(), at: lsn)
        var code = [UInt8](repeating: 0, count: table.codeByteCount)
        var newerCount = 0
        var isThere = try content.read(from: 0)
        while isThere {
            newerCount += content.newer.count
            for entry in content.newer where entry.isVector {
                let key = content.key(of: entry)
                body(key, Self.hash(key, content.partition, entry.factors, content.code(of: entry), table.codeByteCount))
            }
            try content.forEachBlock { _, block throws(DocumentError) in
                for place in 0..<block.count {
                    let key = block.key(at: place)
                    let newer = content.place(notBelow: key)
                    if newer < content.newer.count, areEqual(content.key(of: content.newer[newer]), key) { continue }
                    if content.isOutside {
                        body(key, Self.hash(key, content.partition, nexa_code_factors(a: 0, b: 0), nil, 0))
                        continue
                    }
                    code.withUnsafeMutableBufferPointer { code in
                        nexa_code_unpack(table.codeKind, table.codeDimensions, block.codes, block.count, place, code.baseAddress!)
                        body(key, Self.hash(key, content.partition, block.factors(at: place), code.baseAddress!, code.count))
                    }
                }
            }
            isThere = try content.readNext()
        }
        return newerCount
    }

    /// Names the first document whose vector is on one side only. Holds a hash of every indexed
    /// vector in memory.
    private mutating func difference(at lsn: LSN) throws(DocumentError) -> String? {
        var found: Set<UInt64> = []
        _ = try forEachVectorOfPartitions(at: lsn) { _, entry in found.insert(entry) }
        var (missing, count): (String?, Int) = (nil, 0)
        var made: Set<UInt64> = []
        try forEachVectorOfDocuments(at: lsn, &count) { key, entry in
            made.insert(entry)
            if missing == nil, !found.contains(entry) { missing = "the vector of document '\(key.idText)' is missing" }
        }
        if let missing { return missing }
        var extra: String?
        _ = try forEachVectorOfPartitions(at: lsn) { key, entry in
            if extra == nil, !made.contains(entry) {
                extra = "an entry refers to document '\(key.idText)', whose vector differs"
            }
        }
        return extra
    }
}
