import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaTestKit
import NexaWire
import Testing

/// Whatever an index answers, a look at all documents answers as well: for random filters, sorts and documents, as they were written, after a
/// restart, after a crash, on a follower, and where that one leads.
struct IndexStatesTests {
    private static let paths = ["a", "b", "c", "d", "a.a", "b.a", "c.b", "a.0", "b.a.b"]

    /// What is asked, through which index, and what a look at all documents answers.
    private struct Question {
        var filter: MessagePackValue
        var sort: MessagePackValue
        var limit: Int?
        /// Some indexes answer for the key alone, without a look at the document.
        var projection: MessagePackValue
        var keys: [String] = []
        var count = 0

        init(_ random: inout SeededGenerator) {
            filter = RandomDocuments.filter(&random, depth: 2)
            var paths = IndexStatesTests.paths + ["_id"]
            paths.shuffle(using: &random)
            sort = .map((0..<random.below(3)).map { .init(paths[$0], .int(random.chance(0.6) ? 1 : -1)) })
            // Which documents come first without a sort is nobody's promise.
            projection = random.chance(0.5) ? ["_id": 1] : .null
            limit = sort != [:] && random.chance(0.3) ? 1 + random.below(8) : nil
        }

        func keys(_ test: TestStore, _ things: Collection, hint: String?) throws -> [String] {
            let found = try test.query(filter, sort: sort, projection: projection, in: things) {
                ($0.hint, $0.limit) = (hint, limit)
            }.map(\.id)
            return sort == [:] ? found.sorted() : found
        }

        /// Notes what is right.
        mutating func scan(_ test: TestStore, _ things: Collection) throws {
            keys = try keys(test, things, hint: "none")
            count = try test.count(filter, in: things, hint: "none")
        }
    }

    private static func index(_ random: inout SeededGenerator, _ number: Int) -> MessagePackValue {
        var paths = paths
        paths.shuffle(using: &random)
        let keys = paths.prefix(1 + random.below(3)).map { path in
            MessagePackValue.array([.string(path), .int(random.chance(0.7) ? 1 : -1)])
        }
        return .map([
            .init("name", .string("index \(number)")), .init("keys", .array(keys)), .init("sparse", .bool(random.chance(0.2))),
            .init("filters", random.chance(0.15) ? RandomDocuments.filter(&random, depth: 0) : .null),
        ])
    }

    /// Some documents are there before the indexes, some come later, some change.
    private static func fill(_ test: TestStore, _ things: Collection, _ random: inout SeededGenerator) throws {
        let documents = (0..<40).map { RandomDocuments.document("k\(100 + $0)", &random) }
        _ = try test.batch(documents: Array(documents[..<10]), in: things)
        for number in 0..<5 {
            // The same one may come twice.
            do { try test.makeIndex(index(&random, number), of: things) } catch let error as DocumentError
                where error.code == .conflict
            {}
        }
        _ = try test.batch(documents: Array(documents[10...]), in: things)
        try change(test, things, &random)
    }

    private static func change(_ test: TestStore, _ things: Collection, _ random: inout SeededGenerator) throws {
        for _ in 0..<10 {
            let key = "k\(100 + random.below(40))"
            if random.chance(0.3) {
                _ = try test.delete(key, in: things)
            } else {
                _ = try test.update(key, RandomDocuments.document(key, &random), in: things)
            }
        }
    }

    /// Asks through each index, and by free choice; answers how many answers were compared.
    private static func compare(_ questions: some Sequence<Question>, _ test: TestStore, _ state: String) throws -> Int {
        let things = try test.collection()
        let hints = things.secondaryIndexes.map { Optional($0.definition.name) } + [nil]
        var count = 0
        for question in questions {
            for hint in hints {
                let found: [String]
                do { found = try question.keys(test, things, hint: hint) } catch let error as DocumentError
                    where error.code == .badRequest
                { continue }
                count += 1
                let counted = try test.count(question.filter, in: things, hint: hint)
                guard found != question.keys || counted != question.count else { continue }
                Issue.record(
                    """
                    \(state): \(question.filter) by \(question.sort), \(hint ?? "free choice"): \(found) and \(counted), \
                    not \(question.keys) and \(question.count)
                    """)
            }
        }
        return count
    }

    @Test func indexesAnswerAsAScanDoesInEveryState() throws {
        let seed = SeededGenerator.seed(default: 20_261_224)
        print("indexesAnswerAsAScanDoesInEveryState: NEXA_TEST_SEED=\(seed)")
        var random = SeededGenerator(seed: seed)
        var options = EngineOptions.documents(memoryByteCount: 64 << 20)
        options.segmentByteCount = 1 << 20
        let wanted = TestScale.count(20_000, small: 300)
        var count = 0
        while count < wanted {
            let place = "seed \(seed), after \(count) comparisons"
            let leader = try TestStore(options: options, firstID: TestStore.idBeforeCarry(UInt64(count / 7)))
            var followerOptions = options
            followerOptions.follows = true
            let follower = try TestStore(options: followerOptions)
            let things = try leader.collection()
            try Self.fill(leader, things, &random)
            var questions = (0..<40).map { _ in Question(&random) }
            for place in questions.indices { try questions[place].scan(leader, things) }

            count += try Self.compare(questions, leader, "\(place), as written")
            try leader.engine.waitDurable(leader.engine.reservedLSN)
            try follower.engine.catchUp(with: leader.engine)
            count += try Self.compare(questions, follower, "\(place), on a follower")
            let crashed = leader.fileSystem.crashClone(keepUnsynced: [0, 0.5, 1][random.below(3)], seed: random.next())
            count += try Self.compare(questions, TestStore(fileSystem: crashed), "\(place), after a crash")
            if random.chance(0.5) { try leader.engine.flush() }
            count += try Self.compare(questions, leader.reopened(), "\(place), after a restart")

            try follower.engine.beginEpoch(2)
            let copy = try follower.collection()
            try Self.change(follower, copy, &random)
            for place in questions.indices { try questions[place].scan(follower, copy) }
            count += try Self.compare(questions, follower, "\(place), on a new leader")
        }
    }
}
