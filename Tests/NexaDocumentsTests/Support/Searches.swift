import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaVectorIndex
import NexaWire

struct VectorHit: Equatable {
    var id: String
    var score: Double
}

/// `VectorSearchSpec.Wanted` as values.
enum WantedVectors {
    case vector(MessagePackValue)
    case vectors([MessagePackValue])
    case like(String)
}

extension TestStore {
    func search(
        _ wanted: WantedVectors, filter: MessagePackValue = .null, in collection: Collection, budget: StepBudget = StepBudget(),
        _ adjust: (inout VectorSearchSpec) -> Void = { _ in }
    ) throws -> [VectorHit] {
        try searches(wanted, filter: filter, in: collection, budget: budget, adjust)[0]
    }

    func search(
        _ wanted: WantedVectors, filter: MessagePackValue = .null, in collection: Collection, report: inout VectorSearch.Report?,
        _ adjust: (inout VectorSearchSpec) -> Void = { _ in }
    ) throws -> [VectorHit] {
        let search = try makeSearch(wanted, filter: filter, in: collection, adjust)
        while try search.step(budget: StepBudget()) != .done {}
        report = search.report
        return Self.hits(of: search)[0]
    }

    /// The results for each vector, stepped with `budget`.
    func searches(
        _ wanted: WantedVectors, filter: MessagePackValue = .null, in collection: Collection, budget: StepBudget = StepBudget(),
        _ adjust: (inout VectorSearchSpec) -> Void = { _ in }
    ) throws -> [[VectorHit]] {
        let search = try makeSearch(wanted, filter: filter, in: collection, adjust)
        while try search.step(budget: budget) != .done {}
        return Self.hits(of: search)
    }

    /// `other`: a search whose state this one reads, too.
    func makeSearch(
        _ wanted: WantedVectors, filter: MessagePackValue = .null, in collection: Collection, at other: VectorSearch? = nil,
        _ adjust: (inout VectorSearchSpec) -> Void = { _ in }
    ) throws -> VectorSearch {
        let value: MessagePackValue =
            switch wanted {
            case .vector(let vector): vector
            case .vectors(let vectors): .array(vectors)
            case .like(let key): .string(key)
            }
        return try withBytes(filter) { filter in
            try withBytes(value) { bytes in
                func spec(_ wanted: VectorSearchSpec.Wanted) throws -> VectorSearch {
                    var spec = VectorSearchSpec(wanted)
                    spec.filter = filter
                    spec.atLeast = engine.appliedLSN
                    spec.cache = vectorCache
                    adjust(&spec)
                    return try worker.makeVectorSearch(collection, spec, at: other?.snapshot)
                }
                switch wanted {
                case .vector: return try spec(.vector(bytes))
                case .vectors: return try spec(.vectors(bytes))
                case .like(let key): return try spec(.like(DocumentKey(bytes: key.utf8)))
                }
            }
        }
    }

    static func hits(of search: VectorSearch) -> [[VectorHit]] {
        (0..<search.targetCount).map { target in
            (0..<search.resultCount(of: target)).map {
                VectorHit(id: search.key(at: $0, of: target).string, score: search.score(at: $0, of: target))
            }
        }
    }
}
