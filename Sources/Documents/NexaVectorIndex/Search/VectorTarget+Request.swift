import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaWire

extension VectorTarget {
    /// One target for each query vector of a request. Throws BAD_REQUEST for anything but vectors.
    ///
    /// `snapshot` and `ttlFilter` determine whether the document of `like` exists.
    static func targets(
        of spec: VectorSearchSpec, _ field: VectorFieldName, _ store: DocumentStore, _ collection: Collection,
        _ snapshot: Snapshot, _ ttlFilter: TTLFilter?, _ context: WorkContext
    ) throws(DocumentError) -> [VectorTarget] {
        let memory = ResultMemory(byteCountMax: spec.resultByteCountMax, context)
        func target(_ query: VectorQuery, ownKey: [UInt8]? = nil) -> VectorTarget {
            let results = VectorResults(capacity: spec.limit, memory)
            return VectorTarget(query, results, scoreMin: spec.scoreMin, ownKey: ownKey)
        }
        switch spec.wanted {
        case .vector(let value):
            do throws(DocumentError) { return [target(try VectorQuery(value))] } catch {
                // The error of an index names its field and dimensions.
                if !field.isDefault { try collection.checkIndexed(VectorField.judge(value, VectorBuffer()), at: field.path) }
                throw error
            }
        case .vectors(let list): return try queries(in: list, memory).map { target($0) }
        case .like(let key):
            let reader = store.engine.makeReader(mayBlock: spec.mayBlock)
            let engineKey = Array(collection.keySpace.lower) + key.bytes
            let query = try engineKey.span.withUnsafeBytes { bytes throws(DocumentError) in
                guard let document = try reader.document(bytes, at: snapshot.lsn), ttlFilter?.includes(document.bytes) ?? true
                else { throw noVector(key, "There is no document with the id") }
                guard let value = field.path.find(in: document.bytes),
                    case .vector = VectorField.judge(value, VectorBuffer())
                else {
                    throw noVector(
                        key,
                        "There is no vector in '\(printable(String(decoding: field.path.text, as: UTF8.self), characterCountMax: 100))' of"
                    )
                }
                return try VectorQuery(value)
            }
            return [target(query, ownKey: key.bytes)]
        }
    }

    private static func noVector(_ key: DocumentKey, _ what: String) -> DocumentError {
        DocumentError(
            .badRequest, "\(what) '\(printable(key.description, characterCountMax: 100))' that 'like' names",
            details: [.init("field", "like")])
    }

    private static func queries(in list: UnsafeRawBufferPointer, _ memory: ResultMemory) throws(DocumentError) -> [VectorQuery] {
        func refusal(_ what: String) -> DocumentError {
            DocumentError(.badRequest, what, details: [.init("field", "vectors")])
        }
        var reader = MessagePackReader(list)
        guard reader.nextKind == .array, let count = try? reader.readArrayHeader(),
            (1...VectorSearchSpec.vectorCountMax).contains(count)
        else { throw refusal("'vectors' must be an array of 1 to \(VectorSearchSpec.vectorCountMax) vectors") }
        var queries: [VectorQuery] = []
        for place in 0..<count {
            guard let value = try? reader.readRawValue() else { throw refusal("'vectors' is malformed") }
            do throws(DocumentError) { queries.append(try VectorQuery(value)) } catch {
                throw refusal("Element \(place) of 'vectors': \(error.message)")
            }
            if place == 0 { try memory.reserve(targetCount: count, dimensions: queries[0].dimensions) }
            guard queries[place].dimensions == queries[0].dimensions else {
                throw refusal(
                    "Element \(place) of 'vectors' has \(queries[place].dimensions) dimensions, and the first one has "
                        + "\(queries[0].dimensions)")
            }
        }
        return queries
    }
}
