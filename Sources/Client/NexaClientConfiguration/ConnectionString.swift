import NexaWire

/// Parses `nexadb://user:password@host:port,host:port/database?option=value`, or `nexadbs://` for TLS. The rules are in
/// docs/reference/connection-strings.md; clients/conformance/uris.json has the test cases.
package struct ConnectionString: Sendable {
    package var configuration: ClientConfiguration
    /// Warnings about options that are dangerous.
    package private(set) var warnings: [String] = []
    /// The options of the address in their order, percent-decoded.
    package private(set) var options: [(name: String, value: String)] = []

    package init(_ text: String) throws(AddressError) {
        var rest = Self.trimmed(text)
        let isSecure = try Self.takeScheme(&rest)
        guard !rest.contains("#") else { throw AddressError("a bare # (write %23)") }
        let (main, query) = Self.cut(rest, at: "?")
        let (authority, path) = Self.cut(main, at: "/")
        if !authority.contains("@"), path?.contains("@") == true || query?.prefix(while: { $0 != "=" }).contains("@") == true {
            throw AddressError("a bare / or ? in the user or the password (write %2F or %3F)")
        }
        let (user, hosts) = try Self.userAndHosts(authority)
        configuration = ClientConfiguration(hosts: try Self.hosts(hosts))
        configuration.tls = isSecure ? TLSSettings() : nil
        if let user {
            let (name, password) = Self.cut(user, at: ":")
            guard !name.isEmpty else { throw AddressError("the user is empty") }
            guard password?.contains(":") != true else { throw AddressError("a bare : in the password (write %3A)") }
            configuration.username = try Self.decode(name)
            if let password { configuration.password = try Self.decode(password) }
        }
        if let path, !path.isEmpty {
            let name = try Self.decode(path)
            guard NameSyntax.isValid(name) else { throw AddressError("the name of the database") }
            configuration.database = name
        }
        if let query { try takeOptions(query, isSecure: isSecure) }
    }

    /// Removes white space around the address: text that was pasted or read from a file often ends with a line break.
    private static func trimmed(_ text: String) -> Substring {
        func isSpace(_ character: Character) -> Bool { character.isWhitespace || character == "\u{FEFF}" }
        guard let last = text.lastIndex(where: { !isSpace($0) }) else { return "" }
        return text[...last].drop(while: isSpace)
    }

    private static func takeScheme(_ rest: inout Substring) throws(AddressError) -> Bool {
        for (scheme, isSecure) in [("nexadb://", false), ("nexadbs://", true)] where rest.lowercased().hasPrefix(scheme) {
            rest = rest.dropFirst(scheme.count)
            return isSecure
        }
        throw AddressError("the scheme must be nexadb:// or nexadbs://")
    }

    /// The text before the first `separator`, and the text after it; nil if there is no separator.
    private static func cut(_ text: Substring, at separator: Character) -> (Substring, Substring?) {
        guard let index = text.firstIndex(of: separator) else { return (text, nil) }
        return (text[..<index], text[text.index(after: index)...])
    }

    private static func userAndHosts(_ authority: Substring) throws(AddressError) -> (user: Substring?, hosts: Substring) {
        guard let at = authority.firstIndex(of: "@") else { return (nil, authority) }
        let hosts = authority[authority.index(after: at)...]
        guard !hosts.contains("@") else { throw AddressError("a bare @ in the user or the password (write %40)") }
        guard at != authority.startIndex else { throw AddressError("an @ without a user") }
        return (authority[..<at], hosts)
    }

    private static func hosts(_ text: Substring) throws(AddressError) -> [HostAddress] {
        var hosts: [HostAddress] = []
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            let host = try HostAddress(parsing: part)
            if !hosts.contains(host) { hosts.append(host) }
        }
        return hosts
    }

    /// Decodes percent escapes. A plus sign stays a plus sign.
    static func decode(_ text: Substring) throws(AddressError) -> String {
        guard let decoded = PercentCoding.decode(text) else {
            throw AddressError("an escape must be % and two hexadecimal digits, and spell UTF-8; write % itself as %25")
        }
        return decoded
    }

    // MARK: Options

    private mutating func takeOptions(_ query: Substring, isSecure: Bool) throws(AddressError) {
        for pair in query.split(separator: "&") {
            let (rawName, rawValue) = Self.cut(pair, at: "=")
            let name = try Self.decode(rawName)
            guard !name.isEmpty else { throw AddressError("an option without a name") }
            guard let rawValue, !rawValue.isEmpty else { throw AddressError("option \(name) has no value") }
            guard !options.contains(where: { $0.name == name }) else { throw AddressError("option \(name) is given twice") }
            let value = try Self.decode(rawValue)
            try configuration.apply(option: name, value, isSecure: isSecure)
            options.append((name, value))
        }
        // Whoever sets an option of TLS expects that the password is encrypted.
        for (name, value) in options where name.hasPrefix("tls") && name != "tls" {
            guard !options.contains(where: { $0 == ("tls", "false") }) else {
                throw AddressError("\(name) and tls=false contradict each other")
            }
            if configuration.tls == nil { configuration.tls = TLSSettings() }
            configuration.tls?.apply(option: name, value)
        }
        if options.contains(where: { $0.name == "tlsKeyFile" }) != options.contains(where: { $0.name == "tlsCertFile" }) {
            throw AddressError("tlsCertFile and tlsKeyFile must be given together")
        }
        if options.contains(where: { $0 == ("tlsInsecure", "true") }) {
            warnings.append("tlsInsecure: certificates are not verified")
        }
    }
}
