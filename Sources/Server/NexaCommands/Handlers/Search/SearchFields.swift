import NexaDocumentModel
import NexaText
import NexaTextIndex
import NexaWire

/// The fields of a text or hybrid search that `RequestFields` does not index. `text` is a slice of
/// the payload.
struct SearchFields {
    /// The maximum of `skip`, `candidates` and the number of results.
    static let countMax: Int = TextSearchSpec.limitMax
    private static let weightMax: Int = 1_000_000
    /// A search stage takes only these of the indexed fields: the others belong to the AGGREGATE.
    private static let stageFields: [RequestField] = [.limit, .skip, .filters, .vector, .field, .metric]

    private(set) var text = Bytes(start: nil, count: 0)
    private(set) var match: TextQuery.Match = .any
    private(set) var scoreMin: Double?
    private(set) var highlight: TextHighlight.Options?
    private(set) var fusion = RankFusion()
    private(set) var candidateCount: Int?

    /// `type` is TEXT_SEARCH, HYBRID_SEARCH or, for a stage, VECTOR_SEARCH. The executor has
    /// checked the field names of a request, but not those of a stage.
    init(_ fields: RequestFields, _ payload: Bytes, of type: MessageType, isStage: Bool = false) throws(DocumentError) {
        if isStage {
            for field in RequestField.allCases where fields.has(field) && !(Self.stageFields.contains(field) && type.takes(field))
            {
                throw Self.unknown("\(field.name)", inStageOf: type)
            }
            try RequestFields.reading { () throws(WireError) in try fields.check(payload, as: type) }
        }
        var hasText: Bool = false
        try fields.eachOther(in: payload) { (name, value) throws(DocumentError) in
            guard let option = Option(name), option.applies(to: type) else {
                if isStage { throw Self.unknown(String(decoding: name.prefix(64), as: UTF8.self), inStageOf: type) }
                return
            }
            guard value[0] != 0xC0 else { return }
            hasText = hasText || option == .text
            try read(option, value)
        }
        guard hasText || type == .vectorSearch else {
            throw DocumentError(.badRequest, "Missing 'text' field: the words to search for", details: [.init("field", "text")])
        }
    }

    /// Whether an EXPLAIN is that of a text or hybrid search.
    static func hasText(_ fields: RequestFields, _ payload: Bytes) -> Bool {
        var hasText: Bool = false
        fields.eachOther(in: payload) { name, value in hasText = hasText || (name.isEqual(to: "text") && value[0] != 0xC0) }
        return hasText
    }

    private enum Option: String, CaseIterable {
        case text, match, highlight, weights, candidates, effort, exact, like
        case scoreMin = "min_score"
        case rankConstant = "rank_constant"

        init?(_ name: Bytes) {
            // Every text search has `text`, so it avoids the String.
            if name.isEqual(to: "text") { self = .text } else { self.init(rawValue: String(decoding: name, as: UTF8.self)) }
        }

        func applies(to type: MessageType) -> Bool {
            switch self {
            case .text, .match, .highlight: type != .vectorSearch
            case .weights, .candidates, .rankConstant: type == .hybridSearch
            case .effort, .exact: type != .textSearch
            case .like: type == .vectorSearch
            case .scoreMin: type != .hybridSearch
            }
        }
    }

    private mutating func read(_ option: Option, _ value: Bytes) throws(DocumentError) {
        var reader = MessagePackReader(value)
        switch option {
        case .text:
            guard let bytes = try? reader.readStringBytes() else { throw Self.wrong("text", "a string") }
            text = bytes
        case .match:
            guard let mode = (try? reader.readString()).flatMap(TextQuery.Match.init) else {
                throw Self.wrong("match", "\"any\" or \"all\"")
            }
            match = mode
        case .scoreMin:
            guard let number = try? reader.readDouble(), !number.isNaN else { throw Self.wrong("min_score", "a number") }
            scoreMin = number
        case .highlight: highlight = try Self.highlight(value)
        case .weights: try readWeights(value)
        case .candidates: candidateCount = try Self.integer(value, "candidates", in: 1...Self.countMax)
        case .rankConstant: fusion.rankConstant = try Self.integer(value, "rank_constant", in: 0...1_000_000)
        // `VectorOptions` reads these.
        case .effort, .exact, .like: break
        }
    }

    private static func highlight(_ value: Bytes) throws(DocumentError) -> TextHighlight.Options? {
        typealias Options = TextHighlight.Options
        var reader = MessagePackReader(value)
        if let isWanted = try? reader.readBool() { return isWanted ? Options() : nil }
        guard var walk = FieldWalk(value) else { throw wrong("highlight", "true, false or {passages, length}") }
        var options = Options()
        while walk.next() {
            if walk.isNamed("passages") {
                options.fragmentCount = try integer(walk.value, "highlight.passages", in: Options.fragmentCountRange)
            } else if walk.isNamed("length") {
                options.fragmentLength = try integer(walk.value, "highlight.length", in: Options.fragmentLengthRange)
            } else {
                throw unknown(walk.name, in: "highlight", known: "'passages' and 'length'")
            }
        }
        return options
    }

    private mutating func readWeights(_ value: Bytes) throws(DocumentError) {
        guard var walk = FieldWalk(value) else { throw Self.wrong("weights", "an object, as in {\"text\": 2, \"vector\": 1}") }
        while walk.next() {
            let isText: Bool = walk.isNamed("text")
            guard isText || walk.isNamed("vector") else {
                throw Self.unknown(walk.name, in: "weights", known: "'text' and 'vector'")
            }
            var reader = MessagePackReader(walk.value)
            guard let weight = try? reader.readDouble(), (0...Double(Self.weightMax)).contains(weight) else {
                throw Self.wrong(isText ? "weights.text" : "weights.vector", "a number from 0 to \(Self.weightMax)")
            }
            if isText { fusion.textWeight = weight } else { fusion.vectorWeight = weight }
        }
        guard fusion.textWeight + fusion.vectorWeight > 0 else { throw Self.wrong("weights", "positive for at least one search") }
    }

    private static func integer(_ value: Bytes, _ name: String, in range: ClosedRange<Int>) throws(DocumentError) -> Int {
        var reader = MessagePackReader(value)
        guard let number = try? reader.readInt64(), range.contains(Int(number)) else {
            throw wrong(name, "an integer from \(range.lowerBound) to \(range.upperBound)")
        }
        return Int(number)
    }

    static func wrong(_ name: String, _ expected: String) -> DocumentError {
        DocumentError(.badRequest, "'\(name)' must be \(expected)", details: [.init("field", .string(name))])
    }

    private static func unknown(_ name: String, inStageOf type: MessageType) -> DocumentError {
        let indexed: [RequestField] = stageFields.filter(type.takes)
        let known: [String] = Option.allCases.filter { $0.applies(to: type) }.map(\.rawValue) + indexed.map { "\($0.name)" }
        return DocumentError(
            .badRequest, "Unknown field '\(name)'; the fields of this search are \(known.sorted().joined(separator: ", "))",
            details: [.init("field", .string(name))])
    }

    private static func unknown(_ name: Bytes, in parent: String, known: String) -> DocumentError {
        let path: String = "\(parent).\(String(decoding: name.prefix(64), as: UTF8.self))"
        return DocumentError(
            .badRequest, "Unknown field '\(path)'; '\(parent)' has \(known)", details: [.init("field", .string(path))])
    }
}
