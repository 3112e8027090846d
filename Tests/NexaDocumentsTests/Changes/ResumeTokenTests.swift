import NexaDocuments
import NexaSystem
import NexaTestKit
import Testing

struct ResumeTokenTests {
    @Test(arguments: [nil, [], [7, 8]] as [[UInt8]?]) func keepsTheGenerationOfAMovedDatabase(_ scanKey: [UInt8]?) {
        let log = ChangePosition(LogPosition(epoch: 2, lsn: 5))
        let moved = StreamPosition(log, scanKey: scanKey, generation: 3)
        #expect(withBytes(ResumeToken.encode(moved)) { ResumeToken.decode($0) } == moved)
        #expect(StreamPosition(ChangePosition(LogPosition(epoch: 9, lsn: 900)), generation: 2).precedes(moved))
    }

    static let positions = [
        ChangePosition(LogPosition(epoch: 0, lsn: 0)),
        ChangePosition(LogPosition(epoch: 1, lsn: 1), index: 0),
        ChangePosition(LogPosition(epoch: 7, lsn: 1 << 40), index: 3, chain: 0xDEAD_BEEF),
        ChangePosition(LogPosition(epoch: .max, lsn: .max - 1), chain: .max),
    ]

    @Test(arguments: positions) func comesBackAsItWas(_ position: ChangePosition) {
        let token = ResumeToken.encode(StreamPosition(position))
        #expect(token.count == ResumeToken.byteCount)
        #expect(withBytes(token) { ResumeToken.decode($0) } == StreamPosition(position))
    }

    @Test(arguments: positions) func everyFlippedBitIsSeen(_ position: ChangePosition) {
        let token = ResumeToken.encode(StreamPosition(position))
        for bit in 0..<token.count * 8 {
            var damaged = token
            damaged[bit / 8] ^= 1 << UInt8(bit % 8)
            #expect(withBytes(damaged) { ResumeToken.decode($0) } == nil, "bit \(bit)")
        }
    }

    @Test(arguments: [0, 1, 1_024]) func carriesTheScanKeyOfALiveQuery(_ count: Int) {
        let position = StreamPosition(Self.positions[2], scanKey: [UInt8](repeating: 7, count: count))
        #expect(withBytes(ResumeToken.encode(position)) { ResumeToken.decode($0) } == position)
        #expect(position.precedes(StreamPosition(position.log)) && !StreamPosition(position.log).precedes(position))
    }

    @Test(arguments: [0, 3] as [UInt64], [nil, [], [1, 2]] as [[UInt8]?])
    func carriesTheScopeOfAConsumer(_ generation: UInt64, _ scanKey: [UInt8]?) {
        let position = StreamPosition(Self.positions[2], scanKey: scanKey, generation: generation)
        let scopes: [ConsumerScope?] = [
            nil, .undecided, ConsumerScope(database: nil, collection: nil), ConsumerScope(database: "shop", collection: nil),
            ConsumerScope(database: "shop", collection: String(repeating: "c", count: 120)),
        ]
        for scope in scopes {
            let content: ResumeToken.Content? = withBytes(ResumeToken.encode(position, scope: scope)) { ResumeToken.content($0) }
            #expect(content?.position == position && content?.scope == scope)
        }
    }

    @Test func nothingElseIsAToken() {
        let token = ResumeToken.encode(StreamPosition(Self.positions[2]))
        for count in 0..<token.count { #expect(withBytes(Array(token[..<count])) { ResumeToken.decode($0) } == nil) }
        #expect(withBytes(token + [0]) { ResumeToken.decode($0) } == nil)
        #expect(withBytes([UInt8](repeating: 0, count: 33)) { ResumeToken.decode($0) } == nil)
    }

    @Test func theNextRecordIsTheOneThatHasMoreToTell() {
        let record = LogPosition(epoch: 1, lsn: 9)
        #expect(ChangePosition(record).nextLSN == 10)
        #expect(ChangePosition(record, index: 4).nextLSN == 9)
        #expect(ChangePosition(record, index: 4).toldCount == 4)
        #expect(ChangePosition(record).toldCount == 0)
    }
}
