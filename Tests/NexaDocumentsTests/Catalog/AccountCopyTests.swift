import NexaDocumentModel
import NexaStorage
import NexaTestKit
import NexaWire
import Testing

@testable import NexaDocuments

/// Grants across drops, and what an update from another cluster may do to the accounts here.
@Suite struct AccountCopyTests {
    private let secret: String = "0123456789abcdef"

    private func user(_ name: String, _ grants: [String: Role], createdAt: Int64 = 1) -> User {
        User(name: name, role: .write, databases: grants, passwordHash: "$old", createdAt: createdAt)
    }

    /// A store with an admin and `users`. With a phase, `shop` has moved to it or away from it.
    private func store(_ users: [User], _ phase: Placement.Phase? = nil) throws -> TestStore {
        let store = try TestStore()
        let catalog: Catalog = store.store.catalog
        _ = try catalog.addUser(User(name: "root", role: .admin, passwordHash: "$old", createdAt: 1))
        for user in users { _ = try catalog.addUser(user) }
        _ = try catalog.createDatabase("shop")
        guard let phase else { return store }
        var placement = Placement(phase, lineage: "lineage")
        (placement.formerOwners, placement.sharedSecret) = ([["a:1"]], secret)
        (placement.peer, placement.owned) = phase == .owner ? (["a:1"], [1: 0]) : (["b:1"], [0: 0])
        try catalog.changePlacement(of: "shop") { _, _ in placement }
        return store
    }

    private func result(_ action: AccountUpdate.Action, of account: User, on store: TestStore, stamp: Int64 = 1 << 59) throws
        -> User?
    {
        let view: CatalogView = store.store.catalog.view
        let link: AccountLink = try #require(view.link(through: "shop", secret: secret, to: account.name))
        let sent = AccountUpdate(action, of: account, replacing: nil, stamp: stamp)
        return try AccountUpdate(MoveFields(sent.value)).result(through: link, in: view)
    }

    @Test func aUserWithoutItsLastGrantIsStoredWithOneThatNamesNothing() throws {
        let store: TestStore = try store([user("bob", ["shop": .read, "shop/orders": .write])])
        _ = try store.store.catalog.dropDatabase("shop")
        let bob: User = try #require(try store.reopened().store.catalog.view.users["bob"])
        #expect(bob.isRestricted && bob.databases.isEmpty)
        let stored: MessagePackValue = try bob.storedValue.withUnsafeBytes { try MessagePackValue(decoding: $0) }
        #expect(stored["databases"] == ["/": "read"])
    }

    @Test func anEditOfALinkedAccountIsNotCommittedBeforeItIsDelivered() throws {
        let store: TestStore = try store([user("bob", ["shop": .read]), user("eve", ["depot": .read])], .released)
        let catalog: Catalog = store.store.catalog
        #expect(throws: DocumentError.self) { try catalog.removeUser("bob") }
        _ = try catalog.removeUser("eve")
        let plan: AccountPlan = try catalog.plan(.removing("bob"))
        #expect(plan.deliveries.flatMap(\.link.clusters).map(\.addresses) == [["b:1"]])
        _ = try catalog.commit(.removing("bob"), after: plan, durability: .disk)
        #expect(catalog.view.users.all.map(\.name) == ["root"])
    }

    @Test func anUpdateReachesOnlyAccountsWithGrantsInItsDatabase() throws {
        let present: [User] = [user("bob", ["shop": .read]), user("eve", ["depot": .read]), user("all", [:])]
        let store: TestStore = try store(present, .released)
        for (name, hash) in ["bob": "$new", "eve": "$old", "all": "$old", "root": "$old"] {
            var account: User = user(name, [:])
            account.passwordHash = "$new"
            #expect(try result(.set([.password]), of: account, on: store)?.passwordHash == hash)
            #expect((try result(.remove, of: account, on: store) == nil) == (name == "bob"))
        }
        #expect(store.store.catalog.view.link(through: "shop", secret: "", to: "bob") == nil)
        #expect(store.store.catalog.view.link(through: "depot", secret: secret, to: "eve") == nil)
    }

    @Test func anUpdateGivesNoRightsBeyondItsDatabase() throws {
        let store: TestStore = try store([user("bob", ["shop": .read, "depot": .read])], .owner)
        #expect(throws: DocumentError.self) { try result(.grant(.replacing), of: user("bob", ["depot": .write]), on: store) }
        var admin: User = user("bob", [:])
        admin.role = .admin
        #expect(throws: DocumentError.self) { try result(.set([.role]), of: admin, on: store) }
        let rest: User? = try result(.grant(.replacing), of: user("bob", [:]), on: store)
        #expect(rest?.databases == ["depot": .read] && rest?.isRestricted == true)
    }

    @Test func aDelayedUpdateDoesNotUndoALaterOne() throws {
        var bob: User = user("bob", ["shop": .read])
        bob.changedAt = 100
        let store: TestStore = try store([bob], .owner)
        #expect(throws: DocumentError.self) { try result(.set([.password]), of: bob, on: store, stamp: 99) }
        #expect(try result(.set([.password]), of: bob, on: store, stamp: 101)?.changedAt == 101)
    }

    @Test func theLargestUpdateFitsAFrameBeforeLogin() throws {
        let long: (Int) -> String = { String(repeating: "c", count: 116) + String(1_000 + $0) }
        let grants: [String: Role] = Dictionary(uniqueKeysWithValues: (0..<1_000).map { ("shop/" + long($0), .writeData) })
        let plan: AccountPlan = try store([], .released).store.catalog.plan(.adding(user(long(0), grants)))
        #expect(plan.deliveries.reduce(0) { $0 + $1.update.account.databases.count } == 1_000)
        // A longer name of the database, the path and the secret take up to 3.5 KiB more.
        #expect(plan.deliveries.allSatisfy { $0.update.value.encoded().count < 4_000 })
    }
}
