/// Whether a filter has `$near` or `$nearSphere`. Its matches then come by distance, so a caller
/// that would otherwise sort and resume by key must not.
package func ordersByDistance(_ filter: UnsafeRawBufferPointer) -> Bool {
    var reader = MessagePackReader(filter)
    for _ in 0..<((try? reader.readMapHeader()) ?? 0) {
        guard let name = try? reader.readStringBytes(), let value = try? reader.readRawValue() else { break }
        if findValue("$near", in: value) != nil || findValue("$nearSphere", in: value) != nil { return true }
        guard name.elementsEqual("$and".utf8) else { continue }
        var parts = MessagePackReader(value)
        for _ in 0..<((try? parts.readArrayHeader()) ?? 0) {
            if let part = try? parts.readRawValue(), ordersByDistance(part) { return true }
        }
    }
    return false
}

package func ordersByDistance(_ filter: MessagePackValue?) -> Bool {
    filter?.encoded().withUnsafeBytes { (bytes: UnsafeRawBufferPointer) in ordersByDistance(bytes) } ?? false
}
