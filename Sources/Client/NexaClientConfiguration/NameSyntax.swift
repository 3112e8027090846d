/// Names of databases and collections.
package enum NameSyntax {
    /// Whether `text` follows the rule for names in docs/reference/protocol.md.
    package static func isValid(_ text: String) -> Bool {
        guard let first = text.utf8.first, text.utf8.count <= 120, !(0x30...0x39).contains(first), first != 0x2D, first != 0x2E
        else { return false }
        return text.utf8.allSatisfy { byte in
            switch byte {
            case 0x30...0x39, 0x41...0x5A, 0x61...0x7A, 0x5F, 0x2D, 0x2E: true
            default: false
            }
        }
    }
}
