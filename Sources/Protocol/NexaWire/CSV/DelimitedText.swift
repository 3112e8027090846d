/// Writes the fields of CSV and TSV (RFC 4180), for `nexadb export` and the shell.
package enum DelimitedText {
    private static let quote = UInt8(ascii: "\"")

    /// Appends `field`, in quotes if its content or `isQuoted` requires them.
    package static func write(_ field: some Collection<UInt8>, delimiter: UInt8, isQuoted: Bool, into output: OutputBytes) {
        let isSpecial = { (byte: UInt8) in byte == quote || byte == delimiter || byte == 0x0A || byte == 0x0D }
        guard isQuoted || field.contains(where: isSpecial) else {
            for byte in field { output.appendU8(byte) }
            return
        }
        output.appendU8(quote)
        for byte in field {
            if byte == quote { output.appendU8(quote) }
            output.appendU8(byte)
        }
        output.appendU8(quote)
    }

    /// Appends a string, with its formula escape unless `isRaw`. Returns whether it needs one.
    package static func write(text: UnsafeRawBufferPointer, delimiter: UInt8, isRaw: Bool, into output: OutputBytes) -> Bool {
        let needsEscape: Bool = FormulaEscape.isNeeded(text)
        // Readers trim unquoted fields, and an unquoted empty field is null.
        let isBlank = { (byte: UInt8?) in byte == nil || byte == 0x20 || byte == 0x09 }
        let isQuoted: Bool = isBlank(text.first) || isBlank(text.last) || FormulaEscape.hasFormulaAfterSeparator(text)
        if needsEscape && !isRaw {
            write(FormulaEscape.prefix + text, delimiter: delimiter, isQuoted: true, into: output)
        } else {
            write(text, delimiter: delimiter, isQuoted: isQuoted, into: output)
        }
        return needsEscape
    }
}
