// The options of `nexadb serve`, one for each of `Setting.all`. Their values are text, which the setting parses.
//
// ArgumentParser finds options by reflection and fills them by decoding. This type answers both from the list of settings.

import ArgumentParser
import NexaSettings

struct ServeSettings: ParsableArguments, CustomReflectable {
    /// The name and the text of each option that was given.
    private(set) var flags: [(name: String, text: String)] = []

    private struct Key: CodingKey {
        let stringValue: String
        var intValue: Int? { nil }

        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }
    }

    init() {}

    init(from decoder: any Decoder) throws {
        let options = try decoder.container(keyedBy: Key.self)
        for setting in Setting.all {
            let key = Key(stringValue: setting.name)
            if setting.isSwitch {
                if try options.decode(Flag<Bool>.self, forKey: key).wrappedValue { flags.append((setting.name, "true")) }
            } else if let text = try options.decode(Option<String?>.self, forKey: key).wrappedValue {
                flags.append((setting.name, text))
            }
        }
        for (name, _) in Setting.removed {
            guard let text = try options.decode(Option<String?>.self, forKey: Key(stringValue: name)).wrappedValue else {
                continue
            }
            flags.append((name, text))
        }
    }

    var customMirror: Mirror {
        let defaults = ServerConfiguration()
        let options = Setting.all.map { setting -> Mirror.Child in
            let name = NameSpecification.customLong(setting.name)
            let help = "\(setting.help)."
            if setting.isSwitch { return (setting.name, Flag(wrappedValue: false, name: name, help: "\(help)")) }
            return (setting.name, Option<String?>(name: name, help: "\(help) (default: \(setting.text(in: defaults)))"))
        }
        // Parsed only so that the error can say what to do.
        let removed: [Mirror.Child] = Setting.removed.map {
            ($0.name, Option<String?>(name: .customLong($0.name), help: .private))
        }
        return Mirror(self, children: options + removed)
    }
}
