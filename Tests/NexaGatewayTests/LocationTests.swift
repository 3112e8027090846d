import NexaGateway
import NexaWire
import Testing

@Suite struct LocationTests {
    private let users = Target(collection: "users")
    private let ownUsers = Target(database: "own", collection: "users")

    @Test func documentsAreWhereTheRequestWas() {
        #expect(Location.document("anna", in: users, database: nil) == "/collections/users/anna")
        #expect(Location.document("anna", in: users, database: "own") == "/collections/users/anna?database=own")
        #expect(Location.document("anna", in: ownUsers, database: "other") == "/databases/own/collections/users/documents/anna")
        #expect(Location.document("a/b ?#%+é", in: users, database: nil) == "/collections/users/a%2Fb%20%3F%23%25%2B%C3%A9")
        #expect(Location.document("...", in: users, database: nil) == "/collections/users/...")
    }

    @Test func keysThatPathsCannotEndWithAreParameters() {
        #expect(Location.document("..", in: users, database: nil) == "/document?collection=users&id=..")
        #expect(Location.document(".", in: ownUsers, database: nil) == "/document?collection=users&id=.&database=own")
        #expect(Location.document("indexes", in: users, database: "own") == "/document?collection=users&id=indexes&database=own")
    }

    @Test func collectionsAreWhereTheRequestWas() {
        #expect(Location.collection(users, database: nil) == "/collections/users")
        #expect(Location.collection(users, database: "own") == "/collections/users?database=own")
        #expect(Location.collection(ownUsers, database: nil) == "/databases/own/collections/users")
    }

    @Test func theNextPageIsTheSameRequestWithAnotherCursor() {
        let cursor = PageCursor.behind(key: "2")
        #expect(Location.page("/collections/users", query: nil, cursor: cursor, database: nil) == "/collections/users?cursor=azI")
        #expect(
            Location.page("/collections/users", query: "limit=2&cursor=x&%63ursor=y&a=%26", cursor: cursor, database: "own")
                == "/collections/users?limit=2&a=%26&database=own&cursor=azI")
        #expect(
            Location.page("/c", query: "filter={\"a\":{\"$gt\":\"<é>\"}}", cursor: cursor, database: nil)
                == "/c?filter=%7B%22a%22:%7B%22$gt%22:%22%3C%C3%A9%3E%22%7D%7D&cursor=azI")
    }

    @Test func pagesKnowWhenTheyFollowKeys() {
        let ascending: [MessagePackValue] = [
            "_id", ["_id": 1], ["_id": "asc", "n": -1], [["_id", 1], ["n", 1]], ["_id", "n"], [], nil,
        ]
        for sort in ascending { #expect(PageOrder(sort.encoded()) == .ascending, "\(sort)") }
        for sort in ["-_id", ["_id": -1], [["_id", "desc"]], ["-_id"]] as [MessagePackValue] {
            #expect(PageOrder(sort.encoded()) == .descending, "\(sort)")
        }
        for sort in ["n", ["n": 1, "_id": 1], [["n", -1]], ["n", "_id"], 7] as [MessagePackValue] {
            #expect(PageOrder(sort.encoded()) == .other, "\(sort)")
        }
        #expect(PageOrder(nil) == .ascending)
    }

    @Test func theKeyIsAskedForWhereItIsHidden() {
        let hidden = PageProjection((["_id": 0, "a": 1] as MessagePackValue).encoded())
        #expect(hidden.hidesKey && hidden.asked == (["a": 1] as MessagePackValue).encoded())
        let alone = PageProjection((["_id": false] as MessagePackValue).encoded())
        #expect(alone.hidesKey && alone.asked == nil)
        for projection in [["_id": 1], ["a": 0], ["a", "_id"]] as [MessagePackValue] {
            #expect(PageProjection(projection.encoded()).hidesKey == false, "\(projection)")
            #expect(PageProjection(projection.encoded()).asked == projection.encoded())
        }
        #expect(PageProjection(nil).asked == nil)
    }

    @Test func aPutIsTheWriteThatFits() {
        let create = PutStep(creates: true)
        #expect(PutStep.plan(ifMatch: nil, onlyCreates: false, isThere: true) == [PutStep(), create])
        #expect(PutStep.plan(ifMatch: nil, onlyCreates: false, isThere: false) == [create, PutStep()])
        #expect(PutStep.plan(ifMatch: nil, onlyCreates: true, isThere: true) == [create])
        #expect(PutStep.plan(ifMatch: .any, onlyCreates: false, isThere: false) == [PutStep(mustExist: true)])
        let tags = EntityTag.Condition("\"7\", W/\"8\", \"9\"")
        #expect(PutStep.plan(ifMatch: tags, onlyCreates: false, isThere: true) == [PutStep(ifMatch: 7), PutStep(ifMatch: 9)])
    }
}
