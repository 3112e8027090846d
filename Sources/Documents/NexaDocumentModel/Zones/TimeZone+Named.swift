import Glibc

/// Zones by the names of the tz database, such as `Europe/Berlin`, read from the files (RFC 8536) that every system has of it.
extension TimeZone {
    /// Why there is no zone of a name.
    enum Failure: Error { case unknown, noDatabase }

    static let folder = "/usr/share/zoneinfo"
    /// `tzdata.zi` has some 110 KB.
    private static let sourceByteCountMax = 1 << 20
    /// Files of the folder that stand for a setting of the machine, so that nodes could disagree.
    private static let machineSettings: Set<Substring> = ["localtime", "posixrules"]

    static func named(_ name: String, in folder: String = folder) throws(Failure) -> TimeZone {
        if let zone = load(name, in: folder) ?? linkTarget(of: name, in: folder).flatMap({ load($0, in: folder) }) { return zone }
        throw access("\(folder)/Europe", F_OK) == 0 ? .unknown : .noDatabase
    }

    private static func load(_ name: String, in folder: String) -> TimeZone? {
        let parts = name.split(separator: "/", omittingEmptySubsequences: false)
        // Names have no dots, so the path cannot leave the folder.
        let isName =
            name.utf8.count <= 64
            && parts.allSatisfy { part in
                part.first?.isLetter ?? false && part.utf8.allSatisfy { isNameByte($0) } && !machineSettings.contains(part)
            }
        return isName ? TimeZone(path: "\(folder)/\(name)") : nil
    }

    /// The zone of which `name` is an alias, by the lines `L TARGET NAME` of the database's source.
    /// Debian 13 and Ubuntu 24.04 have no files for aliases such as `Asia/Calcutta` unless
    /// `tzdata-legacy` is installed, and JavaScript's `Intl` returns such names.
    private static func linkTarget(of name: String, in folder: String) -> String? {
        guard let source = read("\(folder)/tzdata.zi", byteCountMax: sourceByteCountMax) else { return nil }
        for line in source.split(separator: UInt8(ascii: "\n")) where line.starts(with: "L ".utf8) {
            let fields = line.split(separator: UInt8(ascii: " "))
            if fields.count == 3, fields[2].elementsEqual(name.utf8) { return String(decoding: fields[1], as: UTF8.self) }
        }
        return nil
    }

    private static func isNameByte(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"), UInt8(ascii: "0")...UInt8(ascii: "9"),
            UInt8(ascii: "_"), UInt8(ascii: "-"), UInt8(ascii: "+"):
            true
        default: false
        }
    }

    private static func read(_ path: String, byteCountMax: Int) -> [UInt8]? {
        let file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard file >= 0 else { return nil }
        defer { close(file) }
        var content = [UInt8](repeating: 0, count: byteCountMax)
        var count = 0
        while count < content.count {
            let more = content.withUnsafeMutableBytes { Glibc.read(file, $0.baseAddress! + count, $0.count - count) }
            if more < 0 { return nil }
            if more == 0 { return Array(content[..<count]) }
            count += more
        }
        return nil
    }
}
