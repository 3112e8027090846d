// Documents, search, types, validators and transactions on the Swift client: released-NAME PORT.
// The node has no users. The program exits with an error where a result is wrong.
import NexaClient
import NexaClientTLS

struct Ware: Codable, Sendable {
    var _id: String
    var title: String
    var stock: Int
    var vector: Vector
}

struct Receipt: Codable, Sendable {
    var _id: ObjectID?
    var price: DecimalValue?
}

struct WrongResult: Error {
    let message: String
}

func equal<Value: Equatable>(_ found: Value, _ expected: Value, line: Int = #line) throws {
    if found != expected { throw WrongResult(message: "line \(line): \(found) instead of \(expected)") }
}

func failure(_ body: () async throws -> Void) async -> NexaError? {
    do {
        try await body()
        return nil
    } catch {
        return error as? NexaError
    }
}

func documents(_ wares: NexaCollection<Ware>) async throws {
    try equal(await wares.insert(Ware(_id: "mug", title: "Red mug", stock: 3, vector: [1, 0])), "mug")
    try await wares.createMany([Ware(_id: "pot", title: "Blue teapot", stock: 8, vector: [0, 1])])
    try equal(await wares.update("mug", ["$inc": ["stock": 2]])?.stock, 5)
    try equal(await wares.getMany(["pot", "cup"]).map { $0?.stock }, [8, nil])
    try equal(await wares.updateMany(["stock": ["$gt": 8]], ["stock": 0]).modified, 0)
    var keys: [String] = []
    for try await ware in wares.find([:], QueryOptions(sort: [.descending("stock")])) { keys.append(ware._id) }
    for try await page in wares.pages(size: 1) { keys += page.documents.map(\._id) }
    try equal(keys, ["pot", "mug", "mug", "pot"])
    var totals: [Int?] = []
    let group: Document = ["$group": ["_id": .null, "total": ["$sum": "$stock"]]]
    for try await row in wares.aggregate([group]) { totals.append(row["total"]?.intValue) }
    try equal(totals, [13])
}

func search(_ wares: NexaCollection<Ware>) async throws {
    let caseless = Collation(locale: "en", strength: .secondary)
    try await wares.createIndex([.ascending("title")], IndexOptions(isUnique: true, collation: caseless))
    try await wares.createIndex([.ascending("title")], IndexOptions(text: TextIndexOptions()))
    try equal(await wares.createIndex([.ascending("stock")]).state, .ready)
    let duplicate = Ware(_id: "cup", title: "RED MUG", stock: 0, vector: [1, 1])
    try equal(await failure { _ = try await wares.insert(duplicate) }?.kind, .duplicateKey)
    try equal(await wares.count(["title": "red MUG"], collation: caseless), 1)
    try equal(await wares.vectorSearch([0.9, 0.1], limit: 1).map(\.id), ["mug"])
    try equal(await wares.textSearch("teapots").map(\.document.stock), [8])
    try equal(await wares.hybridSearch("mugs", [1, 0]).first?.id, "mug")
    let covered = QueryOptions(projection: .including(["stock"]), hint: "stock_1")
    try equal(await wares.explain(["stock": 8], covered)["documents_examined"]?.intValue, 0)
}

func transactions(_ client: NexaClient, _ wares: NexaCollection<Ware>) async throws {
    func order() async throws -> String {
        try await client.transaction { transaction in
            try await transaction.collection("wares").update("pot", ["$inc": ["stock": -1]])
            return try await transaction.collection("orders").insert(["_id": "only"])
        }
    }
    try equal(await order(), "only")
    try equal(await failure { _ = try await order() }?.kind, .duplicateKey)
    try equal(await wares.get("pot")?.stock, 7)
}

/// A stream subscribes when it is first read, so the writer repeats until an event has arrived.
func changes(_ wares: NexaCollection<Ware>) async throws {
    let writer = Task {
        while true { try await wares.update("mug", ["$inc": ["stock": 1]]) }
    }
    defer { writer.cancel() }
    var events = wares.watch().makeAsyncIterator()
    try equal(await events.next()?.key, "mug")
}

func types(_ client: NexaClient) async throws {
    let receipts = client.collection("receipts", of: Receipt.self)
    try await receipts.declare(validator: ["$jsonSchema": ["required": ["price"]]])
    try equal(await failure { _ = try await receipts.insert(Receipt()) }?.code, "BAD_REQUEST")
    guard let key = try await receipts.create(Receipt(price: DecimalValue("19.90")))._id else {
        throw WrongResult(message: "no generated key")
    }
    try await receipts.rename(to: "renamed")
    let renamed = client.collection("renamed", of: Receipt.self)
    try equal(await renamed.get(key)?.price?.description, "19.90")
    try await client.collection("renamed").bulkWrite([.insertOne(["_id": 7, "price": 1])])
    try equal(await [renamed.delete("7"), renamed.delete(7)], [false, true])
}

@main
enum Program {
    static func main() async throws {
        let client = try NexaClient("nexadb://127.0.0.1:\(CommandLine.arguments[1])/?readConcern=local") {
            $0.poolSize = 2
            $0.transport = NexaTLSTransport()
        }
        defer { client.close() }
        let wares = client.collection("wares", of: Ware.self)
        try await documents(wares)
        try await search(wares)
        try await transactions(client, wares)
        try await changes(wares)
        try await types(client)
    }
}
