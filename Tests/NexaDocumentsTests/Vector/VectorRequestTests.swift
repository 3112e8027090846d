import NexaDocumentModel
import NexaDocuments
import NexaTestKit
import NexaVectorIndex
import NexaWire
import Testing

/// What a vector search can ask for beside a vector and a limit. Without a vector index.
struct VectorRequestTests {
    /// Documents `k100` ... `k199` on a quarter of a circle: the higher the key, the farther from [1, 0].
    private func circle() throws -> (TestStore, Collection) {
        let test = try TestStore()
        let things = try test.collection()
        let documents = (0..<100).map { number -> MessagePackValue in
            [
                "_id": .string("k\(100 + number)"), "n": .int(Int64(number)),
                "vector": [.double(100 - Double(number)), .double(Double(number))],
            ]
        }
        _ = try test.batch(documents: documents, in: things)
        return (test, things)
    }

    @Test func skipsTheBestAndLeavesOutLowScores() throws {
        let (test, things) = try circle()
        let all = try test.search(.vector([1, 0]), in: things) { $0.limit = 100 }
        #expect(all.map(\.id) == (100..<200).map { "k\($0)" })
        #expect(try test.search(.vector([1, 0]), in: things) { ($0.limit, $0.skip) = (5, 7) } == Array(all[7..<12]))
        #expect(try test.search(.vector([1, 0]), in: things) { ($0.limit, $0.skip) = (5, 98) } == Array(all[98...]))
        #expect(try test.search(.vector([1, 0]), in: things) { ($0.limit, $0.skip) = (0, 5) }.isEmpty)
        let least = all[20].score
        #expect(try test.search(.vector([1, 0]), in: things) { ($0.limit, $0.scoreMin) = (50, least) } == Array(all[...20]))
        let refused = errorOf { _ = try test.search(.vector([1, 0]), in: things) { $0.skip = 10_001 } }
        #expect(refused?.details.first == .init("field", "skip"))
    }

    @Test func findsWhatIsLikeADocument() throws {
        let (test, things) = try circle()
        let near = try test.search(.like("k150"), in: things) { $0.limit = 4 }.map(\.id)
        let wanted = try test.search(.vector([50, 50]), in: things) { $0.limit = 5 }.map(\.id)
        #expect(wanted.first == "k150")
        #expect(near == Array(wanted.dropFirst()))
        try test.create(["_id": "plain", "vector": "text"], in: things)
        for (key, part) in [("none", "no document"), ("plain", "no vector")] {
            let error = errorOf { _ = try test.search(.like(key), in: things) }
            #expect(error?.code == .badRequest)
            #expect(
                error?.message.contains(part) == true && error?.message.contains("'\(key)'") == true, "\(error?.message ?? "")")
            #expect(error?.details.first == .init("field", "like"))
        }
    }

    @Test func severalVectorsHaveTheResultsOfSingleSearches() throws {
        let (test, things) = try circle()
        let vectors: [MessagePackValue] = [[1, 0], [0, 1], [3, 4]]
        let filter: MessagePackValue = ["n": ["$gte": 30]]
        let together = try test.searches(.vectors(vectors), filter: filter, in: things) { ($0.limit, $0.skip) = (6, 2) }
        let single = try vectors.map { vector in
            try test.search(.vector(vector), filter: filter, in: things) { ($0.limit, $0.skip) = (6, 2) }
        }
        #expect(together == single)
        for (list, part) in [
            ([[1, 0], [1, 0, 0]], "Element 1"), ([[1, 0], "x"], "Element 1"), ([], "1 to 1000"),
        ] as [([MessagePackValue], String)] {
            let error = errorOf { _ = try test.searches(.vectors(list), in: things) }
            #expect(error?.message.contains(part) == true, "\(error?.message ?? "accepted")")
            #expect(error?.details.first == .init("field", "vectors"))
        }
    }

    @Test func anIndexOnAnotherFieldFindsTheDocumentsOfTheFilter() throws {
        let (test, things) = try circle()
        let filter: MessagePackValue = ["n": ["$in": [90, 3, 40, 41]]]
        let scanned = try test.search(.vector([1, 0]), filter: filter, in: things)
        #expect(scanned.map(\.id) == ["k103", "k140", "k141", "k190"])
        try test.makeIndex(["keys": "n"], of: things)
        var report: VectorSearch.Report?
        #expect(try test.search(.vector([1, 0]), filter: filter, in: things, report: &report) == scanned)
        #expect(report?.documentsRead == 4)
        // Entries come in the order of `n`, and equal scores in that of the keys all the same.
        _ = try test.batch(
            documents: [3, 1, 2].map { ["_id": .string("same\($0)"), "n": .int(1_000 - Int64($0)), "vector": [1, 1]] }, in: things
        )
        let same = try test.search(.vector([1, 1]), filter: ["n": ["$gt": 500]], in: things) { $0.limit = 2 }
        #expect(same.map(\.id) == ["same1", "same2"])
    }
}
