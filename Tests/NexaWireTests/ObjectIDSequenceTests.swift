import NexaWire
import Testing

@Suite struct ObjectIDSequenceTests {
    @Test func idsAscendWhateverTheClockDoes() {
        var sequence = ObjectIDSequence()
        let ids = [100, 100, 101, 50, 101, 102].flatMap { now in (0..<300).map { _ in sequence.next(at: now) } }
        #expect(zip(ids, ids.dropFirst()).allSatisfy { $0.lexicographicallyPrecedes($1) })
        #expect(ids.allSatisfy { $0.count == 12 })
        #expect(ids[0].starts(with: [0, 0, 0, 100]) && ids[ids.count - 1].starts(with: [0, 0, 0, 102]))
    }

    @Test func twoProcessesGenerateDifferentIDs() {
        var (first, second) = (ObjectIDSequence(), ObjectIDSequence())
        #expect(first.next(at: 100) != second.next(at: 100))
    }
}
