import NexaObjectStore

/// Variables and files in memory. `HOME` is `/home`.
struct FakeConfigurationSource: ConfigurationSource {
    static let keys: [String: String] = ["AWS_ACCESS_KEY_ID": "env-id", "AWS_SECRET_ACCESS_KEY": "env-secret"]

    var variables: [String: String] = keys
    var credentials: String?
    var config: String?

    func variable(_ name: String) -> String? { name == "HOME" ? "/home" : variables[name] }

    func file(_ path: String) -> [UInt8]? {
        ["/home/.aws/credentials": credentials, "/home/.aws/config": config][path]?.map { Array($0.utf8) }
    }

    func configuration(_ url: String = "s3://bucket/path") throws(ObjectStores.Misconfiguration) -> S3Configuration {
        try S3Configuration(S3URL(url), source: self)
    }

    /// Why the configuration is refused, or empty.
    func problem(_ url: String = "s3://bucket/path") -> String {
        do throws(ObjectStores.Misconfiguration) { _ = try configuration(url) } catch { return error.description }
        return ""
    }
}
