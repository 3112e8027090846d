import NexaWire

/// One parsed statement of the shell.
package enum ShellCommand: Equatable {
    case help(topic: String?)
    case exit
    case ping
    case status
    case showDatabases
    case showCollections
    case showUsers
    case showOperations
    case showSlowQueries
    case showLoad
    case killOperation(UInt64)
    /// Starts a compaction of a collection, or with nil of the current database.
    case compact(collection: String?)
    case currentDatabase
    case use(String)
    /// Shows the next documents of the last find.
    case more
    case setting(ShellSetting)
    /// Executes the statements in a file.
    case script(path: String)
    /// Each with the fields of its request.
    case begin(MessagePackValue)
    case commit(MessagePackValue)
    case abort(MessagePackValue)
    /// Sends a message by its name, with the given payload.
    case raw(MessageType, MessagePackValue)
    case createCollection(String, MessagePackValue?)
    /// A rename, ALTER_COLLECTION or ALTER_INDEX, with the payload except for the database.
    case alter(MessageType, MessagePackValue)
    /// The options of a collection, or with nil of all in the current database.
    case describe(collection: String?)
    case dropDatabase(options: MessagePackValue? = nil)
    case databaseStats
    case find(Find)
    case findOne(Find)
    case explain(Find)
    case explainAggregate(collection: String, pipeline: MessagePackValue, options: MessagePackValue?)
    case get(collection: String, key: DocumentKey)
    case insert(collection: String, document: MessagePackValue, options: MessagePackValue? = nil)
    case insertMany(collection: String, documents: MessagePackValue, options: MessagePackValue? = nil)
    /// Writes a whole document, whether it exists or not.
    case put(collection: String, key: DocumentKey, document: MessagePackValue, options: MessagePackValue? = nil)
    case update(collection: String, key: DocumentKey, updates: MessagePackValue, options: MessagePackValue? = nil)
    case delete(collection: String, key: DocumentKey, options: MessagePackValue? = nil)
    /// UPDATE_BY_FILTER or DELETE_BY_FILTER, with the payload except for the database.
    case byFilter(MessageType, MessagePackValue)
    case bulkWrite(BulkWrite)
    case count(Find)
    case distinct(collection: String, field: String, filters: MessagePackValue? = nil, options: MessagePackValue? = nil)
    case createIndex(collection: String, keys: MessagePackValue, options: MessagePackValue? = nil)
    case dropIndex(collection: String, name: String)
    case showIndexes(collection: String)
    case aggregate(collection: String, pipeline: MessagePackValue, options: MessagePackValue? = nil)
    case drop(collection: String, options: MessagePackValue? = nil)
    case stats(collection: String)
    /// The vector is a list of numbers, or of vectors; nil: the options name a document.
    case vectorSearch(collection: String, vector: MessagePackValue?, options: MessagePackValue?)
    case explainVectorSearch(collection: String, vector: MessagePackValue?, options: MessagePackValue?)
    /// TEXT_SEARCH, HYBRID_SEARCH or EXPLAIN of either, with the other fields of the request.
    case textSearch(MessageType, collection: String, fields: MessagePackValue)

    package var isGet: Bool { if case .get = self { true } else { false } }

    /// The collection of a query that has an empty result, and no error, if the collection does not exist.
    package var queriedCollection: String? {
        switch self {
        case .find(let find), .findOne(let find), .count(let find), .explain(let find): find.collection
        case .distinct(let collection, _, _, _), .aggregate(let collection, _, _), .vectorSearch(let collection, _, _): collection
        default: nil
        }
    }

    /// A query with the methods that were chained to it.
    package struct Find: Equatable {
        package var collection: String
        package var filters: MessagePackValue?
        package var projection: MessagePackValue?
        package var sort: MessagePackValue?
        package var collation: MessagePackValue?
        package var limit: Int64?
        package var skip: Int64?
        /// The name of an index, or `none`.
        package var hint: String?
        /// All documents are shown, also where a find shows one page.
        package var isWhole = false

        package init(collection: String, filters: MessagePackValue? = nil) {
            self.collection = collection
            self.filters = filters
        }

        /// The fields of a QUERY or COUNT request.
        package var fields: [MessagePackValue.Entry] {
            var entries: [MessagePackValue.Entry] = [.init("collection", .string(collection))]
            if let filters { entries.append(.init("filters", filters)) }
            if let projection { entries.append(.init("projection", projection)) }
            if let sort { entries.append(.init("sort", sort)) }
            if let collation { entries.append(.init("collation", collation)) }
            if let limit { entries.append(.init("limit", .int(limit))) }
            if let skip { entries.append(.init("skip", .int(skip))) }
            if let hint { entries.append(.init("hint", .string(hint))) }
            return entries
        }

        /// The query for the documents after the first `shown` ones; `last` is the last of these. In the order of keys it
        /// continues after that key, so that no document is shown twice if others are written meanwhile. In other orders it
        /// skips `shown` documents.
        package func following(_ last: MessagePackValue, shown: Int64) -> Find {
            var next = self
            if sort == nil, skip == nil, collation == nil, !ordersByDistance(filters), projection?.projectsPartOfID != true,
                let key = last["_id"].flatMap({ DocumentKey($0) })
            {
                let rest: MessagePackValue = key.filter("$gt")
                next.filters = filters.map { ["$and": [$0, rest]] } ?? rest
            } else {
                next.skip = (skip ?? 0) + shown
            }
            return next
        }
    }
}

/// A setting of a command that begins with a dot; without a value the command shows the current one.
package enum ShellSetting: Equatable {
    case mode(OutputMode?)
    case timer(Bool?)
    /// Writes results to a file; nil: to standard output again.
    case output(path: String?)
    /// `read_concern` of reads; nil: the node's default.
    case readConcern(String?)
    /// `max_staleness_ms` of reads.
    case maxStaleness(Int64?)
}
