import NexaWire

/// Converts a sheet of an .xlsx workbook to a stream of CSV, so that header rows, skipped rows and batches work as for any table.
/// Row n is line n. A field keeps the type of its cell, which `SheetEncoder` reads:
///
///     "text"                  text, always quoted; also a time of day and a duration
///     12, 1.5, true, false    as in JSON
///     2026-12-31T08:00:00Z    a date
///     #DIV/0!                 an error, or a value that cannot be imported
///     (nothing)               an empty cell or empty text; those at the end of a row are left out
final class SheetReader: ByteSource {
    /// Excel's limits are 16,384 columns and 1,048,576 rows; other programs write more rows.
    private static let columnCountMax = 16_384
    private static let rowCountMax = 16 << 20

    /// The name of the sheet.
    let name: String
    /// A message for the user if the workbook has other sheets.
    let note: String?
    private let archive: ZipArchive
    private let workbook: Workbook
    private let xml: XMLReader
    private var isAtEnd = false
    /// The row with the names of the columns; nil: the next one that has a value. 0: there is none.
    private var headerRow: UInt64?
    private let skippedRows: LineNumbers
    /// The number of the last row that was read, and of the last line that was written.
    private var row = 0
    private var line = 0
    private let fields = OutputBytes()
    private let field = OutputBytes()
    private let value = OutputBytes()

    /// Opens the workbook, and verifies the checksum of the sheet.
    init(_ file: InputFile, _ plan: InputPlan) throws(TransferError) {
        let beginning = try file.peek(16)
        guard beginning.starts(with: [0x50, 0x4B, 0x03, 0x04]) else {
            throw .unusable("\(file.name): \(beginning.withUnsafeBytes(FileKind.objection) ?? "it is not an .xlsx workbook")")
        }
        try file.spool { true }
        archive = try ZipArchive(file)
        workbook = try Workbook(archive)
        let sheet = try workbook.sheet(plan.sheet)
        let others = workbook.sheets.filter { $0.path != sheet.path }
        name = sheet.name
        note =
            others.isEmpty || plan.sheet != nil
            ? nil : "\(file.name): reading the sheet \(Workbook.list([sheet])); --sheet chooses another: \(Workbook.list(others))"
        skippedRows = plan.leftOut ?? LineNumbers()
        headerRow = plan.headerLine ?? (plan.columns.isEmpty ? nil : 0)
        guard try archive.open(sheet.path) else { throw archive.corrupt("it is missing") }
        try archive.verify()
        _ = try archive.open(sheet.path)
        xml = XMLReader(archive)
        _ = try xml.nextChild(of: 0)
        repeat { isAtEnd = try !xml.nextChild(of: 1) } while !isAtEnd && !xml.isNamed("sheetData")
    }

    func read(into target: OutputBytes, wanted: Int, while goesOn: () -> Bool) throws(TransferError) {
        let end = target.byteCount + wanted
        while !isAtEnd && target.byteCount < end {
            isAtEnd = try !xml.nextChild(of: 2)
            guard !isAtEnd, xml.isNamed("row") else { continue }
            try readRow()
            if fields.isEmpty { continue }
            if headerRow == nil && !skippedRows.contains(UInt64(row)) { headerRow = UInt64(row) }
            for _ in line + 1..<row { target.appendU8(0x0A) }
            target.append(fields.bytes)
            target.appendU8(0x0A)
            line = row
        }
    }

    private func readRow() throws(TransferError) {
        let number = xml.attribute("r").map { Self.integer($0) ?? 0 } ?? row + 1
        guard number > row, number <= Self.rowCountMax else {
            throw archive.corrupt("the row after row \(row) has a wrong number")
        }
        row = number
        fields.removeAll()
        var (column, written) = (0, 1)
        while try xml.nextChild(of: 3) {
            guard xml.isNamed("c") else { continue }
            let next = xml.attribute("r").map(Self.column) ?? column + 1
            guard next > column, next <= Self.columnCountMax else { throw corruptCell("a wrong reference") }
            column = next
            try readCell()
            if field.isEmpty { continue }
            for _ in written..<column { fields.appendU8(UInt8(ascii: ",")) }
            written = column
            fields.append(field.bytes)
            guard fields.byteCount <= BatchSource.recordByteCountMax else { throw .unusable("row \(row) exceeds 64 MiB") }
        }
    }

    /// Converts the cell that has just started to `field`.
    private func readCell() throws(TransferError) {
        let type = xml.string("t") ?? "n"
        let style = xml.attribute("s").flatMap(Self.integer) ?? 0
        var (hasFormula, hasValue) = (false, false)
        value.removeAll()
        field.removeAll()
        while try xml.nextChild(of: 4) {
            if xml.isNamed("f") {
                hasFormula = true
            } else if xml.isNamed("is") {
                value.removeAll()
                try SheetText.appendRichText(xml, to: value)
            } else if xml.isNamed("v") && value.isEmpty {
                hasValue = true
                try SheetText.appendPlainText(xml, to: value)
            }
        }
        if value.isEmpty {
            if hasFormula && !(hasValue && type == "str") { write(SheetEncoder.uncalculated) }
            return
        }
        switch type {
        case "s":
            let index = Self.integer(value.bytes) ?? -1
            value.removeAll()
            guard try workbook.strings.append(index, to: value) else { throw corruptCell("an unknown shared string") }
            writeText()
        case "str", "inlineStr": writeText()
        case "b": write(word == "0" || word == "false" ? "false" : "true")
        case "e": write("#" + word.filter { $0.isLetter || $0.isNumber || "/!?_".contains($0) })
        case "d":
            let time = ["", "Z", "T00:00:00Z"].compactMap { Timestamp(text: word + $0) }.first
            if let time { write(time.text) } else { writeText() }
        case "n":
            let format = workbook.formats.indices.contains(style) ? workbook.formats[style] : .number
            guard let text = format.field(word, isDate1904: workbook.isDate1904) else { throw corruptCell("an invalid number") }
            write(text)
        default: throw corruptCell("an unknown type")
        }
    }

    private var word: String { String(decoding: value.bytes.trimmed, as: UTF8.self) }

    private func write(_ text: String) {
        var text = text
        text.withUTF8 { field.append(UnsafeRawBufferPointer($0)) }
    }

    private func writeText() {
        if headerRow == nil || headerRow == UInt64(row) {
            let name = SheetText.columnName(value.bytes)
            value.removeAll()
            value.append(Array(name.utf8))
        }
        if !value.isEmpty { SheetText.appendField(value.bytes, to: field) }
    }

    private func corruptCell(_ what: String) -> TransferError { archive.corrupt("a cell in row \(row) has \(what)") }

    private static func integer(_ digits: UnsafeRawBufferPointer) -> Int? { Int(String(decoding: digits, as: UTF8.self)) }

    /// The column of a reference such as "AB12", from 1.
    private static func column(_ reference: UnsafeRawBufferPointer) -> Int {
        reference.prefix(4).prefix { (0x41...0x5A).contains($0) }.reduce(0) { $0 * 26 + Int($1) - 0x40 }
    }
}
