/// Why one attempt failed.
package struct S3Failure: Error, Equatable, Sendable {
    package enum Kind: Sendable {
        /// No connection was established.
        case unreachable
        case transient
        /// Other credentials may succeed.
        case unauthorized
        case permanent
        case cancelled
    }

    private static let transientCodes: Set<String> = [
        "BadDigest", "ConditionalRequestConflict", "IncompleteBody", "InternalError", "OperationAborted", "RequestTimeout",
        "ServiceUnavailable", "SlowDown", "Throttling", "XAmzContentSHA256Mismatch",
    ]
    private static let transientStatuses: Set<Int> = [408, 429, 500, 502, 503, 504]
    private static let credentialCodes: Set<String> = ["ExpiredToken", "InvalidToken", "TokenRefreshRequired"]
    /// Statuses that mean one thing, whatever the body says. 404 is not among them: it may be the
    /// key, the bucket, or a server that is not S3.
    private static let codesByStatus: [Int: String] = [412: "PreconditionFailed", 416: "InvalidRange", 501: "NotImplemented"]

    package let kind: Kind
    /// S3's error code, or empty.
    package var code: String = ""
    package var reason: String

    package init(_ kind: Kind, _ reason: String) {
        self.kind = kind
        self.reason = reason
    }

    /// `error` is the `<Error>` element of the response, if it has one.
    init(_ response: HTTPResponse, error: XMLTree?, configuration: S3Configuration) {
        code = Self.codesByStatus[response.status] ?? error?["Code"] ?? ""
        let isLateError: Bool = response.status == 200 && code.isEmpty
        if Self.transientCodes.contains(code) || Self.transientStatuses.contains(response.status) || isLateError {
            kind = .transient
        } else {
            kind = [401, 403].contains(response.status) || Self.credentialCodes.contains(code) ? .unauthorized : .permanent
        }
        let key: String? = response.status == 200 ? error?["Key"] : nil
        let parts: [String] = ["HTTP \(response.status)", code, key, error?["Message"]].compactMap { $0 }.filter { !$0.isEmpty }
        let answer = String(configuration.credentials.redacting(parts.joined(separator: ": ")).prefix(400))
        let advice: String = Self.advice(code, kind, response, error, configuration).map { $0.prefix(400) + "; " } ?? ""
        reason = Text.oneLine(advice + "the server said " + answer)
    }

    private static func advice(
        _ code: String, _ kind: Kind, _ response: HTTPResponse, _ error: XMLTree?, _ configuration: S3Configuration
    ) -> String? {
        if let region = error?["Region"] ?? response.headers["x-amz-bucket-region"], !region.isEmpty,
            region != configuration.region, (300...400).contains(response.status)
        {
            return "the bucket is in the region \(region), not \(configuration.region): set AWS_REGION or ?region=\(region)"
        }
        if (300..<400).contains(response.status) {
            let target: String = error?["Endpoint"] ?? String(response.headers["location"]?.prefix { $0 != "?" } ?? "elsewhere")
            return "the server redirects to \(target), and redirects are not followed: correct the endpoint or the region"
        }
        switch code {
        case "NoSuchBucket": return "the bucket '\(configuration.url.bucket)' does not exist at \(configuration.bucketURL)"
        case "SignatureDoesNotMatch": return "the secret access key from \(configuration.credentials) is wrong"
        case "InvalidAccessKeyId":
            return "\(configuration.bucketURL) does not know the access key from \(configuration.credentials)"
        case "RequestTimeTooSkewed": return "this machine's clock differs too much from the server's"
        case _ where kind == .unauthorized: return "the credentials from \(configuration.credentials) were refused"
        case "" where kind == .permanent: return "\(configuration.bucketURL) does not answer like S3: check the endpoint"
        default: return nil
        }
    }
}
