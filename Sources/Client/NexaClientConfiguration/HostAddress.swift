/// The address at which a node listens. Hosts are compared in lower case, because host names ignore case. The zone of an IPv6
/// address names a network interface and keeps its case.
public struct HostAddress: Sendable, Hashable, CustomStringConvertible {
    public static let defaultPort = 6970

    public let host: String
    public let port: Int

    public init(host: String, port: Int = HostAddress.defaultPort) {
        let zone = host.firstIndex(of: "%") ?? host.endIndex
        self.host = host[..<zone].lowercased() + host[zone...]
        self.port = port
    }

    /// Parses `host`, `host:port` or `[ipv6]:port`, the forms in connection strings and in answers of nodes.
    package init(parsing text: Substring) throws(AddressError) {
        if text.first == "[" {
            guard let close = text.firstIndex(of: "]") else { throw AddressError("a bracket of a host is not closed") }
            let inside = text[text.index(after: text.startIndex)..<close]
            let address = inside.prefix { $0 != "%" }
            guard IPv6Text.isValid(address) else { throw AddressError("the host in brackets is not an IPv6 address") }
            let rest = text[text.index(after: close)...]
            guard rest.isEmpty || rest.first == ":" else { throw AddressError("unexpected text after the brackets of a host") }
            self.init(host: address + (try Self.zone(inside[address.endIndex...])), port: try Self.port(rest))
            return
        }
        let colon = text.firstIndex(of: ":") ?? text.endIndex
        let name = text[..<colon]
        guard !name.isEmpty else { throw AddressError("a host is empty") }
        guard name.utf8.allSatisfy(Self.isNameByte) else { throw AddressError("a host contains an invalid character") }
        let rest = text[colon...]
        guard !rest.dropFirst().contains(":") else {
            throw AddressError("a host with several colons: an IPv6 address must be in [brackets]")
        }
        self.init(host: String(name), port: try Self.port(rest))
    }

    /// Parses the zone behind an IPv6 address: nothing, `%25eth0` (the escaped form of RFC 6874), or `%eth0`.
    private static func zone(_ text: Substring) throws(AddressError) -> String {
        if text.isEmpty { return "" }
        let bare = text.dropFirst()
        let name = bare.hasPrefix("25") && bare.utf8.count > 2 ? try ConnectionString.decode(bare.dropFirst(2)) : String(bare)
        guard (1...64).contains(name.utf8.count), name.utf8.allSatisfy(isZoneByte) else {
            throw AddressError("the zone of a host must be the name of an interface")
        }
        return "%" + name
    }

    private static func isZoneByte(_ byte: UInt8) -> Bool {
        switch byte {
        case 0x30...0x39, 0x41...0x5A, 0x61...0x7A, 0x2D, 0x2E, 0x5F, 0x7E, 0x40, 0x3A: true
        default: false
        }
    }

    /// Parses nothing or `:port`.
    private static func port(_ text: Substring) throws(AddressError) -> Int {
        if text.isEmpty { return defaultPort }
        let digits = text.dropFirst()
        guard !digits.isEmpty, digits.utf8.allSatisfy({ (0x30...0x39).contains($0) }), let number = UInt16(digits), number > 0
        else {
            throw AddressError("a port must be a number from 1 to 65535")
        }
        return Int(number)
    }

    private static func isNameByte(_ byte: UInt8) -> Bool {
        switch byte {
        case 0x30...0x39, 0x41...0x5A, 0x61...0x7A, 0x2D, 0x2E, 0x5F, 0x80...0xFF: true
        default: false
        }
    }

    public var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }
}

/// The text form of IPv6 addresses (RFC 4291): at most eight groups of one to four hexadecimal digits, `::` once for groups of
/// zeros, optionally with the last two groups as an IPv4 address. Without a zone (`%eth0`).
enum IPv6Text {
    static func isValid(_ text: Substring) -> Bool {
        let halves = split(text)
        guard let first = groupCount(halves.0), let second = halves.1.map(groupCount) ?? 0 else { return false }
        return halves.1 == nil ? first == 8 : first + second <= 7
    }

    private static func split(_ text: Substring) -> (Substring, Substring?) {
        var index = text.startIndex
        while index < text.endIndex {
            let next = text.index(after: index)
            if text[index] == ":", next < text.endIndex, text[next] == ":" {
                return (text[..<index], text[text.index(after: next)...])
            }
            index = next
        }
        return (text, nil)
    }

    /// The number of 16-bit groups in `text`; nil if it is malformed.
    private static func groupCount(_ text: Substring) -> Int? {
        if text.isEmpty { return 0 }
        let parts = text.split(separator: ":", omittingEmptySubsequences: false)
        var count = 0
        for (index, part) in parts.enumerated() {
            if part.contains(".") {
                guard index == parts.count - 1, isIPv4(part) else { return nil }
                count += 2
            } else {
                guard (1...4).contains(part.utf8.count), part.allSatisfy({ $0.isASCII && $0.isHexDigit }) else { return nil }
                count += 1
            }
        }
        return count
    }

    private static func isIPv4(_ text: Substring) -> Bool {
        let parts = text.split(separator: ".", omittingEmptySubsequences: false)
        return parts.count == 4 && parts.allSatisfy { (1...3).contains($0.utf8.count) && UInt8($0) != nil && $0.first != "+" }
    }
}
