/// The paths of the web console. They are tried only for a path that the API does not have, and need
/// no login: the files are the same on every node, and the console gets its data from the API.

import HTTPTypes

package enum ConsoleRoute: Equatable, Sendable {
    /// Redirects to the console.
    case entrance
    /// Browsers request `/favicon.ico` unasked, and log a 404 as an error.
    case favicon
    /// A key of `ConsoleFile.all`.
    case file(String)

    /// The label in the metrics.
    static let name: StaticString = "/console"
    static let directory: String = "/console/"

    /// The page may load only its own files and connect only to its own origin, and cannot turn a
    /// string into markup or script.
    private static let contentSecurityPolicy: String =
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
        + "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

    /// The root redirects only a client that asks for HTML; to programs it is an unknown path.
    package init?(path: String, method: HTTPRequest.Method, accept: String?) {
        guard method == .get || method == .head else { return nil }
        switch path {
        case "/" where Acceptance(accept).names("text/html"), "/console": self = .entrance
        case "/favicon.ico": self = .favicon
        case Self.directory: self = .file("index.html")
        case _ where path.hasPrefix(Self.directory): self = .file(String(path.dropFirst(Self.directory.count)))
        default: return nil
        }
    }

    func answer(_ headers: RequestHeaders) throws(Problem) -> Answer {
        switch self {
        // The location is relative, so it is also right behind a proxy that adds a path prefix.
        case .entrance: Answer(status: 302, fields: [.location: String(Self.directory.dropFirst())])
        case .favicon: Answer(status: 204)
        case .file(let path): try Self.answer(file: path, headers)
        }
    }

    private static func answer(file path: String, _ headers: RequestHeaders) throws(Problem) -> Answer {
        guard let file = ConsoleFile.all[path] else { throw Problem(.notFound, "The console has no such file") }
        // `no-cache` revalidates each use, so a page never mixes cached files with an upgraded node's.
        // With `no-referrer`, browsers would send `Origin: null` in some same-origin requests.
        var answer = Answer(
            status: 304,
            fields: [
                .cacheControl: "no-cache", .contentSecurityPolicy: contentSecurityPolicy, .referrerPolicy: "same-origin",
            ])
        answer.revision = file.hash
        if headers[.ifNoneMatch].flatMap(EntityTag.Condition.init)?.matches(file.hash) == true { return answer }
        answer.status = 200
        answer.type = file.mediaType ?? "application/octet-stream"
        answer.body = .bytes(file.bytes)
        return answer
    }
}
