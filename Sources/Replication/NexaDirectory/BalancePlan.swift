/// Chooses the moves that drain clusters or even them out. Pure.
package struct BalancePlan {
    package struct Database: Equatable, Sendable {
        package let name: String
        package let cluster: String
        package let byteCount: UInt64
        /// What is evened out.
        package let weight: Double

        package init(_ name: String, on cluster: String, byteCount: UInt64, weight: Double) {
            (self.name, self.cluster, self.byteCount, self.weight) = (name, cluster, byteCount, weight)
        }
    }

    package private(set) var moves: [(database: Database, target: String)] = []
    /// Those that have to leave their cluster and fit on no other.
    package private(set) var stranded: [Database] = []
    /// Of the clusters that take databases. Space that a move frees is not counted: the source
    /// keeps its copy.
    private var targets: [String: (weight: Double, freeByteCount: UInt64)] = [:]
    private var unmoved: [String: [Database]]

    package init(_ clusters: [DirectoryCluster], _ databases: [Database]) {
        unmoved = Dictionary(grouping: databases.sorted { ($1.weight, $0.name) < ($0.weight, $1.name) }, by: \.cluster)
        for cluster in clusters where cluster.takesDatabases {
            targets[cluster.id] = (unmoved[cluster.id]?.reduce(0) { $0 + $1.weight } ?? 0, cluster.freeByteCount ?? 0)
        }
    }

    /// Longest processing time first (Graham, 1969): the heaviest database goes to the lightest cluster.
    package mutating func drain(_ cluster: String) {
        targets[cluster] = nil
        for database in unmoved.removeValue(forKey: cluster) ?? [] {
            if let target = lightestFirst.first(where: { fits(database, on: $0) }) {
                move(database, to: target)
            } else {
                stranded.append(database)
            }
        }
    }

    /// Greedy: each move takes the database that best halves the gap between two clusters, until no gap
    /// exceeds a tenth of the mean. No database moves twice, or only to swap the roles of two clusters.
    package mutating func balance(moveCountMax: Int) {
        let tolerance: Double = targets.values.reduce(0) { $0 + $1.weight } / Double(max(1, targets.count)) / 10
        while moves.count < moveCountMax, let (database, target) = nextMove(tolerance: tolerance) {
            unmoved[database.cluster]?.removeAll { $0.name == database.name }
            move(database, to: target)
        }
    }

    private func nextMove(tolerance: Double) -> (Database, String)? {
        let order: [String] = lightestFirst
        for source in order.reversed() {
            for target in order {
                let gap: Double = (targets[source]?.weight ?? 0) - (targets[target]?.weight ?? 0)
                guard gap > tolerance else { break }
                let best: Database? = unmoved[source]?.lazy.filter {
                    $0.weight > 0 && $0.weight <= gap * 0.8 && fits($0, on: target)
                }
                .min { abs($0.weight - gap / 2) < abs($1.weight - gap / 2) }
                if let best { return (best, target) }
            }
        }
        return nil
    }

    private var lightestFirst: [String] { targets.sorted { ($0.value.weight, $0.key) < ($1.value.weight, $1.key) }.map(\.key) }

    /// A database needs twice its size (docs/operating/scaling.md).
    private func fits(_ database: Database, on target: String) -> Bool {
        database.byteCount <= (targets[target]?.freeByteCount ?? 0) / 2
    }

    private mutating func move(_ database: Database, to target: String) {
        moves.append((database, target))
        targets[database.cluster]?.weight -= database.weight
        targets[target]?.weight += database.weight
        targets[target]?.freeByteCount -= database.byteCount
    }
}
