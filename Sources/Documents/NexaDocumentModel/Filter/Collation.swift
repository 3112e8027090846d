import CSupport
import NexaWire

/// How a request or an index compares strings: by their bytes, or as `nexa_collation.h` describes.
///
///     {"locale": "en", "strength": 2}      ignores case
///     {"locale": "simple"}                 bytes, the default
package struct Collation: Sendable, Equatable, BitwiseCopyable {
    package static var binary: Collation { Collation(code: 0, locale: 0) }

    /// The locales for which CLDR does not tailor the root order.
    private static let locales: [String] = ["en", "en_US", "de", "fr", "id", "it", "ms", "nl", "pt", "sw"]
    /// MongoDB's other options, with the values that ask for nothing.
    private static let neutralOptions: [String: [MessagePackValue]] = [
        "caseLevel": [false], "caseFirst": ["off"], "alternate": ["non-ignorable"], "maxVariable": ["punct", "space"],
        "normalization": [false], "backwards": [false],
    ]

    package let code: nexa_collation
    /// Its place in `locales`. It is only shown, and does not affect the order.
    private let locale: UInt8

    @inline(__always)
    package var isBinary: Bool { code == 0 }

    /// Whether both order all strings alike.
    @inline(__always)
    package func agrees(with other: Collation) -> Bool { code == other.code }

    /// As `compareValues`.
    @inline(__always)
    package func compare(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Int32 {
        isBinary
            ? compareValues(left, right) : nexa_mp_collate(left.baseAddress, left.count, right.baseAddress, right.count, code)
    }

    /// As `valuesAreEqual`.
    @inline(__always)
    package func equates(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Bool {
        isBinary ? valuesAreEqual(left, right) : compare(left, right) == 0
    }
}

// MARK: As MessagePack

extension Collation {
    /// The `collation` of a request. BAD_REQUEST names an option that is wrong or not supported.
    package init(request bytes: UnsafeRawBufferPointer) throws(DocumentError) {
        try self.init((bytes.count <= 1024 ? try? MessagePackValue(decoding: bytes) : nil) ?? .null)
    }

    package init(_ value: MessagePackValue) throws(DocumentError) {
        guard case .map(let entries) = value, let name: String = value["locale"]?.stringValue else {
            throw Self.refusal("must be an object with a 'locale', such as {\"locale\": \"en\", \"strength\": 2}")
        }
        if name == "simple" {
            guard entries.count == 1 else { throw Self.refusal("takes no other option with the locale \"simple\"") }
            self = .binary
            return
        }
        guard let locale: Int = Self.locales.firstIndex(of: name) else {
            throw Self.refusal(
                "does not support the locale '\(name.prefix(64))': use \(Self.locales.joined(separator: ", ")) or simple")
        }
        var (strength, isNumeric): (Int, Bool) = (3, false)
        for entry: MessagePackValue.Entry in entries where entry.value != .null {
            switch entry.key.stringValue ?? "" {
            case "locale": break
            case "strength":
                guard let level = (1...3).first(where: { [.int(Int64($0)), .double(Double($0))].contains(entry.value) }) else {
                    throw Self.refusal("supports only 1, 2 and 3 as 'strength'")
                }
                strength = level
            case "numeric_ordering", "numericOrdering":
                guard let flag: Bool = entry.value.boolValue else {
                    throw Self.refusal("takes true or false as 'numeric_ordering'")
                }
                isNumeric = flag
            case let option:
                guard let neutral: [MessagePackValue] = Self.neutralOptions[option] else {
                    throw Self.refusal("has no option '\(option.prefix(64))': it takes locale, strength and numeric_ordering")
                }
                guard neutral.contains(entry.value) else { throw Self.refusal("supports only the default of '\(option)'") }
            }
        }
        self.init(code: UInt8(strength | (isNumeric ? NEXA_COLLATION_NUMERIC : 0)), locale: UInt8(locale))
    }

    /// The field `collation` of an index or a plan; none if it is binary.
    package var entries: [MessagePackValue.Entry] {
        if isBinary { return [] }
        var options: [MessagePackValue.Entry] = [
            .init("locale", .string(Self.locales[Int(locale)])),
            .init("strength", .int(Int64(Int(code) & NEXA_COLLATION_STRENGTH))),
        ]
        if Int(code) & NEXA_COLLATION_NUMERIC != 0 { options.append(.init("numeric_ordering", true)) }
        return [.init("collation", .map(options))]
    }

    package static func refusal(_ reason: String) -> DocumentError {
        DocumentError(.badRequest, "'collation' \(reason)", details: [.init("field", "collation")])
    }
}
