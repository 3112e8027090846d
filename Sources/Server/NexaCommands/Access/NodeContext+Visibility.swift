// The node's metrics and health for a client from whom databases may be hidden.

import NexaAccess

extension NodeContext {
    /// Filters the finished text, so that it covers every metric with a `database` label.
    package func metricsText(for visibility: DatabaseVisibility) -> String {
        let text = metricsText()
        guard case .only = visibility else { return text }
        let lines = text.split(omittingEmptySubsequences: false) { $0 == "\n" }.filter { (line: Substring) in
            // Quotes within label values are escaped, and a database name has none.
            guard let label = line.firstRange(of: "database=\"") else { return true }
            return visibility.shows(String(line.suffix(from: label.upperBound).prefix { $0 != "\"" }))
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
