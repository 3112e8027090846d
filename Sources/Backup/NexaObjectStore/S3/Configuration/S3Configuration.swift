/// Where and as whom to send requests. Each setting comes from the URL, else from the environment,
/// else from the profile, as with the AWS CLI.
package struct S3Configuration: Sendable {
    package let url: S3URL
    package var credentials: S3Credentials
    package let region: String
    /// The URL of the bucket, without a slash at its end.
    package let bucketURL: String
    package let caBundle: String?
    package let attemptCountMax: Int?
    package let usesConditionalWrites: Bool

    package init(_ url: S3URL, source: any ConfigurationSource) throws(ObjectStores.Misconfiguration) {
        let profile: AWSProfile = try AWSProfile(selected: url.parameters[.profile], source: source)
        func setting(_ parameter: S3URL.Parameter?, _ variables: [String], _ settings: [String]) -> String? {
            let candidates: [String?] =
                [parameter.flatMap { url.parameters[$0] }] + variables.map(source.variable)
                + settings.map { profile.settings[$0] }
            return candidates.compactMap { $0 }.first.map { Text.trimmed($0) }
        }
        self.url = url
        credentials = try S3Credentials(profile: profile, isProfileExplicit: url.parameters[.profile] != nil, source: source)
        region = setting(.region, ["AWS_REGION", "AWS_DEFAULT_REGION"], ["region"]) ?? "us-east-1"
        guard (1...63).contains(region.count), Text.isAlphanumeric(region, or: "-_") else {
            throw .init("the S3 region must be a name such as eu-central-1")
        }
        bucketURL = try Self.bucketURL(
            url.bucket, region: region,
            endpoint: setting(
                .endpoint, ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"], ["services.s3.endpoint_url", "endpoint_url"]),
            style: setting(.addressingStyle, [], ["s3.addressing_style"]) ?? "auto")
        caBundle = setting(nil, ["AWS_CA_BUNDLE"], ["ca_bundle"])
        let attempts: String? = setting(nil, ["AWS_MAX_ATTEMPTS"], ["max_attempts"])
        attemptCountMax = attempts.flatMap { Int($0) }
        guard attempts == nil || attemptCountMax ?? 0 >= 1 else {
            throw .init("AWS_MAX_ATTEMPTS, or max_attempts in the AWS profile, must be a positive integer")
        }
        guard let isConditional = Bool(url.parameters[.conditionalWrites] ?? "true") else {
            throw .init("the parameter 'conditional-writes' of the S3 URL must be true or false")
        }
        usesConditionalWrites = isConditional
        guard credentials.identity != nil else { return }
        let sts: String =
            setting(nil, ["AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"], ["services.sts.endpoint_url", "endpoint_url"])
            ?? Self.endpoint(of: "sts", in: region)
        guard ["https://", "http://"].contains(where: sts.lowercased().hasPrefix), !sts.contains("@") else {
            throw .init("the STS endpoint must start with https:// or http://, and have no credentials")
        }
        credentials.identity?.endpoint = sts
    }

    private static func endpoint(of service: String, in region: String) -> String {
        "https://\(service).\(region).amazonaws.com" + (region.hasPrefix("cn-") ? ".cn" : "")
    }

    private static func bucketURL(
        _ bucket: String, region: String, endpoint: String?, style: String
    ) throws(ObjectStores.Misconfiguration) -> String {
        guard ["auto", "path", "virtual"].contains(style) else {
            throw .init("the S3 addressing style must be auto, path or virtual")
        }
        let address: String = endpoint ?? Self.endpoint(of: "s3", in: region)
        guard let scheme = ["https://", "http://"].first(where: address.lowercased().hasPrefix) else {
            throw .init("the S3 endpoint must start with https:// or http://")
        }
        var rest: Substring = address.dropFirst(scheme.count)
        while rest.hasSuffix("/") { rest.removeLast() }
        let host: Substring = rest.prefix { $0 != "/" }
        guard !host.isEmpty, Text.isAlphanumeric(host, or: ".-_:[]"), Text.isAlphanumeric(rest[host.endIndex...], or: "/.-_~")
        else { throw .init("the S3 endpoint must have the form https://HOST[:PORT][/PATH], without credentials or a query") }
        // AWS's wildcard certificate matches one label, and host names ignore case.
        let isLabel: Bool = Text.isAlphanumeric(bucket, or: "-") && bucket == bucket.lowercased()
        let isVirtual: Bool = style == "virtual" || (style == "auto" && endpoint == nil && isLabel)
        return isVirtual ? "\(scheme)\(bucket).\(rest)" : "\(scheme)\(rest)/\(bucket)"
    }
}
