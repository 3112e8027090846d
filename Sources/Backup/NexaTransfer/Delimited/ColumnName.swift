import NexaWire

/// The column that an option means: the one with that name, or else the only one whose name differs
/// in letter case. Returns `name` if there is none.
package func columnName(_ name: String, among columns: [String], option: String) throws(TransferError) -> String {
    if columns.contains(name) { return name }
    let wanted: String = name.lowercased()
    let similar: [String] = columns.filter { $0.lowercased() == wanted }
    guard similar.count <= 1 else {
        let list: String = printable(similar.map { "'\($0)'" }.joined(separator: " or "), characterCountMax: 200)
        throw .unusable("\(option): '\(printable(name, characterCountMax: 60))' may mean the column \(list)")
    }
    return similar.first ?? name
}
