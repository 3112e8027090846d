import NexaBlockingClient
import NexaWire

/// Asks the node whether an import may change its collection, and whether that has what was written.
struct TargetCheck {
    private let plan: ImportPlan
    private let connection: FailoverConnection

    init(_ plan: ImportPlan, over connection: FailoverConnection) {
        self.plan = plan
        self.connection = connection
    }

    /// Throws if the user may not create indexes on `collections`, give them a validator, or rename them.
    func requirePermissions(on collections: [String]) throws(TransferError) {
        for collection in collections {
            // These steps all need `write`. The node authorizes a request before it looks for the
            // keys, so this one is refused either way, and creates nothing.
            let probe: MessagePackValue = ["database": .string(plan.database), "collection": .string(collection)]
            do throws(ClientError) {
                _ = try connection.request(.createIndex, probe)
            } catch {
                // Any other obstacle is left to the import, which retries for as long as it was told to.
                if error.code == "FORBIDDEN" { throw .client(error) }
            }
        }
    }

    /// Throws if the collection cannot hold the `written` documents of the import.
    func requireDocuments(of target: ImportTarget, written: UInt64, isResumed: Bool) throws(TransferError) {
        guard let objection = try client({ () throws(ClientError) in try target.objection(plan, written: written, connection) })
        else { return }
        guard isResumed else { throw .incomplete("\(objection): does another command write to \(plan.collection)?") }
        throw plan.notResumable(objection)
    }
}

extension ImportPlan {
    /// The error for a collection that lacks what earlier runs have written.
    func notResumable(_ objection: String) -> TransferError {
        let force: String = dropsCollection ? "" : ", --force-resume continues without the missing documents"
        return .unusable("\(statePath ?? ""): \(objection); --restart starts over\(force)")
    }
}
