/// What the client wants in the answer to a write (`Prefer: return=...`; RFC 7240). If `return` is given twice, the first one
/// counts. Other preferences are ignored.

package enum Preference: String {
    case minimal, representation

    package init?(_ field: String?) {
        for element in FieldList(field ?? "") {
            let preference = element.prefix { $0 != ";" }
            let name = FieldList.trimmed(preference.prefix { $0 != "=" })
            guard name.lowercased() == "return" else { continue }
            let value = FieldList.trimmed(preference.dropFirst(name.count).drop { $0 != "=" }.dropFirst())
            self.init(rawValue: value.replacing("\"", with: "").lowercased())
            return
        }
        return nil
    }

    /// The header `Preference-Applied`.
    var applied: String { "return=" + rawValue }
}
