import NexaWire

/// One call of the S3 API, and how to judge its response.
package struct S3Request {
    package var method: String
    /// Relative to the store; nil for a request to the bucket.
    package var key: String?
    package var query: [String: String]
    package var headers: [String: String] = [:]
    /// The root element of a successful response; nil if its body is not XML.
    package var resultElement: String?
    /// Error codes that the caller handles.
    package var expectedCodes: Set<String> = []
    /// Enough for a page of 1,000 keys of the greatest length.
    var responseByteCountMax: Int = 8 << 20
    /// The limit for one attempt, in which a part can be sent at 10 KiB/s.
    var timeoutSeconds: Double = 900
    var isRetried: Bool = true
    /// Ends the request in place of the store's own cancellation.
    var cancellation: Cancellation?
    /// Asked before each attempt for a reason not to make it.
    var fence: (() -> S3Failure?)?

    package init(_ method: String, key: String?, query: [String: String] = [:]) {
        self.method = method
        self.key = key
        self.query = query
    }

    /// In the canonical form of SigV4: encoded once, parameters sorted, each with its `=`.
    package func url(_ configuration: S3Configuration) -> String {
        var url: String = configuration.bucketURL
        if let key { url += "/" + PercentCoding.encode(configuration.url.prefix + key, keeping: "/") }
        if url.count(where: { $0 == "/" }) == 2 { url += "/" }
        let parameters: [String] = query.sorted { $0.key < $1.key }.map { $0.key + "=" + PercentCoding.encode($0.value) }
        return parameters.isEmpty ? url : url + "?" + parameters.joined(separator: "&")
    }
}
