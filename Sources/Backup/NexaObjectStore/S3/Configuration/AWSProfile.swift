import NexaSystem

/// The selected profile of the shared AWS files. The credentials file overrides the config file.
struct AWSProfile {
    let name: String
    /// Includes the settings of the profile's `services` section, as `services.s3.NAME`.
    let settings: [String: String]
    /// The files that were searched, for messages.
    let files: String

    /// A profile that is named, by `selected` or by `AWS_PROFILE`, has to exist.
    init(selected: String?, source: any ConfigurationSource) throws(ObjectStores.Misconfiguration) {
        let named: String? = selected ?? source.variable("AWS_PROFILE")
        name = named ?? "default"
        let credentialsPath: String? = Self.path("AWS_SHARED_CREDENTIALS_FILE", or: "~/.aws/credentials", source)
        let configPath: String? = Self.path("AWS_CONFIG_FILE", or: "~/.aws/config", source)
        files = (credentialsPath ?? "~/.aws/credentials (HOME is not set)") + " or " + (configPath ?? "~/.aws/config")
        let config: [String: [String: String]] = try Self.sections(configPath, source)
        let layers: [[String: String]] = [
            name == "default" ? config[name] : nil, config["profile " + name], try Self.sections(credentialsPath, source)[name],
        ].compactMap { $0 }
        guard !layers.isEmpty || name == "default" else { throw .init("the AWS profile '\(name)' is not in \(files)") }
        var merged: [String: String] = [:]
        for layer in layers { merged.merge(layer) { $1 } }
        if let services = merged["services"] {
            guard let section = config["services " + services] else {
                throw .init("the AWS profile '\(name)' refers to the missing section [services \(services)]")
            }
            for (setting, value) in section { merged["services." + setting] = value }
        }
        settings = merged
    }

    private static func path(_ variable: String, or standard: String, _ source: any ConfigurationSource) -> String? {
        let path: String = source.variable(variable) ?? standard
        return path.hasPrefix("~/") ? source.variable("HOME").map { Path.join($0, String(path.dropFirst(2))) } : path
    }

    private static func sections(
        _ path: String?, _ source: any ConfigurationSource
    ) throws(ObjectStores.Misconfiguration) -> [String: [String: String]] {
        guard let path, let bytes = try source.file(path) else { return [:] }
        return try ProfileFile(bytes, path: path).sections
    }
}
