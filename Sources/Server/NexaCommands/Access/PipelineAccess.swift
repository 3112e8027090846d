import NexaAccess
import NexaAggregation
import NexaDocumentModel
import NexaDocuments
import NexaWire

/// Authorizes the other collections of a pipeline as its compiler finds them, and remembers them for
/// when the user's rights change. Used by one thread at a time, with its request.
final class PipelineAccess {
    private let type: MessageType
    private var principal: Principal?
    private var granted: [(need: Need, scope: Scope)] = []

    init(_ type: MessageType, _ principal: Principal?) { (self.type, self.principal) = (type, principal) }

    func authorize(_ name: CollectionName, _ use: AggregateSpec.CollectionUse) throws(DocumentError) {
        let need: Need = use == .join ? .read : use == .merge ? .writeData : .write
        let scope = Scope.collection(name.database, name.collection)
        try AccessCheck.authorize(type, principal, needs: need, in: scope)
        // A correlated subquery is compiled again and again.
        if !granted.contains(where: { $0 == (need, scope) }) { granted.append((need, scope)) }
    }

    func reauthorize(_ session: Session) throws(DocumentError) {
        guard !session.isUnlimited else { return }
        principal = session.principal
        for (need, scope) in granted { try AccessCheck.authorize(type, principal, needs: need, in: scope) }
    }
}
