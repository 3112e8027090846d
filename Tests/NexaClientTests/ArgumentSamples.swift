import NexaClient

/// The arguments of one call: all have their usual value, except for the one that is `varied`.
final class Arguments {
    private let varied: String?
    private(set) var names: [String] = []

    init(varied: String?) { self.varied = varied }

    func callAsFunction<Value>(_ name: String, _ usual: Value, _ other: Value) -> Value {
        if !names.contains(name) { names.append(name) }
        return name == varied ? other : usual
    }

    func callAsFunction<Value>(_ name: String, _ value: Value) -> Value? { self(name, nil, value) }
    func flag(_ name: String) -> Bool { self(name, false, true) }

    var filter: Document { self("filter", [:], ["n": 1]) }
    var hint: String? { self("hint", "none") }
    var collation: Collation? { self("collation", Collation()) }
    var sort: [QueryOptions.Order] { self("sort", [], [.descending("n")]) }
    var projection: QueryOptions.Projection? { self("projection", .including(["n"])) }
    var upsert: Bool { flag("upsert") }
    var anyOrder: Bool { flag("anyOrder") }
    var ifMatch: Int? { self("ifMatch", 7) }
    var atomic: Bool { self("atomic", true, false) }
    var ordered: Bool { self("ordered", true, false) }
    var returning: ReturnedDocument { self("returning", .before, .after) }
    var startAfter: String? { self("startAfter", "a") }
    var database: String? { self("database", "other") }
    var validator: Document? { self("validator", ["n": 1]) }
    var level: ValidationLevel? { self("validationLevel", .moderate) }
    var limits: Limits? { self("limits", Limits(maxStreams: 7)) }
    var beforeImages: Bool? { self("beforeImages", false) }
    var token: PageToken? { self("after", PageToken(bytes: [7])) }

    /// `options` with each property as an argument.
    func options<Options>(_ options: Options, _ changes: KeyValuePairs<String, (inout Options) -> Void>) -> Options {
        var options = options
        for (name, change) in changes where flag("\(Options.self).\(name)") { change(&options) }
        return options
    }

    var query: QueryOptions {
        options(
            QueryOptions(),
            [
                "sort": { $0.sort = [.descending("n")] }, "limit": { $0.limit = 7 }, "skip": { $0.skip = 7 },
                "projection": { $0.projection = .including(["n"]) }, "projectionDocument": { $0.projectionDocument = ["n": 0] },
                "batchSize": { $0.batchSize = 7 }, "hint": { $0.hint = "none" }, "collation": { $0.collation = Collation() },
            ])
    }

    var vector: VectorSearchOptions {
        options(
            VectorSearchOptions(),
            [
                "limit": { $0.limit = 7 }, "skip": { $0.skip = 7 }, "filter": { $0.filter = ["n": 1] },
                "field": { $0.field = "v" },
                "metric": { $0.metric = .l2 }, "minimumScore": { $0.minimumScore = 7 }, "effort": { $0.effort = .fast },
                "isExact": { $0.isExact = true }, "projection": { $0.projection = .including(["n"]) },
            ])
    }

    var text: TextSearchOptions {
        options(
            TextSearchOptions(),
            [
                "limit": { $0.limit = 7 }, "skip": { $0.skip = 7 }, "filter": { $0.filter = ["n": 1] },
                "matchesAllWords": { $0.matchesAllWords = true }, "minimumScore": { $0.minimumScore = 7 },
                "highlights": { $0.highlights = HighlightOptions() }, "projection": { $0.projection = .including(["n"]) },
            ])
    }

    var hybrid: HybridSearchOptions {
        options(
            HybridSearchOptions(),
            [
                "limit": { $0.limit = 7 }, "skip": { $0.skip = 7 }, "filter": { $0.filter = ["n": 1] },
                "matchesAllWords": { $0.matchesAllWords = true }, "field": { $0.field = "v" }, "metric": { $0.metric = .l2 },
                "effort": { $0.effort = .fast }, "isExact": { $0.isExact = true }, "textWeight": { $0.textWeight = 7 },
                "vectorWeight": { $0.vectorWeight = 7 }, "candidates": { $0.candidates = 7 },
                "rankConstant": { $0.rankConstant = 7 },
                "highlights": { $0.highlights = HighlightOptions() }, "projection": { $0.projection = .including(["n"]) },
            ])
    }

    var index: IndexOptions {
        options(
            IndexOptions(),
            [
                "name": { $0.name = "other" }, "isUnique": { $0.isUnique = true }, "isSparse": { $0.isSparse = true },
                "filter": { $0.filter = ["n": 1] }, "expireAfterSeconds": { $0.expireAfterSeconds = 7 },
                "vector": { $0.vector = VectorIndexOptions() }, "text": { $0.text = TextIndexOptions() },
                "collation": { $0.collation = Collation() },
            ])
    }

    var watch: WatchOptions {
        // The node refuses the token, so the stream ends at once.
        options(
            WatchOptions(resumeAfter: ResumeToken(bytes: [1])),
            [
                "operations": { $0.operations = ["insert"] }, "resumeAfter": { $0.resumeAfter = ResumeToken(bytes: [7]) },
                "filter": { $0.filter = ["n": 1] }, "projection": { $0.projection = ["n": 1] }, "isLive": { $0.isLive = true },
                "beforeImages": { $0.beforeImages = false }, "consumer": { ($0.consumer, $0.resumeAfter) = ("no name", nil) },
                "eventFilter": { $0.eventFilter = ["n": 1] },
            ])
    }

    func transaction(isReadOnly: Bool) -> TransactionOptions {
        options(
            TransactionOptions(isReadOnly: isReadOnly),
            [
                "isReadOnly": { $0.isReadOnly.toggle() }, "writeConcern": { $0.writeConcern = .majority },
                "writeConcernTimeout": { $0.writeConcernTimeout = .seconds(7) }, "durability": { $0.durability = .os },
            ])
    }
}

/// A call of each public method that has optional arguments.
enum ArgumentSamples {
    typealias Call = (NexaCollection<Document>, Arguments) async throws -> Void

    static var calls: [(String, Call)] {
        var calls: [(String, Call)] = []
        func add(_ method: String, _ call: @escaping Call) { calls.append((method, call)) }
        func model(_ method: String, _ make: @escaping (Arguments) -> WriteModel<Document>) {
            add(method) { c, a in try await c.bulkWrite([make(a)]) }
        }
        func guarded(_ method: String, _ make: @escaping (Arguments) -> GuardedOperation) {
            add(method) { c, a in try await c.batchWrite(guarded: [make(a)]) }
        }
        let (new, set): (Document, Document) = (["_id": "k"], ["n": 2])

        add("update") { c, a in try await c.update("k", set, upsert: a.upsert, ifMatch: a.ifMatch) }
        add("update") { c, a in try await c.client.update("c", "k", set, upsert: a.upsert, ifMatch: a.ifMatch) }
        add("delete") { c, a in try await c.delete("k", ifMatch: a.ifMatch) }
        add("delete") { c, a in try await c.client.delete("c", "k", ifMatch: a.ifMatch) }
        add("createMany") { c, a in try await c.createMany([new], atomic: a.atomic, ordered: a.ordered) }
        add("batchWrite") { c, a in try await c.client.batchWrite("c", [.delete(key: "k")], atomic: a.atomic, ordered: a.ordered)
        }
        guarded("put") { a in .put(new, key: 7, filter: a("filter", set), ifMatch: a.ifMatch) }
        guarded("update") { a in .update(key: 7, set, upsert: a.upsert, filter: a("filter", set), ifMatch: a.ifMatch) }
        guarded("delete") { a in .delete(key: 7, filter: a("filter", set), ifMatch: a.ifMatch) }
        add("bulkWrite") { c, a in try await c.bulkWrite([.insertOne(new)], ordered: a.ordered) }
        add("bulkWriter") { c, a in
            let writer = c.bulkWriter(
                a.options(.init(), ["batchCount": { $0.batchCount = 1 }, "batchByteCount": { $0.batchByteCount = 1 }]))
            for _ in 0..<2 { try await writer.put(new) }
            try await writer.finish()
        }

        add("updateOne") { c, a in
            try await c.updateOne(
                [:], set, sort: a.sort, upsert: a.upsert, hint: a.hint, collation: a.collation, anyOrder: a.anyOrder)
        }
        add("replaceOne") { c, a in
            try await c.replaceOne(
                [:], set, sort: a.sort, upsert: a.upsert, hint: a.hint, collation: a.collation, anyOrder: a.anyOrder)
        }
        add("deleteOne") { c, a in
            try await c.deleteOne([:], sort: a.sort, hint: a.hint, collation: a.collation, anyOrder: a.anyOrder)
        }
        add("updateMany") { c, a in
            try await c.updateMany([:], set, upsert: a.upsert, startAfter: a.startAfter, hint: a.hint, collation: a.collation)
        }
        add("deleteMany") { c, a in try await c.deleteMany([:], startAfter: a.startAfter, hint: a.hint, collation: a.collation) }
        model("updateOne") { a in
            .updateOne([:], set, sort: a.sort, upsert: a.upsert, hint: a.hint, collation: a.collation, anyOrder: a.anyOrder)
        }
        model("replaceOne") { a in
            .replaceOne([:], set, sort: a.sort, upsert: a.upsert, hint: a.hint, collation: a.collation, anyOrder: a.anyOrder)
        }
        model("deleteOne") { a in .deleteOne([:], sort: a.sort, hint: a.hint, collation: a.collation, anyOrder: a.anyOrder) }
        model("updateMany") { a in .updateMany([:], set, upsert: a.upsert, hint: a.hint, collation: a.collation) }
        model("deleteMany") { a in .deleteMany([:], hint: a.hint, collation: a.collation) }
        add("findOneAndUpdate") { c, a in
            try await c.findOneAndUpdate(
                [:], set, returning: a.returning, sort: a.sort, projection: a.projection, upsert: a.upsert, hint: a.hint,
                collation: a.collation, anyOrder: a.anyOrder)
        }
        add("findOneAndReplace") { c, a in
            try await c.findOneAndReplace(
                [:], set, returning: a.returning, sort: a.sort, projection: a.projection, upsert: a.upsert, hint: a.hint,
                collation: a.collation, anyOrder: a.anyOrder)
        }
        add("findOneAndDelete") { c, a in
            try await c.findOneAndDelete(
                [:], sort: a.sort, projection: a.projection, hint: a.hint, collation: a.collation, anyOrder: a.anyOrder)
        }

        add("query") { c, a in _ = try await c.client.query("c", a.filter, a.query) }
        add("find") { c, a in for try await _ in c.find(a.filter, a.query) {} }
        add("find") { c, a in
            var options = QueryOptions(projection: a.projection)
            options.projectionDocument = ["n": 0]
            for try await _ in c.find([:], options) {}
        }
        add("explain") { c, a in _ = try await c.explain(a.filter, a.query) }
        add("count") { c, a in _ = try await c.count(a.filter, hint: a.hint, collation: a.collation) }
        add("count") { c, a in _ = try await c.client.count("c", a.filter) }
        add("count") { c, a in
            let collation = a.options(
                Collation(),
                [
                    "locale": { $0.locale = "de" }, "strength": { $0.strength = .primary },
                    "numericOrdering": { $0.numericOrdering = true },
                ])
            _ = try await c.count(collation: collation)
        }
        add("distinct") { c, a in
            _ = try await c.distinct("n", a.filter, limit: a("limit", 7), hint: a.hint, collation: a.collation)
        }
        add("page") { c, a in
            _ = try await c.page(a.filter, size: a("size", 9, 7), sort: a.sort, projection: a.projection, after: a.token)
        }
        add("pages") { c, a in
            for try await _ in c.pages(a.filter, size: a("size", 9, 7), sort: a.sort, projection: a.projection, after: a.token) {}
        }
        add("aggregate") { c, a in
            for try await _ in c.aggregate(
                [], hint: a.hint, batchSize: a("batchSize", 7), collation: a.collation, anyOrder: a.anyOrder)
            {}
        }
        add("materialize") { c, a in
            try await c.materialize([["$out": "c"]], hint: a.hint, collation: a.collation, anyOrder: a.anyOrder)
        }

        add("vectorSearch") { c, a in
            _ = try await c.vectorSearch(
                [1], limit: a("limit", 9, 7), filter: a.filter, field: a("field", "v"), metric: a("metric", .l2))
        }
        add("vectorSearch") { c, a in _ = try await c.client.vectorSearch("c", [1], limit: a("limit", 9, 7), filter: a.filter) }
        add("vectorSearch") { c, a in _ = try await c.vectorSearch([1], a.vector) }
        add("vectorSearch") { c, a in _ = try await c.vectorSearch(like: "k", a.vector) }
        add("vectorSearch") { c, a in _ = try await c.vectorSearch(each: [[1]], a.vector) }
        add("explainVectorSearch") { c, a in _ = try await c.explainVectorSearch([1], a.vector, check: a.flag("check")) }
        add("textSearch") { c, a in _ = try await c.textSearch("a", a.text) }
        add("textSearch") { c, a in
            let highlights = a.options(HighlightOptions(), ["passages": { $0.passages = 7 }, "length": { $0.length = 70 }])
            _ = try await c.textSearch("a", TextSearchOptions(highlights: highlights))
        }
        add("explainTextSearch") { c, a in _ = try await c.explainTextSearch("a", a.text) }
        add("hybridSearch") { c, a in _ = try await c.hybridSearch("a", [1], a.hybrid) }
        add("explainHybridSearch") { c, a in _ = try await c.explainHybridSearch("a", [1], a.hybrid) }

        add("createIndex") { c, a in try await c.createIndex([.ascending("n")], a.index, waits: a("waits", true, false)) }
        add("createIndex") { c, a in try await c.createIndex(keys: ["n": 1], a.index, waits: a("waits", true, false)) }
        add("createIndex") { c, a in
            let vector = a.options(
                VectorIndexOptions(),
                ["metric": { $0.metric = .l2 }, "dimensions": { $0.dimensions = 7 }, "precision": { $0.precision = .int8 }])
            try await c.createIndex([.ascending("v")], IndexOptions(vector: vector))
        }
        add("createIndex") { c, a in
            let text = a.options(
                TextIndexOptions(), ["language": { $0.language = "german" }, "weights": { $0.weights = ["t": 7] }])
            try await c.createIndex([.ascending("t")], IndexOptions(text: text))
        }
        add("declare") { c, a in
            try await c.declare(
                dimensions: a("dimensions", 7), validator: a.validator, validationLevel: a.level, beforeImages: a.beforeImages)
        }
        add("stats") { c, a in _ = try await c.stats(scan: a("scan", false)) }
        add("databaseStats") { c, a in _ = try await c.client.databaseStats(database: a.database, scan: a("scan", false)) }
        add("renameDatabase") { c, a in
            try await c.client.renameDatabase("absent", to: "d", swap: a.flag("swap"), moveGrants: a.flag("moveGrants"))
        }
        add("listChannels") { c, a in _ = try await c.listChannels(allDatabases: a.flag("allDatabases"), limit: a("limit", 7)) }
        add("advanceConsumer") { c, a in
            try await c.client.advanceConsumer(
                "n", database: a.database, resumeAfter: a("resumeAfter", ResumeToken(bytes: [7])), toEnd: a.flag("toEnd"))
        }
        add("createConsumer") { c, a in
            try await c.client.createConsumer(
                "n", database: a.database, resumeAfter: a("resumeAfter", ResumeToken(bytes: [7])), isLive: a.flag("isLive"))
        }
        add("listConsumers") { c, a in _ = try await c.client.listConsumers(database: a.database) }
        add("dropConsumer") { c, a in try await c.client.dropConsumer("n", database: a.database) }
        add("alter") { c, a in try await c.alter(validator: a.validator, validationLevel: a.level, beforeImages: a.beforeImages) }
        add("rename") { c, a in
            try await c.rename(to: "d", toDatabase: a("toDatabase", "other"), dropTarget: a.flag("dropTarget"))
        }
        add("watch") { c, a in for try await _ in c.watch(a.watch) {} }
        add("watch") { c, a in for try await _ in c.client.watch(database: a.database, a.watch) {} }
        add("transaction") { c, a in
            try await c.client.transaction(a.transaction(isReadOnly: false)) { _ = try await $0.collection("c").update("k", set) }
        }
        add("transaction") { c, a in
            try await c.client.transaction(a.transaction(isReadOnly: true)) { _ = try await $0.collection("c").get("k") }
        }

        add("listCollections") { c, a in _ = try await c.client.listCollections(database: a.database) }
        add("slowQueries") { c, a in _ = try await c.client.slowQueries(limit: a("limit", 7)) }
        add("compact") { c, a in
            _ = try await c.client.compact(database: a.database, collection: a("collection", "c"), operation: a("operation", 7))
        }
        add("createUser") { c, a in
            _ = try await c.client.createUser(
                "no name", password: "p", role: a("role", .admin), databases: a("databases", ["d": .read]),
                apiKeyTTLSeconds: a("apiKeyTTLSeconds", 7), limits: a.limits)
        }
        add("renewAPIKey") { c, a in
            _ = try await c.client.renewAPIKey(of: "u", ttlSeconds: a("ttlSeconds", 7), overlapSeconds: a("overlapSeconds", 7))
        }
        add("alterUser") { c, a in
            try await c.client.alterUser(
                "u", role: a("role", .admin), databases: a("databases", ["d": .read]), allDatabases: a.flag("allDatabases"),
                newPassword: a("newPassword", "p"), newAPIKey: a.flag("newAPIKey"), apiKeyTTLSeconds: a("apiKeyTTLSeconds", 7),
                apiKeyOverlapSeconds: a("apiKeyOverlapSeconds", 7), limits: a.limits)
        }
        return calls
    }
}
