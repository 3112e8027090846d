package enum HostText {
    /// Returns `host` as it is written before `:PORT`, with an IPv6 address in brackets.
    package static func bracketed(_ host: String) -> String { host.contains(":") ? "[\(host)]" : host }
}
