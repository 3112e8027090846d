import NexaDocuments
import Testing

struct MoveOrderTests {
    /// The first collection of the schema has been added last.
    private let order = MoveOrder(ids: [9, 4, 5], end: 10)

    @Test func aPassFollowsTheIdsOfTheTarget() {
        #expect(order.places(from: MoveCursor(), countMax: 10) == [2, 3, 1])
        #expect(order.places(from: MoveCursor(id: 5, key: [7]), countMax: 1) == [3])
        #expect(order.advancing(MoveCursor(id: 4), by: 2, through: [7]) == MoveCursor(id: 9, key: [7]))
        #expect(order.advancing(MoveCursor(id: 5, key: [7]), by: 2, through: []) == MoveCursor(id: 10))
    }

    @Test func theKeyOfADroppedCollectionSkipsNothingOfTheNext() {
        #expect(order.aligning(MoveCursor(id: 6, key: [7])) == MoveCursor(id: 9))
        #expect(order.aligning(MoveCursor(id: 5, key: [7])) == MoveCursor(id: 5, key: [7]))
        #expect(MoveOrder(ids: [4], end: 10).aligning(MoveCursor(id: 9, key: [7])) == MoveCursor(id: 10))
    }
}
