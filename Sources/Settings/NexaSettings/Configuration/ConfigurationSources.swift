/// Merges the three sources of settings: flags win over `NEXADB_*` variables, which win over the file.
///
/// The file holds `name = value` lines (`ConfigurationLine`).
/// A name that is not in `Setting.all`, in any source, is an error: a misspelled limit must not be silently absent.

import Glibc

package enum ConfigurationSources {
    /// What a node with these flags would run with, in this process's environment.
    /// - Parameters:
    ///   - config: The file that `--config` names.
    ///   - process: The id of the process whose memory limit applies.
    package static func gathered(
        flags: [(name: String, text: String)], config: String?, process: String = "self"
    ) throws(ConfigurationError) -> ServerConfiguration {
        let environment = ProcessSetup.environment()
        var file: (path: String, content: String)?
        if let path = config ?? environment[configVariable] { file = (path, try TextFile.read(path)) }
        return try merge(flags: flags, environment: environment, file: file, memoryLimit: MemoryLimit(process: process))
    }

    /// - Parameters:
    ///   - flags: name and text, in the order given.
    ///   - environment: all variables of the process; those beginning with `NEXADB_` are settings.
    ///   - file: path and content of the configuration file.
    package static func merge(
        flags: [(name: String, text: String)], environment: [String: String], file: (path: String, content: String)?,
        memoryLimit: MemoryLimit? = nil
    ) throws(ConfigurationError) -> ServerConfiguration {
        var configuration = ServerConfiguration()
        // The source that set each name last: 0 the file, 1 the environment, 2 a flag.
        var given: [String: Int] = [:]
        if let file {
            for line in try parse(file.content, path: file.path) {
                try line.setting.apply(line.text, to: &configuration, source: "\(file.path):\(line.number)")
                given[line.setting.name] = 0
            }
        }
        for (variable, text) in environment.sorted(by: { $0.key < $1.key })
        where variable.hasPrefix("NEXADB_") && !otherVariables.contains(variable) {
            guard let setting = Setting.all.first(where: { $0.variable == variable }) else {
                throw ConfigurationError(
                    "environment: there is no setting \(variable)\(suggestion(for: variable, in: Setting.variable(of:)))")
            }
            // Docker's `--env-file` leaves quotes and a line's end from Windows where systemd's EnvironmentFile takes them away.
            try setting.apply(ConfigurationLine.bare(text), to: &configuration, source: "environment \(variable)")
            given[setting.name] = 1
        }
        for flag in flags {
            guard let setting = Setting.named(flag.name) else {
                throw ConfigurationError("there is no flag --\(flag.name)\(suggestion(for: flag.name))")
            }
            try setting.apply(flag.text, to: &configuration, source: "--\(flag.name)")
            given[setting.name] = 2
        }
        try configuration.validate()
        // A printed configuration has the default `tls-mode = require` beside `tls-cert = off`.
        if configuration.tlsCertificate == nil, given["tls-mode"] ?? -1 > given["tls-cert"] ?? -1 {
            throw ConfigurationError("tls-mode require needs tls-cert and tls-key: without them the node would serve plaintext")
        }
        configuration.deriveMemoryDefaults(given: Set(given.keys), limit: memoryLimit)
        return configuration
    }

    /// Names the configuration file itself, in place of `--config`.
    package static let configVariable = "NEXADB_CONFIG"

    /// Variables that are no settings of a node: the file's name, and what only the tools and scripts read.
    private static let otherVariables: Set<String> = [
        configVariable, "NEXADB_BIN", "NEXADB_HISTORY", "NEXADB_USER", "NEXADB_PASSWORD", "NEXADB_TLS", "NEXADB_TLS_AUTHORITY",
        "NEXADB_TLS_CLIENT_CERT", "NEXADB_TLS_CLIENT_KEY", "NEXADB_URI",
    ]

    /// All settings as a file that `merge` reads back.
    package static func print(_ configuration: ServerConfiguration) -> String {
        // Programs read these lines as the first release aligned them; longer names stand out.
        let width = 25
        return Setting.all.map { setting in
            let gap = String(repeating: " ", count: max(0, width - setting.name.count))
            let origin: String? = setting.name == "memory" ? configuration.memoryOrigin : nil
            let comment: String = origin.map { "# memory is \($0)\n" } ?? ""
            return comment + "\(setting.name)\(gap) = \(ConfigurationLine.written(setting.text(in: configuration)))\n"
        }.joined()
    }

    private static func parse(
        _ content: String, path: String
    ) throws(ConfigurationError) -> [(number: Int, setting: Setting, text: String)] {
        var rows: [(number: Int, setting: Setting, text: String)] = []
        for (index, line) in content.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
            let place = "\(path):\(index + 1)"
            let row: ConfigurationLine?
            do throws(ConfigurationLine.Failure) {
                row = try ConfigurationLine(line)
            } catch {
                throw ConfigurationError("\(place): \(error.rawValue)")
            }
            guard let row else { continue }
            guard let setting = Setting.named(row.name) else {
                throw ConfigurationError("\(place): there is no setting '\(row.name)'\(suggestion(for: row.name))")
            }
            rows.append((index + 1, setting, row.value))
        }
        return rows
    }

    /// ` (did you mean …?)` when one known name is at most two edits away, or the advice for a removed one.
    private static func suggestion(for name: String, in spelling: (String) -> String = { $0 }) -> String {
        if let removed = Setting.removed.first(where: { spelling($0.name) == name }) { return " any more: \(removed.advice)" }
        let near = Setting.all.map { (editDistance(name, spelling($0.name)), spelling($0.name)) }.min { $0.0 < $1.0 }
        guard let near, near.0 <= 2 else { return "" }
        return " (did you mean \(near.1)?)"
    }

    private static func editDistance(_ a: String, _ b: String) -> Int {
        let a = Array(a.utf8)
        let b = Array(b.utf8)
        var row = Array(0...b.count)
        for i in 0..<a.count {
            var diagonal = row[0]
            row[0] = i + 1
            for j in 0..<b.count {
                let cost = min(row[j] + 1, row[j + 1] + 1, diagonal + (a[i] == b[j] ? 0 : 1))
                diagonal = row[j + 1]
                row[j + 1] = cost
            }
        }
        return row[b.count]
    }
}
