import ArgumentParser
import NexaWire

/// Refuses an option that is given two different values, of which ArgumentParser would keep the last.
package enum RepeatedOptions {
    private struct Definition {
        /// With their dashes.
        let names: [String]
        let isRepeating: Bool
    }

    /// `arguments` must have been parsed as `command`, so each option in them has its value.
    package static func check(_ arguments: [String], of command: any ParsableCommand.Type) throws {
        // The definitions cost about 2 ms. Only they tell whether two names are those of one option.
        guard arguments.count(where: { $0.hasPrefix("-") }) > 1 else { return }
        let options: [Definition] = try definitions(of: command)
        guard let name = conflict(in: arguments, options) else { return }
        Console.complain("\(name) is given more than once, with different values")
        throw ExitCode.validationFailure
    }

    /// The options that take a value, from the JSON that `--experimental-dump-help` prints.
    private static func definitions(of command: any ParsableCommand.Type) throws -> [Definition] {
        let json: String = command._dumpHelp()
        let encoded: [UInt8] = try JSONParser.parse(json)
        let help: MessagePackValue = try MessagePackValue(decoding: encoded)
        let all: [MessagePackValue] = help["command"]?["arguments"]?.arrayValue ?? []
        var options: [Definition] = []
        for argument in all where argument["kind"]?.stringValue == "option" {
            var names: [String] = []
            for name in argument["names"]?.arrayValue ?? [] {
                let dashes: String = name["kind"]?.stringValue == "long" ? "--" : "-"
                if let text = name["name"]?.stringValue { names.append(dashes + text) }
            }
            options.append(Definition(names: names, isRepeating: argument["isRepeating"]?.boolValue == true))
        }
        return options
    }

    /// The name of the first option whose value differs from an earlier one.
    private static func conflict(in arguments: [String], _ options: [Definition]) -> String? {
        var values: [Int: String] = [:]
        var rest: ArraySlice<String> = arguments[...]
        while let word = rest.popFirst(), word != "--" {
            guard word.hasPrefix("-") else { continue }
            let parts: [Substring] = word.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            // Short names may share a dash, as in `-qc 5`.
            let names: [String] = word.hasPrefix("--") ? [String(parts[0])] : parts[0].dropFirst().map { "-\($0)" }
            for name in names {
                guard let index = options.firstIndex(where: { $0.names.contains(name) }) else { continue }
                let given: String? = parts.count == 2 ? String(parts[1]) : rest.popFirst()
                guard let value = given, !options[index].isRepeating else { continue }
                if let earlier = values.updateValue(value, forKey: index), earlier != value { return name }
            }
        }
        return nil
    }
}
