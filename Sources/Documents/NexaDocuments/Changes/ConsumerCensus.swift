import NexaDocumentModel
import NexaWire

/// What the creation of a consumer has to know about all others. It is kept between creations, so
/// that a database with thousands of consumers does not make each one read them all.
struct ConsumerCensus {
    /// It is valid while the `ConsumerTable` has this roster and no ended consumer changes.
    private(set) var roster: [UInt8]?
    private var currentCounts: [String: Int] = [:]
    private var storedCount: Int
    private let ended: [Consumer]

    init(_ stored: [Consumer], roster: [UInt8]?) {
        (self.roster, storedCount, ended) = (roster, stored.count, stored.filter { $0.tenure != .current })
        for each in stored where each.tenure == .current { currentCounts[each.database, default: 0] += 1 }
    }

    mutating func add(to database: String, roster: [UInt8]?) {
        currentCounts[database, default: 0] += 1
        (self.roster, storedCount) = (roster, storedCount + 1)
    }

    /// Throws unless the database may have another consumer. Returns the entries to delete with its
    /// creation, which bounds their number without a job.
    func makeRoom(in database: String, isGuaranteed: Bool, _ view: CatalogView, now: Int64) throws(DocumentError) -> [Consumer] {
        let obsolete: [Consumer] = ended.filter { $0.isObsolete(hasDatabase: view.hasDatabase($0.database), now: now) }
        let ownCount: Int = currentCounts[database] ?? 0
        let (sharedMax, guaranteed): (Int, Int) = (ConsumerTable.sharedCountMax, ConsumerTable.guaranteedCount)
        guard storedCount - obsolete.count < sharedMax || (isGuaranteed && ownCount < guaranteed) else {
            throw DocumentError(
                .tooLarge,
                "The cluster has \(sharedMax) consumers, so only an existing database with fewer than \(guaranteed) can get "
                    + "another, and '\(database)' has \(ownCount): drop those that are not used")
        }
        return obsolete.filter { view.takesWrites($0.database) }
    }
}
