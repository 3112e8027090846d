import NexaWire

/// A dotted name in an update without operators is a path, as in `$set`.
///
/// A document may also store a field with a dotted name, which a program that writes the document
/// back must not turn into a nested one. Such an update has `_id`, and there a name that the
/// document stores means that field.
extension UpdateFields {
    @inline(__always)
    static func isDotted(_ name: UnsafeRawBufferPointer) -> Bool {
        for byte in name where byte == UInt8(ascii: ".") { return true }
        return false
    }

    /// Turns the listed fields into a program, unless `document` stores all dotted names.
    @inline(never)
    mutating func compilePaths(storedIn document: DocumentView?, filter: UnsafeRawBufferPointer = .none) throws(DocumentError) {
        hasPendingPaths = false
        // The addresses of the listed names that are stored.
        var stored: Set<UnsafeRawPointer?> = []
        if var walk: FieldWalk = document.flatMap({ FieldWalk($0.bytes) }) {
            while walk.next() {
                if Self.isDotted(walk.name), let index: Int = find(walk.name) { stored.insert(fields[index].name.baseAddress) }
            }
        }
        let isPath: (UnsafeRawBufferPointer) -> Bool = { [stored] in Self.isDotted($0) && !stored.contains($0.baseAddress) }
        let listed: ContiguousArray<Field> = fields
        guard listed.contains(where: { isPath($0.name) }) else { return }
        try program.compile(listed, filter: filter, isPath: isPath)
        usesOperators = true
    }
}
