import NexaClient
import Testing

/// How far a change of many documents has come, over several requests.
struct ChangeProgressTests {
    @Test func countsAddUpUntilTheNodeIsDone() throws {
        var progress = ChangeProgress(startAfter: "a")
        #expect(progress.next == "a")
        #expect(try !progress.take(["matched": 3, "modified": 2, "done": false, "next": "d"]))
        #expect(progress.next == "d")
        #expect(try progress.take(["matched": 1, "modified": 1, "done": true]))
        #expect(progress.result.matched == 4)
        #expect(progress.result.modified == 3)
    }

    @Test func anAnswerThatLeavesThePlaceOutIsRefused() {
        var progress = ChangeProgress(startAfter: nil)
        #expect(throws: NexaError.self) { try progress.take(["deleted": 1, "done": false]) }
    }

    @Test func aFailureTellsWhatWasDoneBefore() throws {
        let refusal = NexaError(refusal: ["code": "READ_ONLY", "error": "the disk is full"])
        var progress = ChangeProgress(startAfter: nil)
        #expect(progress.ended(by: refusal).kind == .readOnly)
        _ = try progress.take(["deleted": 2, "done": false, "next": "b"])
        let error = progress.ended(by: refusal)
        #expect(error.kind == .incompleteWrite)
        #expect(error.code == "READ_ONLY")
        #expect(error.details == ["matched": 2, "modified": 2, "next": "b"])
    }

    @Test func aRequestInDoubtOffersNoPositionToResumeAt() throws {
        var progress = ChangeProgress(startAfter: nil)
        _ = try progress.take(["matched": 2, "modified": 1, "done": false, "next": "b"])
        let error = progress.ended(by: NexaError(.unknownOutcome, "no response"))
        #expect(error.kind == .unknownOutcome)
        #expect(error.details == ["matched": 2, "modified": 1])
    }

    /// A node that stops at a document tells how far that request had come.
    @Test func whatTheRefusalOfADocumentTellsIsCounted() throws {
        var progress = ChangeProgress(startAfter: nil)
        _ = try progress.take(["matched": 2, "modified": 2, "done": false, "next": "b"])
        let refusal = NexaError(
            refusal: ["code": "BAD_UPDATE", "error": "no number", "id": "f", "matched": 3, "modified": 1, "next": "e"])
        #expect(progress.ended(by: refusal).details == ["matched": 5, "modified": 3, "next": "e"])
    }
}
