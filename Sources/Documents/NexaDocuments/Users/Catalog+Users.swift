import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// Accounts are entries of the catalog, so their changes reach the log, snapshots and every follower.
///
/// Invariants:
/// - Once there is a user there is an admin. The first user is one, and the last admin can neither be
///   removed nor get another role.
/// - An edit is committed only after the account's copies on other clusters have taken it.
extension Catalog {
    /// Adds an account. CONFLICT when the name is taken.
    package func addUser(_ user: User, durability: Durability = .disk) throws(DocumentError) -> LSN {
        try commit(AccountEdit.adding(user), durability: durability)
    }

    /// Changes an account. NO_SUCH_USER when there is none.
    package func changeUser(
        _ name: String, durability: Durability = .disk, _ body: @escaping (inout User) throws(DocumentError) -> Void
    ) throws(DocumentError) -> LSN {
        try commit(AccountEdit.changing(name, body), durability: durability)
    }

    /// Removes an account. NO_SUCH_USER when there is none.
    package func removeUser(_ name: String, durability: Durability = .disk) throws(DocumentError) -> LSN {
        try commit(AccountEdit.removing(name), durability: durability)
    }

    /// What other clusters have to receive before `edit` is committed. Throws what the commit would.
    package func plan(_ edit: AccountEdit) throws(DocumentError) -> AccountPlan {
        let before: CatalogView = view
        let after: User? = try Self.result(of: edit, in: before.users)
        return try AccountPlan(edit, result: after, stamp: stamp(after: before.users[edit.name]), in: before)
    }

    /// - Parameter delivered: the plan that has been carried out.
    package func commit(_ edit: AccountEdit, after delivered: AccountPlan? = nil, durability: Durability)
        throws(DocumentError) -> LSN
    {
        changes.lock()
        defer { changes.unlock() }
        let before: CatalogView = view
        var after: User? = try Self.result(of: edit, in: before.users)
        let stamp: Int64 = delivered?.stamp ?? stamp(after: before.users[edit.name])
        let plan: AccountPlan = try AccountPlan(edit, result: after, stamp: stamp, in: before)
        if delivered == nil, let link = plan.deliveries.first?.link {
            throw link.failure(
                at: link.clusters[0], of: edit.name, because: "it has not been sent there",
                remedy: "Repeat the command on the running node. If that cluster is gone for good")
        }
        // A release or another edit may have come between. Both take `changes`.
        guard plan.deliveries == delivered?.deliveries ?? [], before.users[edit.name]?.changedAt ?? 0 < stamp else {
            throw AccountUpdate.overtaken(edit.name)
        }
        if before.users[edit.name] != nil || delivered != nil { after?.changedAt = plan.lastStamp }
        after?.origins = [:]
        return try store([edit.name: after], durability)
    }

    /// Applies an update that has arrived through `link` from a cluster at `generation`.
    /// - Parameter delivered: how it has been passed on from here.
    package func apply(
        _ update: AccountUpdate, from generation: UInt64, through link: AccountLink, after delivered: [AccountPlan.Delivery]
    ) throws(DocumentError) -> LSN {
        changes.lock()
        defer { changes.unlock() }
        let (before, name): (CatalogView, String) = (view, update.account.name)
        guard before.link(through: link.database, secret: link.secret, to: name) == link,
            try AccountPlan(relaying: update, through: link, from: generation, in: before).deliveries.allSatisfy(
                delivered.contains)
        else { throw AccountUpdate.overtaken(name) }
        let result: User? = try update.result(through: link, in: before)
        return result == before.users[name] ? before.lsn : try store([name: result], .disk)
    }

    /// Takes the `Placement.firstGeneration` that has arrived through `link`. If it is new to a
    /// `ready` copy, the source has lifted the fence, so nothing depends on that placement's LSN.
    package func noteFirstGeneration(_ generation: UInt64, through link: AccountLink) throws(DocumentError) {
        try changePlacement(of: link.database) { current, _ in
            guard var next = current, !next.servesReads, next.sharedSecret == link.secret else { return current }
            next.firstGeneration = max(next.firstGeneration, min(generation, next.generation))
            return next
        }
    }

    /// From now on the changes of an account stay on this cluster.
    package func detachUser(_ name: String) throws(DocumentError) -> (message: String, lsn: LSN) {
        changes.lock()
        defer { changes.unlock() }
        guard var user = view.users[name] else { throw Self.noSuchUser(name) }
        (user.isDetached, user.origins) = (true, [:])
        return ("Changes of '\(name)' now apply only to this cluster", try store([name: user], .disk))
    }

    /// From now on no change of an account is forwarded to the cluster that has `address`. A later
    /// move to it links it again.
    package func detachCluster(at address: String) throws(DocumentError) -> (message: String, lsn: LSN) {
        changes.lock()
        defer { changes.unlock() }
        let (before, batch): (CatalogView, WriteBatch) = (view, WriteBatch(reserve: 1024))
        var (databases, revoked): (Set<String>, Set<String>) = ([], [])
        for database in before.table.placements.keys {
            guard let placement = before.placement(of: database)?.detaching(address) else { continue }
            put(CatalogRecord.key(.placement, database.utf8), placement.value.encoded(), to: batch)
            databases.insert(database)
            if placement.sharedSecret.isEmpty, let old = before.placement(of: database) { revoked.insert(old.sharedSecret) }
        }
        for var user in before.users.all {
            let old: [String: KeptLink] = user.keptLinks
            for (database, link) in old where link.cluster.contains(address) {
                user.keptLinks[database]?.cluster = []
                databases.insert(database)
            }
            for (database, link) in old where link.cluster.isEmpty && revoked.contains(link.secret) {
                user.keptLinks[database] = nil
            }
            if user.keptLinks != old { putUsers([user], to: batch) }
        }
        // A fence is identified by the LSN of its placement.
        if let busy = databases.first(where: { [.fenced, .ready].contains(before.placement(of: $0)?.phase) }) {
            throw DocumentError(.conflict, "The database '\(busy)' is in the cutover of a move: complete or abort that first")
        }
        guard !databases.isEmpty else {
            let shown: String = printable(address, characterCountMax: 300)
            throw DocumentError(
                .conflict, "No changes of accounts are forwarded to \(shown): give the address as an error names it")
        }
        return ("Changes of accounts are no longer forwarded to \(address)", try commitAndApply(batch))
    }

    func putUsers(_ users: [User], to batch: WriteBatch) {
        for user in users { put(CatalogRecord.key(.user, user.name.utf8), user.storedValue, to: batch) }
    }

    /// Nil removes an account.
    func putUsers(_ changed: [String: User?], to batch: WriteBatch) {
        putUsers(changed.values.compactMap(\.self), to: batch)
        for (name, user) in changed where user == nil {
            noteTime(in: batch)
            CatalogRecord.key(.user, name.utf8).withUnsafeBytes { batch.delete(key: $0) }
        }
    }

    /// Under `changes`.
    private func store(_ changed: [String: User?], _ durability: Durability) throws(DocumentError) -> LSN {
        let batch = WriteBatch(reserve: 512)
        putUsers(changed, to: batch)
        let lsn: LSN = try commit(batch, durability)
        apply(batch.bytes, lsn: lsn)
        return lsn
    }

    /// Above the last one, even if that came from a cluster whose clock is ahead. Two clusters that
    /// are both behind then differ by the random part.
    private func stamp(after user: User?) -> Int64 {
        let (now, last): (Int64, Int64) = (clock.microseconds(), user?.changedAt ?? 0)
        return now > last ? now : last + .random(in: 1...100_000)
    }

    private static func result(of edit: AccountEdit, in users: UserTable) throws(DocumentError) -> User? {
        let after: User? = try edit.apply(users[edit.name])
        if after?.role != .admin, users.isLastAdmin(edit.name) {
            throw lastAdmin(after == nil ? "delete" : "change the role of", edit.name)
        }
        guard let after, users[edit.name] == nil else { return after }
        guard NameRules.isValidUserName(after.name) else { throw badUserName }
        guard users.count < User.countMax else { throw tooManyUsers }
        if users.isEmpty && after.role != .admin {
            throw DocumentError(.badRequest, "The first user must be an admin: only admins can create users")
        }
        return after
    }

    static var tooManyUsers: DocumentError { DocumentError(.tooLarge, "A node holds at most \(User.countMax) users") }

    package static func userExists(_ name: String) -> DocumentError {
        DocumentError(.conflict, "User '\(name)' already exists", details: [.init("username", .string(name))])
    }

    package static func noSuchUser(_ name: String) -> DocumentError {
        DocumentError(.noSuchUser, "User '\(name)' not found", details: [.init("username", .string(name))])
    }

    private static func lastAdmin(_ verb: String, _ name: String) -> DocumentError {
        DocumentError(.conflict, "Cannot \(verb) '\(name)': it is the last admin", details: [.init("username", .string(name))])
    }

    private static var badUserName: DocumentError {
        DocumentError(
            .badRequest,
            "A user name must be 1 to \(NameRules.nameByteCountMax) bytes: a letter, digit or _, then those and . - @ +",
            details: [.init("field", "username")])
    }
}
