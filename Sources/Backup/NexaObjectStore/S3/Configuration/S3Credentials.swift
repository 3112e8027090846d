/// An access key from the environment or a profile, or the temporary key of a `WebIdentity`.
package struct S3Credentials: Equatable, Sendable, CustomStringConvertible {
    /// Ways to obtain credentials that are refused, because a fallback would act as someone else.
    private static let unsupportedSettings: [String] = ["role_arn", "sso_session", "sso_start_url", "credential_process"]

    /// With `identity`, empty until the role is assumed.
    package var accessKey: String = ""
    package var secretKey: String = ""
    package var sessionToken: String?
    package var identity: WebIdentity?
    /// Where they were found, for messages.
    package private(set) var description: String

    /// As with the AWS CLI's `--profile`, a profile in the URL overrides keys in the environment.
    init(profile: AWSProfile, isProfileExplicit: Bool, source: any ConfigurationSource) throws(ObjectStores.Misconfiguration) {
        var names: [String] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"]
        var values: [String?] = names.map { source.variable($0).map { Text.trimmed($0) } }
        if !isProfileExplicit, values[0] != nil || values[1] != nil {
            description = "the environment"
        } else {
            description = "the AWS profile '\(profile.name)'"
            if let file = profile.settings["web_identity_token_file"] {
                try assume(profile.settings["role_arn"], tokenFile: file, as: profile.settings["role_session_name"])
                return
            }
            if let setting = Self.unsupportedSettings.first(where: { profile.settings[$0] != nil }) {
                throw .init("\(description) uses \(setting), which is not supported; use a profile with an access key")
            }
            names = names.map { $0.lowercased() }
            values = names.map { profile.settings[$0] }
        }
        guard values[0] != nil || values[1] != nil else {
            if !isProfileExplicit, let file = source.variable("AWS_WEB_IDENTITY_TOKEN_FILE") {
                description = "the environment"
                try assume(source.variable("AWS_ROLE_ARN"), tokenFile: file, as: source.variable("AWS_ROLE_SESSION_NAME"))
                return
            }
            let variables: String = isProfileExplicit ? "" : "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
            throw .init("no S3 credentials: \(variables)add an access key to \(description) in \(profile.files)")
        }
        guard let access = values[0], let secret = values[1] else {
            throw .init("\(description) has no \(names[values[0] == nil ? 0 : 1])")
        }
        for case (let name, let value?) in zip(names, values) where !Self.isValid(value) {
            throw .init("\(name) in \(description) is blank or has characters other than printable ASCII")
        }
        (accessKey, secretKey, sessionToken) = (access, secret, values[2])
    }

    private mutating func assume(_ role: String?, tokenFile: String, as name: String?) throws(ObjectStores.Misconfiguration) {
        guard let role else { throw .init("\(description) has a web identity token, but no AWS_ROLE_ARN or role_arn") }
        identity = WebIdentity(tokenFile: tokenFile, role: Text.trimmed(role), sessionName: name ?? "nexadb")
        description = "the role \(Text.trimmed(role))"
    }

    /// Whether the text can be sent in a header.
    static func isValid(_ text: String) -> Bool { !text.isEmpty && text.utf8.allSatisfy { (0x20...0x7E).contains($0) } }

    /// Removes the secrets from text that a server sent.
    func redacting(_ text: String) -> String {
        [secretKey, sessionToken].compactMap { $0 }.reduce(text) { $0.replacing($1, with: "[redacted]") }
    }
}
