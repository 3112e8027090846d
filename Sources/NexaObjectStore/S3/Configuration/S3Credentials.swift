/// An access key. It comes from the environment or from a profile, never from a network service.
package struct S3Credentials: Equatable, Sendable, CustomStringConvertible {
    /// Ways to obtain credentials that are refused, because a fallback would act as someone else.
    private static let unsupportedSettings: [String] = [
        "role_arn", "web_identity_token_file", "sso_session", "sso_start_url", "credential_process",
    ]

    package let accessKey: String
    package let secretKey: String
    package let sessionToken: String?
    /// Where they were found, for messages.
    package let description: String

    /// As with the AWS CLI's `--profile`, a profile in the URL overrides keys in the environment.
    init(profile: AWSProfile, isProfileExplicit: Bool, source: any ConfigurationSource) throws(ObjectStores.Misconfiguration) {
        var names: [String] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"]
        var values: [String?] = names.map { source.variable($0).map { Text.trimmed($0) } }
        if !isProfileExplicit, values[0] != nil || values[1] != nil {
            description = "the environment"
        } else {
            description = "the AWS profile '\(profile.name)'"
            if let setting = Self.unsupportedSettings.first(where: { profile.settings[$0] != nil }) {
                throw .init("\(description) uses \(setting), which is not supported; use a profile with an access key")
            }
            names = names.map { $0.lowercased() }
            values = names.map { profile.settings[$0] }
        }
        guard values[0] != nil || values[1] != nil else {
            let variables: String = isProfileExplicit ? "" : "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
            throw .init("no S3 credentials: \(variables)add an access key to \(description) in \(profile.files)")
        }
        guard let access = values[0], let secret = values[1] else {
            throw .init("\(description) has no \(names[values[0] == nil ? 0 : 1])")
        }
        for case (let name, let value?) in zip(names, values) where value.isEmpty || !value.utf8.allSatisfy(Self.isPrintable) {
            throw .init("\(name) in \(description) is blank or has characters other than printable ASCII")
        }
        (accessKey, secretKey, sessionToken) = (access, secret, values[2])
    }

    private static func isPrintable(_ byte: UInt8) -> Bool { (0x20...0x7E).contains(byte) }

    /// Removes the secrets from text that a server sent.
    func redacting(_ text: String) -> String {
        [secretKey, sessionToken].compactMap { $0 }.reduce(text) { $0.replacing($1, with: "[redacted]") }
    }
}
