/// What web pages of another origin may do (CORS): nothing, unless the node's settings allow an origin.
///
/// Browsers prevent such pages from reading answers. The gateway prevents them from writing: a browser sends some requests of a
/// page without asking the server first, for example a body without a type, but always with the header `Origin`.

import HTTPTypes

package struct CrossOrigin: Sendable {
    /// The allowed origin, or `*` for all; nil: none.
    let allowed: String?
    /// The headers for every response.
    private(set) var fields = HTTPFields()

    package init(allowed: String?) {
        self.allowed = allowed
        guard let allowed else { return }
        fields[.accessControlAllowOrigin] = allowed
        fields[.accessControlExposeHeaders] =
            "ETag, Location, Link, Retry-After, X-Request-Id, X-Nexa-Token, X-Nexa-Role, X-Nexa-Slow-Down, X-Nexa-Warning, "
            + "X-Nexa-Count, X-Nexa-Note"
        if allowed != "*" { fields[.vary] = "Origin" }
    }

    /// Whether a page from `origin` may change data at `authority`.
    ///
    /// `site` is the browser's own comparison (`Sec-Fetch-Site`), which a page cannot set. It includes
    /// the scheme and stays true behind a proxy that rewrites `Host`. Browsers send it only to HTTPS
    /// and loopback addresses; without it, the origin must name the host.
    package func accepts(origin: String?, authority: String?, site: String? = nil) -> Bool {
        guard let origin, allowed != "*", origin != allowed else { return true }
        if let site { return site == "same-origin" || site == "none" }
        guard let authority, let scheme = origin.firstRange(of: "://") else { return false }
        return origin[scheme.upperBound...].lowercased() == authority.lowercased()
    }

    func check(_ request: Request) throws(Problem) {
        if request.method == .get || request.method == .head { return }
        guard accepts(origin: request.headers[.origin], authority: request.head.authority, site: request.headers[.fetchSite])
        else {
            throw Problem(.forbidden, "This origin is not allowed by CORS (http-cors-origin sets the allowed origin)")
        }
    }

    /// The answer to OPTIONS. A browser sends this request before those of a page of another origin, and sends none of them
    /// unless the answer allows it.
    func options(of route: Route) -> Answer {
        var answer = Answer(status: 204, fields: [.allow: route.allow])
        if route.methods.contains(.patch) { answer.fields[.acceptPatch] = MediaType.patches }
        guard allowed != nil else { return answer }
        answer.fields[.accessControlAllowMethods] = route.methods.map(\.rawValue).joined(separator: ", ")
        answer.fields[.accessControlAllowHeaders] =
            "Authorization, Content-Type, If-Match, If-None-Match, Idempotency-Key, Prefer, X-API-Key, X-Request-Id, "
            + "traceparent, tracestate, Last-Event-ID, "
            + "X-Nexa-Database, X-Nexa-After, X-Nexa-Read-Concern, X-Nexa-Max-Staleness-Ms, X-Nexa-Wait-Ms, X-Nexa-Timeout-Ms, "
            + "X-Nexa-W, X-Nexa-Wtimeout-Ms, X-Nexa-Durability, X-Requested-With"
        answer.fields[.accessControlMaxAge] = "600"
        return answer
    }
}
