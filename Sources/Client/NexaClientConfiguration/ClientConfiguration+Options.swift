// The meaning of each option in an address. The table with the defaults is in docs/reference/connection-strings.md.

extension ClientConfiguration {
    private static let optionNames: [String] = [
        "readPreference", "readConcern", "durability", "maxStalenessSeconds", "localThresholdMS", "timeoutMS",
        "serverSelectionTimeoutMS", "connectTimeoutMS", "wtimeoutMS", "poolSize", "maxQueue", "retryReads", "retryWrites", "w",
        "compress", "appName", "tls", "tlsInsecure", "tlsCAFile", "tlsCertFile", "tlsKeyFile", "verbatim",
    ]

    /// Applies one option. An unknown name is an error, because a misspelt `w` or `tls` would weaken a guarantee.
    mutating func apply(option name: String, _ value: String, isSecure: Bool) throws(AddressError) {
        switch name {
        case "readPreference": readPreference = try Self.word(name, value)
        case "readConcern": readConcern = try Self.word(name, value)
        case "durability": durability = try Self.word(name, value)
        case "maxStalenessSeconds":
            let seconds = try Self.number(name, value)
            staleness = seconds == 0 ? nil : .seconds(seconds)
        case "localThresholdMS": localThreshold = .milliseconds(try Self.number(name, value))
        case "timeoutMS":
            let milliseconds = try Self.number(name, value)
            timeout = milliseconds == 0 ? nil : .milliseconds(milliseconds)
        case "serverSelectionTimeoutMS": serverSelectionTimeout = .milliseconds(try Self.number(name, value))
        case "connectTimeoutMS": connectTimeout = .milliseconds(try Self.number(name, value))
        case "wtimeoutMS":
            let milliseconds = try Self.number(name, value)
            writeConcernTimeout = milliseconds == 0 ? nil : .milliseconds(milliseconds)
        case "poolSize": poolSize = try Self.number(name, value, in: 1...1000)
        case "maxQueue": queueLimit = try Self.number(name, value, in: 1...Int(Int32.max))
        case "retryReads": retriesReads = try Self.flag(name, value)
        case "retryWrites": retriesWrites = try Self.flag(name, value)
        case "w": writeConcern = value == "majority" ? .majority : .nodes(try Self.number(name, value, in: 1...Int(Int32.max)))
        case "compress":
            guard value == "lz4" || value == "none" else { throw AddressError("option compress must be lz4 or none") }
            compresses = value == "lz4"
        case "verbatim": isVerbatim = try Self.flag(name, value)
        case "appName": applicationName = value
        case "tls":
            let wanted = try Self.flag(name, value)
            guard wanted || !isSecure else { throw AddressError("nexadbs:// and tls=false contradict each other") }
            if wanted, tls == nil { tls = TLSSettings() }
        case "tlsInsecure": _ = try Self.flag(name, value)
        case "tlsCAFile", "tlsCertFile", "tlsKeyFile": break
        default:
            let hint: String = Self.nearestOption(to: name).map { "; did you mean \($0)?" } ?? ""
            throw AddressError("unknown option \(name)\(hint)")
        }
    }

    /// The option that differs least from `name`, if at most a third of their letters differ.
    private static func nearestOption(to name: String) -> String? {
        let typed: [UInt8] = Array(name.prefix(100).lowercased().utf8)
        let distances: [(name: String, count: Int)] = optionNames.map {
            ($0, Array($0.lowercased().utf8).difference(from: typed).count)
        }
        guard let best = distances.min(by: { $0.count < $1.count }) else { return nil }
        return best.count * 3 <= typed.count + best.name.utf8.count ? best.name : nil
    }

    private static func word<Word: RawRepresentable & CaseIterable>(
        _ name: String, _ value: String
    ) throws(AddressError) -> Word where Word.RawValue == String {
        guard let word = Word(rawValue: value) else {
            let known = Word.allCases.map(\.rawValue).joined(separator: ", ")
            throw AddressError("option \(name) must be one of \(known)")
        }
        return word
    }

    private static func number(
        _ name: String, _ value: String, in range: ClosedRange<Int> = 0...Int(Int32.max)
    ) throws(AddressError) -> Int {
        guard value.utf8.allSatisfy({ (0x30...0x39).contains($0) }), let number = Int(value), range.contains(number) else {
            throw AddressError("option \(name) must be an integer from \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    private static func flag(_ name: String, _ value: String) throws(AddressError) -> Bool {
        switch value {
        case "true": true
        case "false": false
        default: throw AddressError("option \(name) must be true or false")
        }
    }
}

extension TLSSettings {
    mutating func apply(option name: String, _ value: String) {
        switch name {
        case "tlsCAFile": authorityFile = value
        case "tlsCertFile": certificateFile = value
        case "tlsKeyFile": keyFile = value
        case "tlsInsecure": isInsecure = value == "true"
        default: break
        }
    }
}
