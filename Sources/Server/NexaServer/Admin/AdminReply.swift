/// What the admin port answers to a request: a pure decision over method, path and `Host`.

import NexaSettings

package struct AdminReply: Equatable {
    package var status: Int
    package var contentType = "text/plain; charset=utf-8"
    package var body: String
    /// The header `Allow`: the methods that are allowed, in an answer 405.
    package var allow: String? { status == 405 ? "GET, HEAD" : nil }

    private init(_ status: Int, _ body: String) {
        self.status = status
        self.body = body
    }

    /// - Parameter answersAnyHost: The port listens beyond loopback, where `Host` is whatever the network calls this machine.
    package init(method: String, path: String, hosts: [String], answersAnyHost: Bool = false, source: any AdminSource) {
        let (path, hosts) = Self.target(path, hosts)
        guard answersAnyHost || (hosts.count == 1 && Self.isLoopback(host: hosts[0])) else {
            self.init(403, "the Host header must be a loopback name\n")
            return
        }
        guard method == "GET" || method == "HEAD" else {
            self.init(405, "GET and HEAD only\n")
            return
        }
        switch path.prefix(while: { $0 != "?" }) {
        case "/metrics":
            self.init(200, source.metricsText())
            contentType = "text/plain; version=0.0.4; charset=utf-8"
        case "/health":
            if let healthProblem = source.healthProblem() { self.init(503, healthProblem + "\n") } else { self.init(200, "ok\n") }
        case "/readyz":
            if source.isReady() { self.init(200, "ready\n") } else { self.init(503, "not ready\n") }
        case "/leader":
            if source.isLeader() { self.init(200, "leader\n") } else { self.init(503, "not the leader\n") }
        case "/replica": self.init(replica: path, source: source)
        default: self.init(404, "available endpoints: /metrics, /health, /readyz, /leader and /replica\n")
        }
    }

    /// `/replica?lag=500ms`: a follower that is not more than so far behind; without `lag` any that follows.
    private init(replica path: String, source: any AdminSource) {
        guard !source.isDamaged() else {
            self.init(503, "a table is damaged\n")
            return
        }
        guard let staleness = source.stalenessMilliseconds() else {
            self.init(503, "not a follower, or no contact with the leader yet\n")
            return
        }
        for part in path.drop(while: { $0 != "?" }).dropFirst().split(separator: "&") where part.hasPrefix("lag=") {
            guard let limit = TimeLimit(parsing: String(part.dropFirst(4))) else {
                self.init(400, "lag must be a duration such as 500ms or 2s\n")
                return
            }
            guard limit.isOff || staleness <= limit.milliseconds else {
                self.init(503, "up to \(staleness) ms behind\n")
                return
            }
        }
        self.init(200, "follower, up to \(staleness) ms behind\n")
    }

    /// A target in absolute form, `http://HOST/PATH`, names its host itself (RFC 9112, 3.2.2).
    private static func target(_ text: String, _ hosts: [String]) -> (path: String, hosts: [String]) {
        guard hosts.count < 2, text.first != "/", let scheme = text.firstRange(of: "://") else { return (text, hosts) }
        let rest = text[scheme.upperBound...]
        let host = rest.prefix { $0 != "/" && $0 != "?" }
        return (String(rest[host.endIndex...]), [String(host)])
    }

    private static func isLoopback(host: String) -> Bool {
        let name: Substring
        if host.hasPrefix("[") {
            name = host.prefix { $0 != "]" }.dropFirst()
        } else {
            name = host.prefix { $0 != ":" }
        }
        return ServerConfiguration.isLoopback(name.lowercased())
    }
}
