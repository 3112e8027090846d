import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaWire

/// Decides which match a sorted change of one document takes, while other writers move matches
/// within the order.
///
/// The search supplies matches in the order of its snapshot, so those that it has not supplied yet
/// come after the last one that it has: the frontier. A match is taken only if, under its latch, it
/// is not after the frontier or after another known match. Otherwise it waits at its new position.
/// Concurrent changes with one filter and sort therefore take effect as if one at a time.
final class SortedCandidates {
    /// With more moved matches, a new search is cheaper than going on.
    private static let countMax = 64

    private let order: SortOrder
    private let position: (DocumentView) -> SortBound
    /// At the positions where they were last seen.
    private var known: [(position: SortBound, revision: Revision)] = []
    private var frontier: SortBound?
    /// The search has supplied all matches.
    var isComplete = false

    var isOverfull: Bool { known.count > Self.countMax }

    init(_ sort: SortSpec, computing fields: ComputedFields, _ context: WorkContext) {
        order = SortOrder(sort)
        position = ExternalSort(sort, computing: fields, capacity: 0, context).position
    }

    init(nearest near: NearCondition) {
        order = SortOrder(SortSpec(keys: [SortSpec.Key(path: near.path, isDescending: false)]))
        position = { document in
            MessagePackValue.double(near.nearest(in: document.bytes)?.distance ?? .infinity).encoded().withUnsafeBytes {
                SortBound([.value($0)], key: document.key)
            }
        }
    }

    /// The next match of the search.
    func add(_ document: DocumentView) {
        frontier = position(document)
        known.append((frontier!, document.revision))
    }

    /// Moves the first match to `found`. False: the search has to supply more first.
    func moveNext(to found: FoundKeys, in collection: Collection) -> Bool {
        guard let first = known.indices.min(by: { order.precedes(known[$0].position, known[$1].position) }),
            isWithinFrontier(known[first].position)
        else { return false }
        let (position, revision) = known.remove(at: first)
        found.append(key: position.key, in: collection, revision: revision)
        return true
    }

    /// Whether a match that has changed since it was seen is still the first.
    func admits(_ document: DocumentView) -> Bool {
        let current = position(document)
        known.removeAll { areEqual($0.position.key, document.key) }
        if isWithinFrontier(current), known.allSatisfy({ order.precedes(current, $0.position) }) { return true }
        known.append((current, document.revision))
        return false
    }

    private func isWithinFrontier(_ position: SortBound) -> Bool { isComplete || !order.precedes(frontier!, position) }
}
