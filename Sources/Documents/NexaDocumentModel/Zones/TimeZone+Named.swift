import Glibc
import NexaWire

/// Zones by the names of the tz database, such as `Europe/Berlin`, read from the files (RFC 8536) that every system has of it.
extension TimeZone {
    /// Why there is no zone of a name.
    enum Failure: Error { case unknown, noDatabase }

    static let folder = "/usr/share/zoneinfo"
    /// A zone file has some 3 KB, `tzdata.zi` some 110 KB.
    private static let zoneByteCountMax = 64 << 10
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
        guard isName, let content = read("\(folder)/\(name)", byteCountMax: zoneByteCountMax) else { return nil }
        return TimeZone(content)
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

    /// Nil if these are not the bytes of a zone, or if the file counts leap seconds.
    convenience init?(_ content: [UInt8]) {
        var reader = ZoneFileReader(bytes: content[...])
        // The first part, with times of 32 bits, is for programs before 2005.
        guard var header = reader.readHeader(), header.version >= UInt8(ascii: "2"), reader.skip(header.byteCount(ofTime: 4)),
            let second = reader.readHeader()
        else { return nil }
        header = second
        guard header.leapCount == 0, header.typeCount > 0, reader.bytes.count >= header.byteCount(ofTime: 8) else { return nil }
        let times = (0..<header.timeCount).map { _ in reader.readInteger(8) }
        let kinds = (0..<header.timeCount).map { _ in Int(reader.readInteger(1)) }
        let offsets = (0..<header.typeCount).map { _ in
            // Skips whether this is summer time, and the index of the abbreviation.
            let offset = reader.readInteger(4)
            _ = reader.readInteger(2)
            return Int64(Int32(truncatingIfNeeded: offset))
        }
        guard kinds.allSatisfy({ $0 < offsets.count }), zip(times, times.dropFirst()).allSatisfy({ $0 < $1 }) else { return nil }
        _ = reader.skip(header.nameByteCount + header.standardCount + header.universalCount)
        let rest = reader.bytes.dropFirst().prefix { $0 != UInt8(ascii: "\n") }
        let rule = ZoneRule(String(decoding: rest, as: UTF8.self)[...])
        if rule == nil && !rest.isEmpty { return nil }
        self.init(offset: offsets[0], changes: zip(times, kinds).map { ($0, offsets[$1]) }, then: rule)
    }
}

private struct ZoneFileReader {
    struct Header {
        var version: UInt8
        var universalCount: Int
        var standardCount: Int
        var leapCount: Int
        var timeCount: Int
        var typeCount: Int
        var nameByteCount: Int

        /// The number of bytes after the header, if each time has `size` bytes.
        func byteCount(ofTime size: Int) -> Int {
            timeCount * (size + 1) + typeCount * 6 + nameByteCount + leapCount * (size + 4) + standardCount + universalCount
        }
    }

    var bytes: ArraySlice<UInt8>

    mutating func skip(_ count: Int) -> Bool {
        guard bytes.count >= count else { return false }
        bytes = bytes.dropFirst(count)
        return true
    }

    /// Reads a big-endian integer. The caller has checked that enough bytes are left.
    mutating func readInteger(_ byteCount: Int) -> Int64 {
        defer { bytes = bytes.dropFirst(byteCount) }
        return Int64(bitPattern: bytes.prefix(byteCount).reduce(0) { $0 << 8 | UInt64($1) })
    }

    mutating func readHeader() -> Header? {
        guard bytes.count >= 44, bytes.starts(with: "TZif".utf8) else { return nil }
        let version = bytes[bytes.startIndex + 4]
        _ = skip(20)
        let counts = (0..<6).map { _ in Int(readInteger(4)) }
        return Header(
            version: version, universalCount: counts[0], standardCount: counts[1], leapCount: counts[2], timeCount: counts[3],
            typeCount: counts[4], nameByteCount: counts[5])
    }
}
