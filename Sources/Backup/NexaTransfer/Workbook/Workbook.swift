import NexaWire

/// The parts of an .xlsx file (ECMA-376) that are needed to read its cells: the list of sheets, the date system, the number
/// formats and the shared strings.
struct Workbook {
    struct Sheet {
        let name: String
        /// Its entry in the archive.
        let path: String
        let isHidden: Bool
    }

    private struct Relationship {
        let id: String
        let type: String
        let path: String
    }

    /// The limit of the parts whose content is kept in memory.
    private static let partByteCountMax: UInt64 = 64 << 20

    /// The sheets with cells, in the order of their tabs.
    private(set) var sheets: [Sheet] = []
    private(set) var isDate1904 = false
    /// The format of each cell style.
    private(set) var formats: [NumberFormat] = []
    let strings = SharedStrings()
    private let archive: ZipArchive

    init(_ archive: ZipArchive) throws(TransferError) {
        self.archive = archive
        let main = try relationships(of: "").first { $0.type.hasSuffix("/officeDocument") }?.path
        guard let main, !main.hasSuffix(".bin"), let xml = try part(main), xml.isNamed("workbook") else {
            throw .unusable("\(archive.name) is a ZIP archive, but not an .xlsx workbook: save it as .xlsx or CSV, or unpack it")
        }
        var tabs: [(name: String, id: String, isHidden: Bool)] = []
        while try xml.nextChild(of: 1) {
            if xml.isNamed("workbookPr") { isDate1904 = ["1", "true"].contains(xml.string("date1904")) }
            guard xml.isNamed("sheets") else { continue }
            while try xml.nextChild(of: 2) {
                tabs.append((xml.string("name") ?? "", xml.string("id") ?? "", (xml.string("state") ?? "visible") != "visible"))
            }
        }
        var paths: [String: String] = [:]
        for related in try relationships(of: main) {
            if related.type.hasSuffix("/worksheet") { paths[related.id] = related.path }
            if related.type.hasSuffix("/styles") { try readFormats(related.path) }
            if related.type.hasSuffix("/sharedStrings"), try archive.open(related.path) { try strings.load(archive) }
        }
        sheets = tabs.compactMap { tab in paths[tab.id].map { Sheet(name: tab.name, path: $0, isHidden: tab.isHidden) } }
    }

    /// The sheet with this name, or else this number, from 1. Nil: the first visible one.
    func sheet(_ wanted: String?) throws(TransferError) -> Sheet {
        guard let first = sheets.first else { throw .unusable("\(archive.name) has no sheet with cells") }
        guard let wanted else { return sheets.first { !$0.isHidden } ?? first }
        if let named = sheets.first(where: { $0.name.lowercased() == wanted.lowercased() }) { return named }
        if let number = Int(wanted), (1...sheets.count).contains(number) { return sheets[number - 1] }
        throw .unusable("\(archive.name) has no sheet '\(wanted)'; it has \(Self.list(sheets))")
    }

    static func list(_ sheets: [Sheet]) -> String {
        printable(
            sheets.map { "'\($0.name)'" + ($0.isHidden ? " (hidden)" : "") }.joined(separator: ", "), characterCountMax: 1000)
    }

    /// A reader at the root element of a part; nil if the archive lacks it.
    private func part(_ path: String) throws(TransferError) -> XMLReader? {
        guard try archive.open(path) else { return nil }
        guard archive.remainingByteCount <= Self.partByteCountMax else { throw archive.corrupt("it exceeds 64 MiB") }
        let xml = XMLReader(archive)
        return try xml.nextChild(of: 0) ? xml : nil
    }

    /// The parts to which a part refers; "" is the archive itself.
    private func relationships(of path: String) throws(TransferError) -> [Relationship] {
        var folder = path.split(separator: "/")
        let name = folder.popLast() ?? ""
        guard let xml = try part((folder + ["_rels", name + ".rels"]).joined(separator: "/")) else { return [] }
        var all: [Relationship] = []
        while try xml.nextChild(of: 1) {
            guard let id = xml.string("Id"), let type = xml.string("Type"), let target = xml.string("Target") else { continue }
            let isSeparator = { (character: Character) in character == "/" || character == "\\" }
            var steps = target.prefix(1).contains(where: isSeparator) ? [] : folder
            for step in target.split(whereSeparator: isSeparator) where step != "." {
                if step == ".." { _ = steps.popLast() } else { steps.append(step) }
            }
            all.append(Relationship(id: id, type: type, path: steps.joined(separator: "/")))
        }
        return all
    }

    private mutating func readFormats(_ path: String) throws(TransferError) {
        // Without the styles, dates would be read as numbers.
        guard let xml = try part(path) else { throw archive.corrupt("it is missing") }
        var custom: [Int: NumberFormat] = [:]
        var ids: [Int] = []
        while try xml.nextChild(of: 1) {
            let isCustom = xml.isNamed("numFmts")
            guard isCustom || xml.isNamed("cellXfs") else { continue }
            while try xml.nextChild(of: 2) {
                let id = xml.string("numFmtId").flatMap { Int($0) } ?? 0
                if isCustom { custom[id] = NumberFormat(code: xml.string("formatCode") ?? "") } else { ids.append(id) }
            }
        }
        formats = ids.map { custom[$0] ?? NumberFormat(id: $0) }
    }
}
