import NexaWire

/// Decides which column names are paths, and nests the values of a row accordingly.
///
///     address.city, address.zip     {"address": {"city": ..., "zip": ...}}
///     tags.0, tags.1                {"tags": [..., ...]}
///     sales.2025                    {"sales": {"2025": ...}}
///     No. of rooms, Qty., 1.5       one field each
///     Price (incl.VAT)              one field: the dot is inside brackets
///     a, a.b                        one field each: `a` cannot be both a value and a map
struct ColumnLayout {
    private enum Node {
        case column(Int)
        case map([(key: [UInt8], node: Node)])
        case array([Node])
    }

    private typealias Entry = (column: Int, segments: ArraySlice<ColumnPath.Segment>)

    /// Bounds the recursion, well below the nesting limit of a document.
    private static let segmentCountMax: Int = 32

    /// The names that are paths.
    let paths: [String]
    /// The names that have a dot but are not paths.
    let literalNames: [String]
    private let root: Node

    init(_ columns: [String]) {
        let known: Set<String> = Set(columns)
        var (paths, literalNames, entries): ([String], [String], [Entry]) = ([], [], [])
        for (column, name) in columns.enumerated() where !name.isEmpty {
            let segments: [ColumnPath.Segment] = ColumnPath(name).segments
            if Self.isPath(segments, beside: known) {
                paths.append(name)
                entries.append((column, segments[...]))
            } else {
                if segments.count > 1 { literalNames.append(name) }
                entries.append((column, [ColumnPath.Segment(name: name, index: nil)]))
            }
        }
        self.paths = paths
        self.literalNames = literalNames
        root = Self.node(entries, mayBeArray: false)
    }

    private static func isPath(_ segments: [ColumnPath.Segment], beside known: Set<String>) -> Bool {
        let names: [String] = segments.map(\.name)
        guard (2...segmentCountMax).contains(names.count),
            names.allSatisfy({ !$0.isEmpty && $0 == $0.trimmed }), !names.joined().allSatisfy(\.isNumber),
            !names.dropLast().contains(where: hasOpenBracket)
        else { return false }
        return !(1..<names.count).contains { known.contains(names[..<$0].joined(separator: ".")) }
    }

    private static func hasOpenBracket(_ name: String) -> Bool {
        name.count { "([{".contains($0) } > name.count { ")]}".contains($0) }
    }

    /// The children keep the order of their first columns. They form an array if their names are
    /// exactly 0 to n - 1.
    private static func node(_ entries: [Entry], mayBeArray: Bool) -> Node {
        if let first = entries.first, first.segments.isEmpty { return .column(first.column) }
        var groups: [(segment: ColumnPath.Segment, entries: [Entry])] = []
        var positions: [String: Int] = [:]
        for entry in entries {
            guard let segment = entry.segments.first else { continue }
            let position: Int = positions[segment.name] ?? groups.count
            if position == groups.count { groups.append((segment, [])) }
            positions[segment.name] = position
            groups[position].entries.append((entry.column, entry.segments.dropFirst()))
        }
        if mayBeArray, groups.allSatisfy({ ($0.segment.index ?? .max) < groups.count }) {
            groups.sort { ($0.segment.index ?? 0) < ($1.segment.index ?? 0) }
            return .array(groups.map { node($0.entries, mayBeArray: true) })
        }
        return .map(groups.map { (MessagePackValue.string($0.segment.name).encoded(), node($0.entries, mayBeArray: true)) })
    }

    /// Appends the document. `values` has an encoded value for each column, or nil to leave it out.
    /// Maps and arrays without values are left out too; before a later element, null holds the index.
    func write(_ values: (Int) -> UnsafeRawBufferPointer?, into output: OutputBytes) {
        if !Self.write(root, values, into: output) { output.writeMapHeader(0) }
    }

    /// Returns false, with `output` unchanged, if the node has no value.
    private static func write(_ node: Node, _ values: (Int) -> UnsafeRawBufferPointer?, into output: OutputBytes) -> Bool {
        let start: Int = output.byteCount
        var (count, end): (Int, Int) = (0, start)
        switch node {
        case .column(let column):
            guard let value = values(column) else { return false }
            output.writeRaw(value)
            return true
        case .map(let children):
            output.writeMapHeader(children.count)
            for child in children {
                let mark: Int = output.byteCount
                output.append(child.key)
                if write(child.node, values, into: output) { count += 1 } else { output.truncate(to: mark) }
            }
            if count > 0 {
                MapHeader.replace(at: start, newCount: count, in: output)
                end = output.byteCount
            }
        case .array(let elements):
            let header: Int = output.writeOpenArrayHeader()
            for (index, element) in elements.enumerated() {
                if write(element, values, into: output) {
                    (count, end) = (index + 1, output.byteCount)
                } else {
                    output.writeNil()
                }
            }
            output.patchArrayHeader(at: header, count: count)
        }
        output.truncate(to: end)
        return count > 0
    }
}
