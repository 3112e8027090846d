// The node's metrics and health for a client from whom databases may be hidden.

import NexaAccess
import NexaDocuments

extension NodeContext {
    /// Filters the finished text, so that it covers every metric with a `database` label.
    package func metricsText(for visibility: DatabaseVisibility) -> String {
        let text = metricsText()
        guard case .only = visibility else { return text }
        let lines = text.split(omittingEmptySubsequences: false) { $0 == "\n" }.filter { (line: Substring) in
            // Quotes within label values are escaped, and a database name has none.
            func label(_ name: String) -> String? {
                line.firstRange(of: name + "=\"").map { String(line.suffix(from: $0.upperBound).prefix { $0 != "\"" }) }
            }
            guard let database = label("database") else { return true }
            return label("collection").map { visibility.shows(CollectionName(database: database, collection: $0)) }
                ?? visibility.showsAll(of: database)
        }
        return lines.joined(separator: "\n")
    }

    /// Damage is the only problem whose description names collections.
    package func healthProblem(for visibility: DatabaseVisibility) -> String? {
        guard let problem = healthProblem() else { return nil }
        guard case .only = visibility else { return problem }
        return damageReport(for: visibility)?.description ?? problem
    }
}
