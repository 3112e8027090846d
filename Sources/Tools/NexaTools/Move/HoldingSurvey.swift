import NexaBlockingClient
import NexaDocuments

/// The clusters that have been asked about one database, and what they have reported last. Addresses
/// that lead to the same cluster are one entry, or it would be taken for its own rival.
final class HoldingSurvey {
    struct Site {
        let peer: MovePeer
        /// That of the cluster, or of a single node.
        let identity: String?
        var addresses: [String]
    }

    private let database: String
    private let retry: MoveRetry
    /// For all clusters but the first.
    private let options: ClientConnection.Options
    /// Whether the clusters read their directory, too.
    private let lists: Bool
    private(set) var sites: [Site] = []
    private(set) var holdings: [Holding] = []
    /// The named consumers of each site that owns the database.
    private(set) var consumers: [[MoveConsumer]] = []

    init(of database: String, lists: Bool, _ options: ClientConnection.Options, _ retry: MoveRetry) {
        (self.database, self.lists, self.options, self.retry) = (database, lists, options, retry)
    }

    /// Returns the index of the cluster. It asks no cluster twice.
    @discardableResult
    func ask(_ addresses: [String]) throws(MoveError) -> Int {
        if let known = holdings.firstIndex(where: { $0.isAt(addresses) }) { return known }
        let endpoints: [Endpoint] = addresses.compactMap { Endpoint(parsing: $0) }
        guard !endpoints.isEmpty else { throw .refused("'\(addresses.joined(separator: ","))' is not an address") }
        return try ask(MovePeer(.target, Topology(endpoints, options), database: database), alsoAt: addresses)
    }

    @discardableResult
    func ask(_ peer: MovePeer, alsoAt aliases: [String] = []) throws(MoveError) -> Int {
        let response: MoveInspect.Response = try retry.read(MoveInspect(lists: lists), from: peer)
        let index: Int = sites.firstIndex { $0.identity != nil && $0.identity == peer.identity } ?? sites.count
        if index == sites.count {
            sites.append(Site(peer: peer, identity: peer.identity, addresses: []))
            holdings.append(response.holding)
            consumers.append([])
        }
        for address in peer.addresses + aliases where !sites[index].addresses.contains(address) {
            sites[index].addresses.append(address)
        }
        note(response, of: index)
        return index
    }

    func askAgain() throws(MoveError) {
        for (index, site) in sites.enumerated() { note(try retry.read(MoveInspect(lists: lists), from: site.peer), of: index) }
    }

    /// Finds out whether the sources of the imports have been restored.
    func compare() throws(MoveError) {
        for (copy, source) in Recovery(holdings).comparisons where holdings[copy].isAhead != true {
            let question = MoveInspect(position: holdings[copy].imported)
            holdings[copy].isAhead = try retry.read(question, from: sites[source].peer).lacksPosition
        }
    }

    /// The addresses to which clients can be sent.
    func addresses(of index: Int) -> [String] { Array(sites[index].addresses.prefix(32)) }
    func name(of index: Int) -> String { sites[index].addresses.joined(separator: ",") }

    private func note(_ response: MoveInspect.Response, of index: Int) {
        (holdings[index], consumers[index]) = (response.holding, response.consumers)
        holdings[index].cluster = sites[index].addresses
    }
}
