/// The texts of `help`. Lines have at most 78 characters, so that they fit in every terminal.
package enum HelpText {
    package static let topics = sections.map(\.name).sorted()

    /// The text about `topic`; the overview for nil; nil for an unknown topic.
    package static func text(_ topic: String?) -> String? {
        guard let topic else { return overview }
        return sections.first { $0.name == topic }?.text
    }

    package static let overview = """
        show databases | show collections | show users | use NAME | db
        db.createCollection("users")   db.stats()   db.dropDatabase()
        db.users.insert({name: "Ann", age: 30})       an array inserts many
        db.users.find({age: {$gte: 25}}).sort({age: -1}).limit(5)
            also .skip(n), .project({name: 1}), .count() and .explain()
        db.users.findOne({name: "Ann"})   db.users.get("KEY")
        db.users.update("KEY", {age: 31})             changes the given fields
        db.users.put("KEY", {...})                    writes the whole document
        db.users.delete("KEY")   db.users.count({age: 31})
        db.users.updateMany({age: 31}, {$inc: {age: 1}})   deleteMany({age: 0})
        db.users.distinct("city", {age: 31})          each value once
        db.users.vectorSearch([0.1, 0.2], {limit: 5})
        db.users.createIndex({email: 1}, {unique: true})   getIndexes()   dropIndex
        db.users.aggregate([{$group: {_id: "$city", n: {$sum: 1}}}])
        db.users.stats()   db.users.drop()
        show operations   db.killOp(ID)               what runs on the node
        ping | status | it (more of the last find) | exit
        .mode box|json|jsonl|csv|csv-raw|line|markdown   .timer on|off
        .read FILE   .output FILE   .help TOPIC
        READ {collection: "users", key: "KEY"}        any message by its name

        Topics: changes, filters, indexes, keys, modes, operations, reads,
        values, vectors.
        It looks like the MongoDB shell and is not JavaScript.
        """

    private static let sections: [(name: String, text: String)] = [
        (
            "changes",
            """
            insert(DOCUMENT), insert([DOCUMENTS])  all or nothing
            put(KEY, DOCUMENT)                     whether there was one or not
            update(KEY, {field: value})            replaces the fields that it names
            update(KEY, {$inc: {visits: 1}})       changes parts: $set $unset $inc $mul
                $min $max $rename $currentDate $push $addToSet $pull $pullAll $pop
            delete(KEY)
            updateOne(FILTER, UPDATE)   updateMany   replaceOne(FILTER, DOCUMENT)
            deleteOne(FILTER)   deleteMany(FILTER)
            findOneAndUpdate(FILTER, UPDATE, {returnDocument: "after"})
                findOneAndReplace, findOneAndDelete; {upsert: true}, {sort: {n: 1}}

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
            also $and, $nor, $eq, $lte, $nin, $size, $type, $mod
            """
        ),
        (
            "indexes",
            """
            createIndex({email: 1})                one field; {a: 1, b: -1} several
            createIndex({email: 1}, {unique: true, sparse: true, name: "by_email"})
            createIndex({a: 1}, {filters: {b: 2}}) only documents that match
            createIndex({at: 1}, {expire_after: 3600})  gone an hour after `at`
            createIndex({embedding: "vector"}, {metric: "cosine", dimensions: 768})
            getIndexes()   dropIndex("email_1")   dropIndex({email: 1})
            find({...}).explain()                  what a query looks at
            find({...}).hint("email_1")            or .hint("none")
            """
        ),
        (
            "keys",
            """
            Tab        completes commands, collections, methods, fields, operators
            Up, Down   the history        Ctrl-R  searches in it
            Ctrl-C     cancels the request that runs, or clears the line
            Ctrl-D     leaves, on an empty line
            Ctrl-A, Ctrl-E, Ctrl-K, Ctrl-W: begin, end, cut to the end, cut a word

            A statement goes on over lines until its brackets are closed.
            """
        ),
        (
            "modes",
            """
            .mode json      laid out for people (the default at a terminal)
            .mode jsonl     one value a line (the default elsewhere)
            .mode box       tables, cut to the width of the terminal
            .mode line      a field a line
            .mode csv       with a line of names; formulas get a leading '
            .mode csv-raw   the same, with text as it is stored
            .mode markdown  tables of Markdown
            .output FILE    results go to the file; .output alone: back again
            .timer on       says how long each statement took
            """
        ),
        (
            "operations",
            """
            show operations, db.currentOp()   requests, streams and background jobs
                on the connected node, oldest first
            db.killOp(ID)                     ends one with the error CANCELLED

            Admins see and kill all operations, other users their own.
            """
        ),
        (
            "reads",
            """
            .read_concern local|committed|linearizable|off
                committed: what no later leader can lack
                linearizable: every write that was acknowledged before
            .max_staleness MILLISECONDS|off
                a follower that may be further behind refuses with STALE_READ
            """
        ),
        (
            "values",
            """
            Keys need no quotes, texts take "..." or '...', comments begin with
            // or #. Numbers: 1, -2, 0x1F, 1.5, 1e3, NaN, Infinity.
            {$date: "2026-11-22T14:22:46Z"}  {$binary: "BASE64"}
            {$ext: {type: 7, data: "BASE64"}}  {$double: "NaN"}
            """
        ),
        (
            "vectors",
            """
            vectorSearch([0.1, 0.2], {limit: 5})   nearest first; of the field vector
            vectorSearch({like: "KEY"})            what is near to this document
            vectorSearch([[0, 1], [1, 0]])         several at once
            {filters: {city: "Rome"}, field: "embedding", metric: "l2"}
            {min_score: 0.8, skip: 10}
            {effort: "fast"}   "balanced", "thorough", or a percentage of the index
            {exact: true}                          compares all documents
            vectorSearch([...]).explain()          what it reads; {check: true}: recall
            createIndex({vector: "vector"})        makes searches fast: help indexes
            """
        ),
    ]
}
