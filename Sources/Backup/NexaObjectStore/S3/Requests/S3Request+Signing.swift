import Glibc

extension S3Request {
    /// Adds the headers of AWS Signature Version 4. All headers are signed, and must include
    /// `x-amz-content-sha256`.
    package mutating func sign(_ configuration: S3Configuration, at seconds: Int64) {
        let credentials: S3Credentials = configuration.credentials
        let address: Substring = url(configuration).drop { $0 != "/" }.dropFirst(2)
        let host: Substring = address.prefix { $0 != "/" }
        let path: Substring = address[host.endIndex...].prefix { $0 != "?" }
        let defaultPort: String = configuration.bucketURL.hasPrefix("https") ? ":443" : ":80"
        let time: String = Self.timestamp(seconds)
        headers["host"] = String(host.hasSuffix(defaultPort) ? host.dropLast(defaultPort.count) : host)
        headers["x-amz-date"] = time
        headers["x-amz-security-token"] = credentials.sessionToken

        let sorted: [(key: String, value: String)] = headers.sorted { $0.key < $1.key }
        let names: String = sorted.map(\.key).joined(separator: ";")
        let lines: String = sorted.map { "\($0.key):\($0.value.split(separator: " ").joined(separator: " "))\n" }.joined()
        let canonical: [String] = [
            method, String(path), String(address[path.endIndex...].dropFirst()), lines, names, headers["x-amz-content-sha256"]!,
        ]
        let scope: [String] = [String(time.prefix(8)), configuration.region, "s3", "aws4_request"]
        let digest: String = Text.hex(Digest.sha256(Array(canonical.joined(separator: "\n").utf8)))
        let text: String = "AWS4-HMAC-SHA256\n\(time)\n\(scope.joined(separator: "/"))\n\(digest)"
        let signature: [UInt8] = (scope + [text]).reduce(Array("AWS4\(credentials.secretKey)".utf8)) {
            Digest.hmacSHA256($1, key: $0)
        }
        headers["authorization"] =
            "AWS4-HMAC-SHA256 Credential=\(credentials.accessKey)/\(scope.joined(separator: "/")), "
            + "SignedHeaders=\(names), Signature=\(Text.hex(signature))"
    }

    private static func timestamp(_ seconds: Int64) -> String {
        var (time, fields): (time_t, tm) = (time_t(seconds), tm())
        gmtime_r(&time, &fields)
        var text: [UInt8] = [UInt8](repeating: 0, count: 32)
        let count: Int = strftime(&text, 32, "%Y%m%dT%H%M%SZ", &fields)
        return String(decoding: text[..<count], as: UTF8.self)
    }
}
