// The shell's language, TOON, timestamps and decimals. What is accepted is accepted again as it is
// written.

import NexaWire

@testable import NexaShell
@testable import NexaShellText

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzLanguage(_ data: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    guard let input = Input(data, count) else { return -1 }
    switch input.letter {
    case "s", "S":
        _ = try? ShellParser.parse(input.text)
    case "e":
        _ = (HistoryLine.of(input.text), CompletionPlace(before: input.text))
        var lines = StatementLines()
        for line in input.text.split(separator: "\n") where lines.add(String(line)) { lines = StatementLines() }
    case "j":
        if let value = try? RelaxedJSON.parse(input.text) { _ = JSONLayout.pretty(value) }
    case "t", "T":
        guard let value = try? TOONParser.parse(input.text, isTolerant: input.letter == "T").value,
            let text = TOONText.write(value, byteCountMax: 1 << 16)
        else { break }
        precondition((try? TOONParser.parse(text)) != nil)
    case "d":
        if let decimal = Decimal128(text: input.text) { precondition(Decimal128(text: decimal.text)?.text == decimal.text) }
        _ = Decimal128(text: input.text, truncates: true)
    case "i":
        if let instant = Timestamp(text: input.bytes) { precondition(Timestamp(text: instant.text) == instant) }
    default: return -1
    }
    return 0
}
