import NexaWire

/// The words of the shell's language, for the parser, for completion, and for suggestions after a misspelt word.
package enum ShellWords {
    package static let commands = [
        "abort", "begin", "commit", "db", "exit", "help", "it", "ping", "quit", "show", "status", "use",
    ]
    package static let showable = ["collections", "databases", "load", "operations", "slow queries", "users"]
    package static let dotCommands = [
        "exit", "help", "max_staleness", "mode", "output", "quit", "read", "read_concern", "timer",
    ]
    package static let databaseMethods = [
        "compact", "createCollection", "currentOp", "dropDatabase", "getCollection", "getCollectionInfos",
        "getCollectionNames", "killOp", "renameDatabase", "runCommand", "stats",
    ]
    package static let collectionMethods = [
        "aggregate", "bulkWrite", "compact", "count", "countDocuments", "createIndex", "delete", "deleteMany", "deleteOne",
        "distinct", "drop",
        "dropIndex", "find", "findOne", "findOneAndDelete", "findOneAndReplace", "findOneAndUpdate", "get", "getIndexes",
        "hybridSearch", "insert", "insertMany", "insertOne", "put", "remove", "renameCollection", "replaceOne", "stats",
        "textSearch", "update",
        "updateMany", "updateOne", "vectorSearch",
    ]
    /// The options of `put` that belong to its operation, not to the request.
    package static let putConditions = ["filters", "if_match", "upsert"]
    package static let chainMethods = [
        "collation", "count", "explain", "hint", "limit", "pretty", "project", "skip", "sort", "toArray",
    ]
    package static let conditions = [
        "$all", "$elemMatch", "$eq", "$exists", "$geoIntersects", "$geoWithin", "$gt", "$gte", "$in", "$lt", "$lte", "$mod",
        "$ne", "$near", "$nearSphere", "$nin", "$not", "$options",
        "$regex", "$size", "$type",
    ]
    package static let updateOperators = [
        "$addToSet", "$currentDate", "$inc", "$max", "$min", "$mul", "$pop", "$pull", "$pullAll", "$push", "$rename", "$set",
        "$setOnInsert", "$unset",
    ]
    static let indexOptions = ["collation", "expire_after", "filters", "name", "sparse", "text", "unique", "vector", "wait"]
    /// Options of an index on `{field: "vector"}`, beside those above.
    static let vectorIndexOptions = ["dimensions", "metric", "precision"]
    static let searchOptions = [
        "effort", "exact", "field", "filters", "include_vector", "like", "limit", "metric", "min_score", "projection", "skip",
    ]
    /// Options of an index on `{field: "text"}`.
    static let textIndexOptions = ["default_language", "language", "weights"]
    static let searchMethods = ["hybridSearch", "textSearch", "vectorSearch"]
    package static let stages = [
        "$addFields", "$bucket", "$count", "$facet", "$group", "$hybridSearch", "$limit", "$lookup", "$match", "$project",
        "$replaceRoot", "$sample", "$skip", "$sort", "$sortByCount", "$textSearch", "$unset", "$unwind", "$vectorSearch",
    ]
    package static let connectives = ["$and", "$nor", "$or"]
    package static let readConcerns = ["committed", "linearizable", "local"]
    package static let messages = MessageType.allCases.filter { $0.rawValue < 0x60 && $0 != .cursorCredit && !$0.isMoveStep }.map(
        \.name)

    /// The options of one of `searchMethods`.
    static func searchOptions(of method: String) -> [String] {
        let text: [String] = ["filters", "highlight", "include_vector", "limit", "match", "projection", "skip"]
        return switch method {
        case "textSearch": text + ["min_score"]
        case "hybridSearch": text + ["candidates", "effort", "exact", "field", "metric", "rank_constant", "weights"]
        default: searchOptions
        }
    }

    /// The word in `words` that `typed` was probably meant to be: at most two typing errors away, one for short words.
    package static func nearest(to typed: String, among words: [String]) -> String? {
        let slipsMax = typed.count <= 3 ? 1 : 2
        let near = words.map { ($0, slips(Array(typed.lowercased()), Array($0.lowercased()))) }.filter { $0.1 <= slipsMax }
        return near.min { $0.1 < $1.1 }?.0
    }

    /// The number of letters to insert, remove, replace or swap with their neighbour, to turn `a` into `b`.
    private static func slips(_ a: [Character], _ b: [Character]) -> Int {
        var rows = [Array(0...b.count)]
        for (i, letter) in a.enumerated() {
            var row = [i + 1]
            for (j, other) in b.enumerated() {
                var best = min(rows[i][j + 1] + 1, row[j] + 1, rows[i][j] + (letter == other ? 0 : 1))
                if i > 0, j > 0, letter == b[j - 1], a[i - 1] == other { best = min(best, rows[i - 1][j - 1] + 1) }
                row.append(best)
            }
            rows.append(row)
        }
        return rows[a.count][b.count]
    }
}
