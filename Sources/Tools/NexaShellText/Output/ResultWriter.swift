import NexaWire

/// Writes the values of one result as lines, in one of the output modes.
///
/// Invariant: at most `rowCountMax` values are in memory, however large the result is. In the mode `box` each group of that
/// many rows is a table with its own columns. CSV and Markdown have the columns of the first group, and `notes` reports how
/// many later fields have no column.
package struct ResultWriter {
    private let mode: OutputMode
    private let width: Int?
    private let isForTerminal: Bool
    private let emit: (String) -> Void
    private var held: [MessagePackValue] = []
    /// The columns of a CSV or Markdown table whose header was written.
    private var columns: Table?
    private var plain: PlainTable?
    private var strangerCount = 0
    package private(set) var count = 0

    package static let rowCountMax = 100
    private static let jsonWidthMax = 100

    /// `width` is that of the terminal; nil: no limit. `emit` gets each line without a line break.
    package init(mode: OutputMode, width: Int?, isForTerminal: Bool, emit: @escaping (String) -> Void) {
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
            // Pasted into a statement, Extended JSON would become a string or a double.
            let text = JSONLayout.pretty(
                value, width: min(width ?? Self.jsonWidthMax, Self.jsonWidthMax), forms: isForTerminal ? .constructors : .named)
            emit(TerminalText.visible(text, keepsLineEnds: true))
        case .jsonl: emit(TerminalText.visible(JSONText.write(value, style: .exact(.named))))
        case .line: addLines(value)
        case .box, .csv, .rawCSV, .markdown:
            held.append(value)
            if held.count >= Self.rowCountMax || columns != nil { flush() }
        }
    }

    /// Writes the remaining values.
    package mutating func finish() { flush() }

    /// Remarks about the result, shown to the user in addition to it.
    package var notes: [String] {
        var notes: [String] = []
        if strangerCount > 0 {
            notes.append("\(strangerCount) fields of later documents have no column; mode jsonl shows everything")
        }
        if let count = plain?.formulaCount, count > 0 {
            notes.append(
                mode == .rawCSV
                    ? "warning: cells that a spreadsheet may evaluate as formulas: \(count)"
                    : "cells with an apostrophe added, so that a spreadsheet does not evaluate them as formulas: \(count); "
                        + "mode csv-raw omits it")
        }
        return notes
    }

    private mutating func flush() {
        guard !held.isEmpty else { return }
        if var form = plain {
            writeRows(&form)
            plain = form
        } else {
            for line in BoxTable.lines(held, width: width) { emit(line) }
        }
        held.removeAll(keepingCapacity: true)
    }

    private mutating func writeRows(_ form: inout PlainTable) {
        let table: Table
        if let columns {
            table = columns
        } else {
            table = Table(held)
            columns = table
            for line in form.head(table.columns) { emit(line) }
        }
        for value in held {
            emit(form.row(table.row(value)))
            strangerCount += table.strangerCount(in: value)
        }
    }

    private func addLines(_ value: MessagePackValue) {
        if count > 1 { emit("") }
        let fields = Table.fields(of: value).map { (TerminalText.visible($0.name), TerminalText.visible(Table.text($0.value))) }
        let nameWidth = fields.reduce(0) { max($0, TextWidth.columns(of: $1.0)) }
        for (name, text) in fields { emit(TextWidth.fit(name, nameWidth) + "  " + text) }
    }
}
