/// The form in which the history stores a statement: on one line, and only if it contains no secret.
package enum HistoryLine {
    /// Longer statements are scripts, which are not edited in the history.
    private static let byteCountMax = 16 << 10

    /// Nil for a statement that is not stored: an empty or a too long one, or one with a password.
    package static func of(_ statement: String) -> String? {
        guard statement.utf8.count <= byteCountMax, statement.contains(where: { !$0.isWhitespace }), !holdsSecret(statement)
        else {
            return nil
        }
        return statement.contains(where: \.isNewline) ? joined(statement) : statement
    }

    private static func holdsSecret(_ statement: String) -> Bool {
        let text = statement.lowercased()
        return ["password", "api_key"].contains { text.contains($0) }
    }

    /// Joins the lines of a statement without changing its meaning: comments are removed, because they would include the rest
    /// of the line, and line breaks in strings become escapes.
    private static func joined(_ statement: String) -> String {
        var scanner = RelaxedJSON(statement)
        var result: [UInt8] = []
        while true {
            let before = scanner.position
            scanner.skipSpace()
            if scanner.position > before { result.append(32) }
            guard let byte = scanner.next else { break }
            let start = scanner.position
            if byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "'"), (try? scanner.quoted()) != nil {
                for byte in scanner.bytes[start..<scanner.position] { result += byte == 10 ? Array("\\n".utf8) : [byte] }
            } else if scanner.skipRegularExpression() {
                result += scanner.bytes[start..<scanner.position]
            } else {
                result.append(byte)
                scanner.position = start + 1
            }
        }
        return String(decoding: result, as: UTF8.self)
    }
}
