import NexaGateway
import Testing

@Suite struct ConnectionLifeTests {
    private func head(keepsAlive: Bool = true, isOld: Bool = false) throws -> RequestHead {
        let head = try RequestParser().head(of: "POST / HTTP/1.1\r\nHost: h\r\n\r\n")
        (head.keepsAlive, head.isOld) = (keepsAlive, isOld)
        return head
    }

    @Test func requestsInARowAreAnsweredInARow() throws {
        var life = ConnectionLife()
        for _ in 0..<2 {
            #expect(life.head(try head()) == .forward)
            #expect(life.body(1 << 30) == .forward)
            #expect(life.end() == .forward)
        }
        for _ in 0..<2 {
            #expect(life.answerHead(closes: false, isFramed: true) == (false, false))
            #expect(life.answerEnd() == .goOn)
        }
    }

    @Test func nothingIsTakenBehindTheLastAnswer() throws {
        var life = ConnectionLife()
        _ = life.head(try head(keepsAlive: false))
        _ = life.end()
        // Not even while that answer is on its way: nothing would be done with it, or done and not told.
        #expect(life.head(try head()) == .drop)
        #expect(life.body(1) == .drop && life.end() == .drop)
        #expect(life.answerHead(closes: false, isFramed: true).closes)
        #expect(life.answerEnd() == .close)
        #expect(life.head(try head()) == .drop)
    }

    @Test func aBodyThatNobodyReadsIsDroppedUpToALimit() throws {
        var life = ConnectionLife()
        for _ in 0..<2 {
            _ = life.head(try head())
            #expect(life.body(1 << 20) == .forward, "somebody may read it yet")
            _ = life.answerHead(closes: false, isFramed: true)
            #expect(life.answerEnd() == .drain)
            #expect(life.body(ConnectionLife.droppedByteCountMax) == .drop)
            #expect(life.end() == .forward, "the next request may come")
        }
        _ = life.head(try head())
        _ = life.answerHead(closes: false, isFramed: true)
        #expect(life.answerEnd() == .drain)
        #expect(life.body(ConnectionLife.droppedByteCountMax + 1) == .cut)
    }

    @Test func whatHTTPOfOldCannotFrameEndsWithItsConnection() throws {
        for (isFramed, closes) in [(true, false), (false, true)] {
            var life = ConnectionLife()
            _ = life.head(try head(isOld: true))
            _ = life.end()
            #expect(life.answerHead(closes: false, isFramed: isFramed) == (closes, true))
            #expect(life.answerEnd() == (closes ? .close : .goOn))
        }
    }

    @Test func atAStopTheNewestRequestIsTheLast() throws {
        var life = ConnectionLife()
        #expect(life.awaitsClient)
        for _ in 0..<2 {
            _ = life.head(try head())
            #expect(life.awaitsClient, "its body may come")
            _ = life.end()
        }
        #expect(!life.awaitsClient)
        #expect(life.stop() == false, "two answers are owed")
        #expect(life.head(try head()) == .drop)
        for isLast in [false, true] {
            #expect(life.answerHead(closes: false, isFramed: true).closes == isLast)
            #expect(life.answerEnd() == (isLast ? .close : .goOn))
        }
        #expect(life.stop() == true)
    }

    @Test func whatIsNoHTTPIsAnsweredLast() throws {
        var life = ConnectionLife()
        _ = life.head(try head())
        _ = life.end()
        life.fail()
        #expect(life.head(try head()) == .drop)
        #expect(life.answerHead(closes: false, isFramed: true).closes)
        #expect(life.answerEnd() == .close)
    }
}
