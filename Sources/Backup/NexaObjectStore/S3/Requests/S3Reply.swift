/// A response that ends the retries of a request: a success, or an error that the caller expects.
package struct S3Reply: Sendable {
    package let response: HTTPResponse
    /// The request's `resultElement`.
    package private(set) var result: XMLTree?
    /// One of the request's `expectedCodes`; nil on success.
    package private(set) var errorCode: String?

    package var etag: String? { response.headers["etag"].flatMap { $0.isEmpty ? nil : $0 } }

    package init(_ response: HTTPResponse, to request: S3Request, configuration: S3Configuration) throws(S3Failure) {
        self.response = response
        var error: XMLTree?
        if !(200..<300).contains(response.status) {
            error = try? XMLTree.parse(response.body)
        } else if let element = request.resultElement {
            // S3 reports a late failure, and a key that it could not delete, with the status 200.
            let root: XMLTree = try Self.parse(response.body, configuration)
            error = root.name == "Error" ? root : root.children.first { $0.name == "Error" && $0["Code"] != "NoSuchKey" }
            guard error != nil || root.name == element else { throw Self.foreign(configuration) }
            if error == nil {
                result = root
                return
            }
        } else {
            guard response.extent != nil else { throw S3Failure(.transient, "the body does not match its Content-Range") }
            guard request.method == "DELETE" || etag != nil else { throw Self.foreign(configuration) }
            return
        }
        let failure = S3Failure(response, error: error, configuration: configuration)
        guard request.expectedCodes.contains(failure.code) else { throw failure }
        errorCode = failure.code
    }

    private static func parse(_ body: [UInt8], _ configuration: S3Configuration) throws(S3Failure) -> XMLTree {
        do throws(XMLTree.Failure) {
            return try XMLTree.parse(body)
        } catch {
            throw error == .truncated ? S3Failure(.transient, "the response is incomplete") : foreign(configuration)
        }
    }

    private static func foreign(_ configuration: S3Configuration) -> S3Failure {
        S3Failure(.permanent, "\(configuration.bucketURL) does not answer like S3: check the endpoint")
    }
}
