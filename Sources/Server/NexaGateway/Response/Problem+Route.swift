/// Errors about a path, or about a method that a path does not support.

import HTTPTypes

extension Problem {
    init(_ failure: Route.Failure) {
        switch failure {
        case .badEncoding: self.init(.badRequest, "The path is not percent-encoded UTF-8")
        case .unknown: self.init(.notFound, "No route matches this path")
        case .emptyPart:
            self.init(
                .badRequest,
                "A part of the path is empty, where a name or an id is needed. Clients take '.' and '..' out of paths: for such ids "
                    + "there is /document?collection=C&id=ID")
        }
    }

    /// `route` does not support `method`.
    static func notAllowed(_ method: HTTPRequest.Method, at route: Route) -> Problem {
        var detail = "Method \(method.rawValue) is not allowed here"
        if case .documents = route, method == .delete {
            detail = "A document is deleted by .../documents/ID, a collection by its own path, which ends with its name"
        }
        var problem = Problem(.methodNotAllowed, detail)
        problem.fields[.allow] = route.allow
        return problem
    }
}

extension Route {
    /// The header `Allow`.
    var allow: String { (methods + [.options]).map(\.rawValue).joined(separator: ", ") }
}
