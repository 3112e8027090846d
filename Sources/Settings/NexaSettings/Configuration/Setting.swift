/// A setting: the name that flags and files share, how its text is read, and how it is shown. Each is declared with its property in
/// `ServerConfiguration`.
///
///     name          flag            variable              file
///     max-frame     --max-frame     NEXADB_MAX_FRAME      max-frame = 16MiB

package struct Setting: Sendable {
    package let name: String
    package let help: String
    /// Which texts are values, if `help` does not say so.
    var format: String?
    /// Its flag takes no value and stands for `true`.
    package var isSwitch = false
    let read: @Sendable (inout ServerConfiguration, String) -> Bool
    let show: @Sendable (ServerConfiguration) -> String

    /// The environment variable of this setting.
    package var variable: String { Self.variable(of: name) }

    static func variable(of name: String) -> String { "NEXADB_" + name.uppercased().map { $0 == "-" ? "_" : $0 } }

    /// The settings that the previous release had and this one lacks, with what to do instead.
    package static let removed: [(name: String, advice: String)] = [
        ("network", "it had no effect, so remove it"),
        ("table-format", "remove it, and set max-cluster-version if you may return to the previous release"),
    ]

    /// Reads `text` into `configuration`; `source` is named in the error.
    package func apply(_ text: String, to configuration: inout ServerConfiguration, source: String) throws(ConfigurationError) {
        guard read(&configuration, text) else {
            throw ConfigurationError(
                "\(source): '\(text)' is not a valid value for \(name) (\(help)\(format.map { ", " + $0 } ?? ""))")
        }
    }

    /// The value as text that `apply` reads back.
    package func text(in configuration: ServerConfiguration) -> String { show(configuration) }

    package static func named(_ name: String) -> Setting? { all.first { $0.name == name } }

    /// Those of the properties of `ServerConfiguration`, in their order.
    package static let all: [Setting] = Mirror(reflecting: ServerConfiguration()).children.compactMap {
        ($0.value as? any SettingProperty)?.setting
    }

    // MARK: Kinds of values

    typealias Path<Value> = any WritableKeyPath<ServerConfiguration, Value> & Sendable

    /// `parse` answers nil for a text that is no value.
    static func value<Value>(
        _ name: String, _ help: String, _ path: Path<Value>, parse: @escaping @Sendable (String) -> Value?,
        show: @escaping @Sendable (Value) -> String, format: String? = nil, isSwitch: Bool = false
    ) -> Setting {
        Setting(
            name: name, help: help, format: format, isSwitch: isSwitch,
            read: { configuration, text in
                guard let value = parse(text) else { return false }
                configuration[keyPath: path] = value
                return true
            }, show: { show($0[keyPath: path]) })
    }

    /// The text `off` stands for nil.
    static func optional<Value>(
        _ name: String, _ help: String, _ path: Path<Value?>, parse: @escaping @Sendable (String) -> Value?,
        show: @escaping @Sendable (Value) -> String = { (value: Value) in "\(value)" }
    ) -> Setting {
        value(
            name, help, path, parse: { text -> Value?? in text == "off" ? .some(nil) : parse(text).map { .some($0) } },
            show: { $0.map(show) ?? "off" })
    }

    static func text(_ name: String, _ help: String, _ path: Path<String>) -> Setting {
        value(name, help, path, parse: { $0.isEmpty ? nil : $0 }, show: { $0 })
    }

    static func optionalText(
        _ name: String, _ help: String, _ path: Path<String?>, isValid: @escaping @Sendable (String) -> Bool = { !$0.isEmpty }
    ) -> Setting {
        optional(name, help, path, parse: { isValid($0) ? $0 : nil })
    }

    static func host(_ name: String, _ help: String, _ path: Path<String>) -> Setting {
        value(name, help, path, parse: { ClusterMember.host(parsing: $0) }, show: { $0 })
    }

    /// Names in lower case, separated by commas.
    static func names(_ name: String, _ help: String, _ path: Path<[String]>) -> Setting {
        value(
            name, help, path,
            parse: { text in
                let parts = text == "off" ? [] : text.lowercased().split(separator: ",", omittingEmptySubsequences: false)
                let names = parts.map { String(ConfigurationLine.trim($0)) }
                return names.allSatisfy { !$0.isEmpty && !$0.contains(" ") } ? names : nil
            }, show: { $0.isEmpty ? "off" : $0.joined(separator: ",") })
    }

    static func flag(_ name: String, _ help: String, _ path: Path<Bool>) -> Setting {
        value(
            name, help, path,
            parse: { text in
                switch text.lowercased() {
                case "true", "yes", "on", "1": true
                case "false", "no", "off", "0": false
                default: nil
                }
            }, show: { "\($0)" }, format: "true or false", isSwitch: true)
    }

    static func number(_ name: String, _ help: String, _ path: Path<Int>, _ range: ClosedRange<Int>) -> Setting {
        value(
            name, help, path, parse: { Int($0, in: range) }, show: { "\($0)" },
            format: "\(range.lowerBound) to \(range.upperBound)")
    }

    static func byteCount(_ name: String, _ help: String, _ path: Path<ByteCount>) -> Setting {
        value(
            name, help, path, parse: { ByteCount(parsing: $0) }, show: { $0.text },
            format: "a size such as 64KiB, 16MiB, 1GiB")
    }

    static func limit(_ name: String, _ help: String, _ path: Path<TimeLimit>) -> Setting {
        value(
            name, help, path, parse: { TimeLimit(parsing: $0) }, show: { $0.text },
            format: "a duration such as 250ms, 30s, 10m, 2h, 1d, or off")
    }

    /// A duration of hours or days. A bare number is refused: as seconds it is never what was meant.
    static func period(_ name: String, _ help: String, _ path: Path<TimeLimit>) -> Setting {
        value(
            name, help, path, parse: { Int($0) ?? 0 > 0 ? nil : TimeLimit(parsing: $0) }, show: { $0.text },
            format: "a duration with a unit, such as 12h or 7d, or off")
    }

    static func choice<Value: RawRepresentable<String> & Sendable>(_ name: String, _ help: String, _ path: Path<Value>) -> Setting
    {
        value(name, help, path, parse: { Value(rawValue: $0.lowercased()) }, show: { $0.rawValue })
    }
}

/// Makes a property of `ServerConfiguration` a setting. The value stays a stored one: requests read it with one load.
@propertyWrapper
package struct Configured<Value: Equatable & Sendable>: Equatable, Sendable, SettingProperty {
    package var wrappedValue: Value
    private let makeSetting: @Sendable () -> Setting
    fileprivate var setting: Setting { makeSetting() }

    package init(wrappedValue: Value, _ setting: @autoclosure @escaping @Sendable () -> Setting) {
        self.wrappedValue = wrappedValue
        makeSetting = setting
    }

    package static func == (left: Self, right: Self) -> Bool { left.wrappedValue == right.wrappedValue }
}

private protocol SettingProperty {
    var setting: Setting { get }
}

extension Int {
    /// Nil: the text is no number of the range.
    init?(_ text: String, in range: ClosedRange<Int>) {
        guard let value = Int(text), range.contains(value) else { return nil }
        self = value
    }
}
