// Readers of the MessagePack in which stages are written.

import NexaDocumentModel
import NexaWire

typealias Bytes = UnsafeRawBufferPointer
/// A dotted path or a name in UTF-8. Strings would equate different normal forms.
typealias PathText = [UInt8]

func encoded(_ write: (OutputBytes) -> Void) -> [UInt8] {
    let output = OutputBytes(capacity: 128)
    write(output)
    return withExtendedLifetime(output) { Array(output.bytes) }
}

extension UInt8 {
    static var dot: UInt8 { UInt8(ascii: ".") }
}

extension [UInt8] {
    static let id = PathText("_id".utf8)

    var text: String { String(decoding: self, as: UTF8.self) }
}

extension Swift.Collection<UInt8> {
    /// The first segment of a path.
    var topLevel: PathText { PathText(prefix { $0 != .dot }) }
    var isOperator: Bool { first == UInt8(ascii: "$") }
}

extension UnsafeRawBufferPointer {
    func forEachField(_ body: (FieldWalk) -> Void) {
        guard var walk = FieldWalk(self) else { return }
        while walk.next() { body(walk) }
    }

    func forEachElement(_ body: (Bytes) -> Void) {
        var elements = ElementWalk(self)
        while let element = elements.next() { body(element) }
    }

    /// None if it is not an array.
    var elements: [Bytes] {
        var elements: [Bytes] = []
        forEachElement { elements.append($0) }
        return elements
    }

    var integer: Int? {
        var reader = MessagePackReader(self)
        return (try? reader.readInt64()).map { Int($0) }
    }

    /// Whether a Boolean or an integer in `$project` includes its field.
    var flag: Bool? { kind == .bool ? self[0] == 0xC3 : integer.map { $0 != 0 } }

    /// The path of an expression such as `"$a.b"`.
    var fieldReference: Bytes? {
        guard let text = textBytes, text.isOperator, !text.dropFirst().isOperator else { return nil }
        return Bytes(rebasing: text.dropFirst())
    }

    /// Whether an expression has a result for every row, and always the same.
    var isTotal: Bool {
        var result = true
        forEachElement { result = result && $0.isTotal }
        forEachField { field in
            guard result, !field.isNamed("$literal") else { return }
            result = (!field.name.isOperator || Self.totalOperators.contains(field.name.text)) && field.value.isTotal
        }
        return result
    }

    private static let totalOperators: Set<String> = [
        "$eq", "$ne", "$gt", "$gte", "$lt", "$lte", "$cmp", "$and", "$or", "$not", "$cond", "$ifNull", "$type", "$isArray",
        "$isNumber",
    ]

    var isRowVariable: Bool { textBytes.map { $0.starts(with: "$$ROOT".utf8) || $0.starts(with: "$$CURRENT".utf8) } ?? false }
}
