/// The texts of `help`, in lines of at most 78 characters. The statements that send requests come
/// from the request table, through `RequestHelp`.
package enum HelpText {
    package static let topics = sections.map(\.name).sorted()

    /// The help for a topic or a request, the overview for nil, or nil if there is none.
    package static func text(_ topic: String?) -> String? {
        guard let topic else { return overview }
        return sections.first { $0.name == topic }?.text ?? RequestHelp.text(request: topic)
    }

    package static let overview = """
        show databases | show collections | show users | use NAME | db
        db.createCollection("users")   db.stats()   db.dropDatabase()
        db.users.insert({name: "Ann", age: 30})       an array inserts many
        db.users.find({age: {$gte: 25}}).sort({age: -1}).limit(5)
            also .skip(n), .project({name: 1}), .count() and .explain()
        db.users.findOne({name: "Ann"})   db.users.get("KEY")
        db.users.update("KEY", {age: 31})             sets the given fields
        db.users.put("KEY", {...})                    inserts or replaces
        db.users.delete("KEY")   db.users.count({age: 31})
        db.users.updateMany({age: 31}, {$inc: {age: 1}})   deleteMany({age: 0})
        db.users.distinct("city", {age: 31})          distinct values
        db.users.vectorSearch([0.1, 0.2], {limit: 5})   textSearch("red mugs")
        db.users.createIndex({email: 1}, {unique: true})   getIndexes()   dropIndex
        db.users.aggregate([{$group: {_id: "$city", n: {$sum: 1}}}])
        db.users.stats()   db.users.drop()
        begin [read only]   commit   abort            a transaction
        show operations   db.killOp(ID)               running operations
        show slow queries   show load                 what takes the time
        ping | status | it (more of the last find) | exit
        .mode box|json|jsonl|csv|csv-raw|line|markdown   .timer on|off
        .read FILE   .output FILE   .help TOPIC
        READ {collection: "users", key: "KEY"}        any request; see help READ

        Topics: catalog, changes, filters, indexes, keys, modes, operations,
        queries, reads, text, transactions, values, vectors.
        The syntax resembles the MongoDB shell, but is not JavaScript.
        """

    private static let sections: [(name: String, text: String)] = [
        ("catalog", RequestHelp.catalog),
        ("queries", RequestHelp.queries),
        (
            "changes",
            """
            \(RequestHelp.changes)

            Update operators: $set $unset $inc $mul $min $max $rename $currentDate
            $push $addToSet $pull $pullAll $pop
            KEY is the _id, or {_id: KEY}. The last argument holds options:
                update("a", {n: 1}, {upsert: true, if_match: 7})
                put("a", {n: 2}, {filters: {n: 1}})
                insert({n: 1}, {w: "majority", durability: "os"})
            """
        ),
        (
            "filters",
            """
            {age: 30}  {age: {$gte: 18, $lt: 65}}  {"address.city": "Rome"}
            {tags: {$in: ["a", "b"]}}  {name: {$exists: true}}  {a: {$not: {$gt: 1}}}
            {$or: [{vip: true}, {age: {$ne: 3}}]}  {name: {$regex: "^an", $options: "i"}}
            {runs: {$elemMatch: {km: {$gt: 5}, year: 2025}}}  {tags: {$all: ["a", "b"]}}
            also $and, $nor, $eq, $lte, $nin, $size, $type, $mod, $geoWithin, $near
            """
        ),
        (
            "indexes",
            """
            \(RequestHelp.indexes)

            find({...}).hint("email_1") forces an index, .hint("none") a full scan.
            """
        ),
        (
            "keys",
            """
            Tab        completes commands, collections, methods, fields, operators
            Up, Down   history            Ctrl-R  searches the history
            Ctrl-C     cancels the running request, or clears the line
            Ctrl-D     exits, on an empty line
            Ctrl-A, Ctrl-E, Ctrl-K, Ctrl-W: start, end, cut to the end, cut a word

            A statement continues until its brackets are closed.
            """
        ),
        (
            "modes",
            """
            .mode json      indented JSON (the default at a terminal)
            .mode jsonl     one value per line (the default elsewhere)
            .mode box       tables, fitted to the width of the terminal
            .mode line      one field per line
            .mode csv       with a header row; formulas get a leading '
            .mode csv-raw   the same, without escaping formulas
            .mode markdown  Markdown tables
            .output FILE    writes results to FILE; .output alone restores stdout
            .timer on       shows the duration of each statement
            """
        ),
        (
            "operations",
            """
            \(RequestHelp.operations)

            Admins see and kill all operations, other users their own.
            """
        ),
        (
            "reads",
            """
            .read_concern local|committed|linearizable|off
                committed: only data that survives a failover
                linearizable: also observes every acknowledged write
            .max_staleness MILLISECONDS|off
                a follower that may lag further returns STALE_READ
            """
        ),
        (
            "text",
            """
            \(RequestHelp.text)

            red mug       any of the words; {match: "all"} requires all
            "red mug"     a required phrase
            -blue  -"tea pot"   exclusions        mu*   a prefix
            In a filter: db.c.find({$text: {$search: "red mug"}})
            """
        ),
        (
            "transactions",
            """
            \(RequestHelp.transactions)

            Options: begin {timeout_ms: 5000}   commit {w: "majority"}
            A statement that fails aborts the transaction, and further ones are
            rejected until abort. After a conflict, run it again from begin.
            """
        ),
        (
            "values",
            """
            Keys need no quotes, strings take "..." or '...', comments begin with
            // or #. Numbers: 1, -2, 0x1F, 1.5, 1e3, NaN, Infinity.
            {$date: "2026-11-22T14:22:46Z"}  {$binary: "BASE64"}
            {$ext: {type: 7, data: "BASE64"}}  {$double: "NaN"}
            ISODate("2026-11-22")  new Date()  NumberDecimal("9.99")
            Long("7")  Int32(7)  Double(7)  BinData(0, "BASE64")
            ObjectId()  ObjectId("HEX")  UUID()  UUID("HEX")  /^ab/i
            """
        ),
        (
            "vectors",
            """
            \(RequestHelp.vectors)

            Options: {filters: {city: "Rome"}, field: "embedding", metric: "l2"}
            {min_score: 0.8, skip: 10}
            {effort: "fast"}   "balanced", "thorough", or a percentage of the index
            {exact: true}      compares all documents
            A vector index makes searches fast: see help indexes.
            """
        ),
    ]
}
