import NexaDocumentModel
import NexaWire

/// What a command does to one account.
package struct AccountEdit {
    package let name: String
    /// What the command sets. That is forwarded even if it changes nothing here, since a command that
    /// has failed may have changed it elsewhere.
    package var parts: Set<AccountUpdate.Part> = []
    package var setsGrants: Bool = false
    /// Nil stands for no account. It may be called more than once.
    let apply: (User?) throws(DocumentError) -> User?

    package static func adding(_ user: User) -> AccountEdit {
        AccountEdit(name: user.name) { (present: User?) throws(DocumentError) -> User? in
            guard present == nil else { throw Catalog.userExists(user.name) }
            return user
        }
    }

    package static func changing(_ name: String, _ body: @escaping (inout User) throws(DocumentError) -> Void) -> AccountEdit {
        AccountEdit(name: name) { (present: User?) throws(DocumentError) -> User? in
            guard var user = present else { throw Catalog.noSuchUser(name) }
            try body(&user)
            return user
        }
    }

    package static func removing(_ name: String) -> AccountEdit {
        AccountEdit(name: name) { (present: User?) throws(DocumentError) -> User? in
            guard present != nil else { throw Catalog.noSuchUser(name) }
            return nil
        }
    }
}

/// The updates that carry an edit to other clusters, in their order: grants that link the account
/// come first, and those that unlink it last.
package struct AccountPlan: Equatable, Sendable {
    package struct Delivery: Equatable, Sendable {
        package let update: AccountUpdate
        package let link: AccountLink
    }

    /// Grants in one update. A request without a login has at most 8 KiB, and a grant up to 254 bytes.
    private static let grantCountMax: Int = 16

    package private(set) var deliveries: [Delivery] = []
    /// `Placement.firstGeneration` by the secret of a link. It may grow while the plan is carried out,
    /// so it is no part of a delivery.
    package private(set) var firstGenerations: [String: UInt64] = [:]
    /// That of the first update. Each later one has a greater stamp.
    let stamp: Int64
    private(set) var lastStamp: Int64

    init(_ edit: AccountEdit, result after: User?, stamp: Int64, in view: CatalogView) throws(DocumentError) {
        (self.stamp, lastStamp) = (stamp, stamp)
        let before: User? = view.users[edit.name]
        guard before?.isDetached != true else { return }
        try add(edit, from: before, to: after, in: view)
        try checkSecrets(edit.name)
        addFirstGenerations(in: view)
    }

    /// Passes on an update that has arrived through `link` from a cluster at `generation`. It goes on
    /// through the account's other databases only if this cluster's copy takes it.
    package init(relaying update: AccountUpdate, through link: AccountLink, from generation: UInt64, in view: CatalogView)
        throws(DocumentError)
    {
        (stamp, lastStamp) = (update.stamp, update.stamp)
        // A sender that knows of this generation leads to all clusters that this one does.
        var links: [AccountLink] = link.isHolder || link.generation > generation ? [link] : []
        if let present = view.users[update.account.name], update.changesWhole(present, through: link) {
            links = present.changedAt == update.stamp ? [] : links + view.links(of: present).filter { $0 != link }
        }
        deliveries = links.filter { !$0.clusters.isEmpty }.map { Delivery(update: update, link: $0) }
        try checkSecrets(update.account.name)
        addFirstGenerations(in: view)
    }

    private mutating func add(_ edit: AccountEdit, from before: User?, to after: User?, in view: CatalogView)
        throws(DocumentError)
    {
        let old: [AccountLink] = before.map(view.links(of:)) ?? []
        guard let after else {
            if let before { add(.remove, of: before, to: old) }
            return
        }
        let parts: Set<AccountUpdate.Part> = edit.parts.union(AccountUpdate.Part.allCases.filter { $0.differs(before, after) })
        guard after.isRestricted else {
            if before?.isRestricted == true, let link = old.first { throw Self.cannotLiftRestriction(edit.name, link) }
            if let before, !parts.isEmpty, after.role.isForTenants { add(.set(parts), of: after, replacing: before, to: old) }
            return
        }
        let new: [AccountLink] = view.links(of: after)
        let added: [AccountLink] = new.filter { !old.contains($0) }
        let setsGrants: Bool = edit.setsGrants || before?.databases != after.databases
        let regranted: [AccountLink] = setsGrants ? (old + added).filter(\.carriesGrants) : []
        for link in regranted where after.hasGrants(in: link.database) {
            addGrants(of: after, before.map { $0.hasGrants(in: link.database) ? .replacing : .linking } ?? .creating, to: link)
        }
        if !parts.isEmpty { add(.set(parts), of: after, replacing: before, to: old) }
        // A copy that was left there earlier has missed the changes since.
        add(.set(Set(AccountUpdate.Part.allCases)), of: after, replacing: before, to: added)
        for link in regranted where !after.hasGrants(in: link.database) {
            guard let before, before.hasGrants(in: link.database) || !before.isRestricted else { continue }
            add(.grant(.replacing), of: after.copy(for: link.database), replacing: before, to: [link])
        }
    }

    private mutating func addGrants(of user: User, _ granting: AccountUpdate.Granting, to link: AccountLink) {
        var copy: User = user.copy(for: link.database)
        let grants: [(key: String, value: Role)] = copy.databases.sorted { $0.key < $1.key }
        for start in stride(from: 0, to: grants.count, by: Self.grantCountMax) {
            copy.databases = Dictionary(
                uniqueKeysWithValues: grants[start...].prefix(Self.grantCountMax).map { ($0.key, $0.value) })
            add(.grant(start > 0 ? .adding : granting), of: copy, to: [link])
        }
    }

    private mutating func add(
        _ action: AccountUpdate.Action, of user: User, replacing before: User? = nil, to links: [AccountLink]
    ) {
        guard !links.isEmpty else { return }
        if !deliveries.isEmpty { lastStamp += 1 }
        let origin: UInt64? = action == .grant(.creating) ? links[0].origin : nil
        let update = AccountUpdate(action, of: user, replacing: before, stamp: lastStamp, origin: origin)
        deliveries += links.map { Delivery(update: update, link: $0) }
    }

    private mutating func addFirstGenerations(in view: CatalogView) {
        for placement in deliveries.compactMap({ view.placement(of: $0.link.database) }) {
            firstGenerations[placement.sharedSecret] = placement.firstGeneration
        }
    }

    private func checkSecrets(_ name: String) throws(DocumentError) {
        guard let link = deliveries.first(where: { $0.link.secret.isEmpty })?.link else { return }
        throw link.failure(
            at: link.clusters[0], of: name,
            because: "the move of the database has left no secret with which to forward changes of accounts",
            remedy: "To change the accounts on each cluster separately")
    }

    private static func cannotLiftRestriction(_ name: String, _ link: AccountLink) -> DocumentError {
        let cluster: [String] = link.clusters[0].addresses
        return DocumentError(
            .conflict,
            "'\(name)' has a copy on \(cluster.joined(separator: ",")) for the database '\(link.database)', and rights in all "
                + "databases are each cluster's own: create another account, or run `nexadb user detach \(name)` first",
            details: [.init("reason", "cluster"), .init("cluster", cluster.moveValue)])
    }
}

extension AccountLink {
    /// The error of a change that has not reached `cluster`.
    package func failure(at cluster: Cluster, of name: String, because reason: String, remedy: String) -> DocumentError {
        DocumentError(
            .conflict,
            "The change of '\(name)' is incomplete: it must also apply on \(cluster.addresses.joined(separator: ",")), "
                + "which \(cluster.leadsToOwner ? "has" : "had") the database '\(database)', but \(reason). \(remedy), run "
                + "`nexadb user detach --cluster \(cluster.addresses[0])`",
            details: [.init("reason", "cluster"), .init("cluster", cluster.addresses.moveValue)])
    }
}
