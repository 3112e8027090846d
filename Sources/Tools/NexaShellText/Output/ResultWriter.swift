import NexaWire

/// Writes the values of one result as lines, in one of the output modes.
///
/// Invariant: at most `rowCountMax` values are in memory, however large the result is. In the mode `box` each group of that
/// many rows is a table with its own columns. CSV and Markdown have one header with the fields of all
/// values, so their rows wait in the spool until `finish`.
package struct ResultWriter {
    private let mode: OutputMode
    private let width: Int?
    private let isForTerminal: Bool
    private let emit: (String) -> Void
    private var held: [MessagePackValue] = []
    private let spool: any RowSpool
    /// The columns of a CSV or Markdown table so far.
    private var table: Table = Table()
    private var plain: PlainTable?
    /// The first error in spooling, which `finish` throws.
    private var failure: (any Error)?
    package private(set) var count = 0

    package static let rowCountMax = 100
    /// The number of columns of a spreadsheet. It bounds the memory for a spooled table.
    package static let columnCountMax: Int = 16_384
    private static let jsonWidthMax = 100

    /// `width` is that of the terminal; nil: no limit. `emit` gets each line without a line break.
    package init(mode: OutputMode, width: Int?, isForTerminal: Bool, spool: any RowSpool, emit: @escaping (String) -> Void) {
        self.spool = spool
        self.mode = mode
        self.width = width
        self.isForTerminal = isForTerminal
        self.emit = emit
        switch mode {
        case .csv, .rawCSV: plain = PlainTable(.csv(isVisible: isForTerminal, isRaw: mode == .rawCSV))
        case .markdown: plain = PlainTable(.markdown)
        default: break
        }
    }

    package mutating func add(_ value: MessagePackValue) {
        count += 1
        switch mode {
        case .json:
            let text = JSONLayout.pretty(
                value, width: min(width ?? Self.jsonWidthMax, Self.jsonWidthMax), forms: isForTerminal ? .constructors : .named)
            emit(TerminalText.visible(text, keepsLineEnds: true))
        case .jsonl: emit(TerminalText.visible(JSONText.write(value, style: .exact(.named))))
        case .line: addLines(value)
        case .box:
            held.append(value)
            if held.count >= Self.rowCountMax { drawBox() }
        case .csv, .rawCSV, .markdown:
            if held.count >= Self.rowCountMax { spill() }
            held.append(value)
        }
    }

    /// Writes the remaining values.
    package mutating func finish() throws {
        if let failure { throw failure }
        guard !held.isEmpty else { return }
        guard var form = plain else { return drawBox() }
        defer { plain = form }
        table.addColumns(for: held)
        for line in form.head(table.columns) { emit(line) }
        while let rows = try spool.next() {
            for value in rows { emit(form.row(table.row(value))) }
        }
        for value in held { emit(form.row(table.row(value))) }
        held.removeAll()
    }

    /// Remarks about the result, shown to the user in addition to it.
    package var notes: [String] {
        var notes: [String] = []
        if let count = plain?.formulaCount, count > 0 {
            notes.append(
                mode == .rawCSV
                    ? "warning: cells that a spreadsheet may evaluate as formulas: \(count)"
                    : "cells with an apostrophe added, so that a spreadsheet does not evaluate them as formulas: \(count); "
                        + "mode csv-raw omits it")
        }
        return notes
    }

    private mutating func drawBox() {
        for line in BoxTable.lines(held, width: width) { emit(line) }
        held.removeAll(keepingCapacity: true)
    }

    private mutating func spill() {
        defer { held.removeAll(keepingCapacity: true) }
        guard failure == nil else { return }
        table.addColumns(for: held)
        do {
            guard table.columns.count <= Self.columnCountMax else { throw TooManyColumns() }
            try spool.append(held)
        } catch {
            failure = error
        }
    }

    private func addLines(_ value: MessagePackValue) {
        if count > 1 { emit("") }
        let fields = Table.fields(of: value).map { (TerminalText.visible($0.name), TerminalText.visible(Table.text($0.value))) }
        let nameWidth = fields.reduce(0) { max($0, TextWidth.columns(of: $1.0)) }
        for (name, text) in fields { emit(TextWidth.fit(name, nameWidth) + "  " + text) }
    }
}
