import Glibc
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaTestKit
import NexaText
import NexaTextIndex
import NexaWire
import Testing

/// A document of the tests. Word `n` is spelled `wn`; the title has the weight 3.
struct WordDocument {
    var title: [Int] = []
    var body: [Int] = []
    var group = 0

    /// Word frequencies fall roughly as in Zipf's law.
    static func word(_ random: inout SeededGenerator, of vocabulary: Int) -> Int {
        Int(pow(Double(vocabulary), Double(random.below(1000)) / 1000))
    }

    static func random(_ random: inout SeededGenerator, vocabulary: Int) -> WordDocument {
        WordDocument(
            title: (0..<random.below(3)).map { _ in word(&random, of: vocabulary) },
            body: (0..<random.below(9)).map { _ in word(&random, of: vocabulary) }, group: random.below(20))
    }

    static func spell(_ words: [Int]) -> String { words.map { "w\($0)" }.joined(separator: " ") }

    func value(_ key: String) -> MessagePackValue {
        [
            "_id": .string(key), "title": .string(Self.spell(title)), "body": .string(Self.spell(body)),
            "group": .int(Int64(group)),
        ]
    }
}

struct WordQuery {
    var words: [Int] = []
    var excluded: [Int] = []
    var phrase: [Int] = []
    var prefix: Int?
    var matchesAll = false
    var group: Int?
    var limit = 10
    var skip = 0

    static func random(_ random: inout SeededGenerator, vocabulary: Int) -> WordQuery {
        func words(_ count: Int) -> [Int] { (0..<count).map { _ in WordDocument.word(&random, of: vocabulary) } }
        var query = WordQuery(words: words(1 + random.below(4)))
        if random.chance(0.2) { query.excluded = words(1) }
        if random.chance(0.15) { query.phrase = words(2) }
        if random.chance(0.2) { query.prefix = 1 + random.below(20) }
        if random.chance(0.25) { query.group = random.below(20) }
        if random.chance(0.2) { query.skip = random.below(8) }
        query.matchesAll = random.chance(0.2)
        query.limit = [1, 3, 10, 10, 200][random.below(5)]
        return query
    }

    var text: String {
        WordDocument.spell(words) + excluded.map { " -w\($0)" }.joined() + (prefix.map { " w\($0)*" } ?? "")
            + (phrase.isEmpty ? "" : " \"\(WordDocument.spell(phrase))\"")
    }
}

/// BM25 as the textbook has it: every document is scored, and nothing is shared with the index.
struct ExhaustiveBM25 {
    private var documents: [(key: String, content: WordDocument, frequencies: [Int: Double], length: Double)] = []
    private var documentFrequencies: [Int: Double] = [:]
    private var meanLength = 0.0

    init(_ all: [String: WordDocument]) {
        for (key, document) in all where !(document.title.isEmpty && document.body.isEmpty) {
            var frequencies: [Int: Double] = [:]
            for word in document.title { frequencies[word, default: 0] += 3 }
            for word in document.body { frequencies[word, default: 0] += 1 }
            for word in frequencies.keys { documentFrequencies[word, default: 0] += 1 }
            documents.append((key, document, frequencies, Double(3 * document.title.count + document.body.count)))
        }
        meanLength = documents.reduce(0) { $0 + $1.length } / Double(documents.count)
    }

    /// All matches, best first.
    func matches(_ query: WordQuery) -> [(key: String, score: Double)] {
        let expanded = Set(
            query.prefix.map { prefix in documentFrequencies.keys.filter { "\($0)".starts(with: "\(prefix)") } } ?? [])
        let scoring = expanded.union(query.words + query.phrase)
        var found: [(key: String, score: Double)] = []
        for (key, content, frequencies, length) in documents where query.group ?? content.group == content.group {
            var parts: [Double] = []
            for (word, tf) in frequencies where scoring.contains(word) {
                let df = documentFrequencies[word]!
                let idf = log(1 + (Double(documents.count) - df + 0.5) / (df + 0.5))
                parts.append(idf * tf * 2.2 / (tf + 1.2 * (0.25 + 0.75 * length / meanLength)))
            }
            if parts.isEmpty || query.excluded.contains(where: { frequencies[$0] != nil }) { continue }
            if query.matchesAll, query.words.contains(where: { frequencies[$0] == nil }) { continue }
            if query.matchesAll, query.prefix != nil, expanded.isDisjoint(with: frequencies.keys) { continue }
            func hasPhrase(_ words: [Int]) -> Bool { zip(words, words.dropFirst()).contains { [$0, $1] == query.phrase } }
            if !query.phrase.isEmpty, !hasPhrase(content.title), !hasPhrase(content.body) { continue }
            found.append((key, parts.sorted().reduce(0, +)))
        }
        return found.sorted { $0.score != $1.score ? $0.score > $1.score : $0.key < $1.key }
    }
}

extension TextIndexOptions {
    /// Folds and merges of a few documents each.
    static var tiny: TextIndexOptions {
        var options = TextIndexOptions()
        (options.foldByteCount, options.mergeStepByteCount) = (400, 300)
        return options
    }
}

extension TestStore {
    /// Returns the upkeep of the new index.
    @discardableResult
    func createTextIndex(on collection: Collection) throws -> TextIndexMaintenance {
        let definition = try TextIndexDefinition(keys: ["title", "body"], text: ["language": "none", "weights": ["title": 3]])
        return TextIndexMaintenance(store, collection, try create(definition, on: collection))
    }

    func textUpkeep(of collection: Collection) throws -> TextIndexMaintenance {
        TextIndexMaintenance(store, collection, try #require(collection.textIndex))
    }

    func manifest(of collection: Collection) throws -> TextManifest {
        let index = try #require(collection.textIndex)
        return try #require(try TextManifest.read(index, engine.makeReader(), at: engine.appliedLSN))
    }

    func write(_ documents: [String: WordDocument], to collection: Collection) throws {
        let puts = documents.sorted { $0.key < $1.key }.map { ["op": "put", "data": $0.value.value($0.key)] as MessagePackValue }
        #expect(try batch(operations: puts, in: collection).errors.isEmpty)
    }

    /// Runs a search in the shortest steps.
    func textSearch(
        _ text: String, in collection: Collection, filter: MessagePackValue = .null, at snapshot: Snapshot? = nil,
        _ adjust: (inout TextSearchSpec) -> Void = { _ in }
    ) throws -> TextSearch {
        let search = try withBytes(text) { text in
            try withBytes(filter) { filter in
                var spec = TextSearchSpec(text: text)
                (spec.filter, spec.atLeast) = (filter, engine.appliedLSN)
                adjust(&spec)
                return try worker.makeTextSearch(collection, spec, at: snapshot)
            }
        }
        while try search.step(budget: StepBudget(nanoseconds: 0)) != .done {}
        return search
    }

    /// Compares the ranking, and the keys that a `$text` filter would get, with the reference.
    @discardableResult
    func expectAgreement(
        _ query: WordQuery, in collection: Collection, with reference: ExhaustiveBM25, at snapshot: Snapshot? = nil
    ) throws -> TextSearch {
        let all = reference.matches(query)
        let expected = all.dropFirst(query.skip).prefix(query.limit)
        let filter: MessagePackValue = query.group.map { ["group": .int(Int64($0))] } ?? .null
        let search = try textSearch(query.text, in: collection, filter: filter, at: snapshot) {
            ($0.limit, $0.skip, $0.match) = (query.limit, query.skip, query.matchesAll ? .all : .any)
        }
        try #require(search.keys == expected.map(\.key), "\(query)")
        try #require(zip(search.scores, expected).allSatisfy { abs($0 - $1.score) < 1e-9 }, "\(query)")
        guard query.group == nil, query.phrase.isEmpty else { return search }
        let after = query.skip > 0 ? all.first?.key ?? "" : ""
        let plan = try TextPlan(search.query, TextSource(store, search.index, at: search.snapshot), worker.context)
        let matches = TextMatches(plan, after: Array(after.utf8))
        var keys: [String] = []
        scan: while true {
            switch try matches.next() {
            case .key(let key): keys.append(key.string)
            case .working: continue
            case .done: break scan
            }
        }
        try #require(keys == all.map(\.key).filter { $0 > after }.sorted(), "\(query)")
        return search
    }
}

extension TextSearch {
    var keys: [String] { (0..<resultCount).map { key(at: $0).string } }
    var scores: [Double] { (0..<resultCount).map { score(at: $0) } }
}

extension TextIndexMaintenance {
    func settle(isIdle: Bool = true) throws { while try step(isIdle: isIdle) != .settled {} }
}

func randomWordDocuments(_ count: Int, vocabulary: Int, _ random: inout SeededGenerator) -> [String: WordDocument] {
    Dictionary(uniqueKeysWithValues: (0..<count).map { ("k\($0)", WordDocument.random(&random, vocabulary: vocabulary)) })
}
