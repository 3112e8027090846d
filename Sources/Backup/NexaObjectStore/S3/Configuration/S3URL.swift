import NexaWire

/// `s3://bucket/path?name=value&...`. The path is literal, as it is for the AWS CLI; the values of
/// parameters are percent-decoded. Errors quote no value, because it may be a misplaced secret.
package struct S3URL: Equatable, Sendable {
    package enum Parameter: String, CaseIterable, Sendable {
        case endpoint, region, profile
        case addressingStyle = "addressing-style"
        case conditionalWrites = "conditional-writes"
    }

    package let bucket: String
    /// Empty, or the path with a slash at its end and none at its start.
    package let prefix: String
    package let parameters: [Parameter: String]

    package var location: String { "s3://" + bucket + ("/" + prefix).dropLast() }

    package init(_ text: String) throws(ObjectStores.Misconfiguration) {
        let scheme: String = text.prefix { $0 != ":" }.lowercased()
        guard scheme == "s3" else {
            let hint: String = scheme.hasPrefix("http") ? "; give the server as s3://BUCKET/PATH?endpoint=URL" : ""
            throw .init("the scheme '\(scheme)' is not supported: a repository is a directory or s3://BUCKET/PATH" + hint)
        }
        guard text.dropFirst(3).hasPrefix("//") else { throw .init("an S3 URL has the form s3://BUCKET/PATH") }
        let address: Substring = text.dropFirst(5).prefix { $0 != "?" }
        bucket = String(address.prefix { $0 != "/" })
        guard !bucket.contains(":"), !bucket.contains("@") else {
            throw .init(
                "an S3 URL starts with the bucket and has no credentials, host or port; "
                    + "use AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and ?endpoint=URL")
        }
        guard !bucket.isEmpty, !bucket.hasPrefix("."), Text.isAlphanumeric(bucket, or: ".-_") else {
            throw .init("an S3 URL needs a bucket name of letters, digits, dots and hyphens: s3://BUCKET/PATH")
        }
        let names: [Substring] = address.dropFirst(bucket.count).split(separator: "/")
        guard !names.contains("."), !names.contains(".."), !address.utf8.contains(where: { $0 < 0x20 }) else {
            throw .init("the path of an S3 URL cannot contain '.', '..' or control characters")
        }
        prefix = names.map { $0 + "/" }.joined()
        parameters = try Self.parse(query: text[address.endIndex...].dropFirst())
    }

    private static func parse(query: Substring) throws(ObjectStores.Misconfiguration) -> [Parameter: String] {
        var parameters: [Parameter: String] = [:]
        for item in query.split(separator: "&") {
            guard let (name, encoded) = Text.pair(item, separator: "=") else {
                throw .init("a parameter of the S3 URL does not have the form NAME=VALUE")
            }
            guard let parameter = Parameter(rawValue: name) else {
                let known: String = Parameter.allCases.map(\.rawValue).joined(separator: ", ")
                throw .init("the S3 URL has the unknown parameter '\(name)'; known are \(known)")
            }
            guard let value = PercentCoding.decode(Substring(encoded)), !value.isEmpty else {
                throw .init("the parameter '\(name)' of the S3 URL is empty or has an invalid % escape")
            }
            guard parameters.updateValue(value, forKey: parameter) == nil else {
                throw .init("the S3 URL has the parameter '\(name)' twice")
            }
        }
        return parameters
    }
}
