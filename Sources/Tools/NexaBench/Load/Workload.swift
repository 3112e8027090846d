/// The kinds of requests that the load generator measures.
package enum LoadOperation: UInt8, CaseIterable, Sendable {
    case create, get, update, increment, query, scan, batch, ping
    /// The two requests of a read-modify-write: the update is sent after the response to the read.
    case modifyRead, modifyWrite

    var isWrite: Bool {
        switch self {
        case .create, .update, .increment, .batch, .modifyWrite: true
        case .get, .query, .scan, .ping, .modifyRead: false
        }
    }

    /// The name in reports. Both requests of a read-modify-write have the same name.
    package var name: String {
        switch self {
        case .create: "create"
        case .get: "get"
        case .update: "update"
        case .increment: "inc"
        case .query: "query"
        case .scan: "scan"
        case .batch: "batch"
        case .ping: "ping"
        case .modifyRead, .modifyWrite: "read-modify-write"
        }
    }
}

/// How the record of an operation is chosen.
package enum KeyChoice: Sendable { case uniform, zipfian, latest }

/// A workload: the probability of each operation, and how records are chosen.
package struct Workload: Sendable {
    package let name: String
    /// The operations with the upper ends of their probability intervals.
    let parts: [(operation: LoadOperation, upTo: Double)]
    package var keyChoice: KeyChoice

    private init(_ name: String, _ shares: [(LoadOperation, Double)], _ keyChoice: KeyChoice = .uniform) {
        self.name = name
        var sum = 0.0
        parts = shares.map { operation, share in
            sum += share
            return (operation, sum)
        }
        self.keyChoice = keyChoice
    }

    /// All workloads. Those of YCSB are as in Cooper et al. 2010, with 1 to 100 documents per scan in E.
    package static let all: [Workload] = [
        Workload("get", [(.get, 1)]),
        Workload("create", [(.create, 1)]),
        Workload("update", [(.update, 1)]),
        Workload("inc", [(.increment, 1)]),
        Workload("mixed", [(.get, 0.8), (.update, 0.1), (.create, 0.1)]),
        Workload("query", [(.query, 1)]),
        Workload("scan", [(.scan, 1)]),
        Workload("batch", [(.batch, 1)]),
        Workload("ping", [(.ping, 1)]),
        Workload("ycsb-a", [(.get, 0.5), (.update, 0.5)], .zipfian),
        Workload("ycsb-b", [(.get, 0.95), (.update, 0.05)], .zipfian),
        Workload("ycsb-c", [(.get, 1)], .zipfian),
        Workload("ycsb-d", [(.get, 0.95), (.create, 0.05)], .latest),
        Workload("ycsb-e", [(.query, 0.95), (.create, 0.05)], .zipfian),
        Workload("ycsb-f", [(.get, 0.5), (.modifyRead, 0.5)], .zipfian),
    ]

    package static func named(_ name: String) -> Workload? { all.first { $0.name == name } }

    /// Whether records have to be written before the run.
    package var readsRecords: Bool { parts.contains { ![.create, .batch, .ping].contains($0.operation) } }

    func pick(_ random: inout RandomSource) -> LoadOperation {
        if parts.count == 1 { return parts[0].operation }
        let unit = random.nextUnit()
        for part in parts where unit < part.upTo { return part.operation }
        return parts[parts.count - 1].operation
    }
}
