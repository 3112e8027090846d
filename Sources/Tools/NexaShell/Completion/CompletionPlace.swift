import NexaWire

/// The syntactic position of the cursor, computed from the text before it.
package struct CompletionPlace: Equatable {
    package enum Kind: Equatable {
        case command
        case dotCommand
        case showable
        case database
        case topic
        case mode
        case onOrOff
        case readConcern
        /// The name of a file, with or without an opening quote.
        case file(isQuoted: Bool)
        /// After `db.`
        case databaseMember
        /// After `db.NAME.`: a method, or the next part of a name with dots.
        case collectionMember(String)
        /// After `find(...).`
        case chain
        /// A key of a document or a filter. A filter also has operators such as `$and`.
        case field(collection: String, isFilter: Bool)
        /// A key of an update: a field to replace, or an operator.
        case update(collection: String)
        /// A key of a stage of a pipeline.
        case stage
        /// An operator for one field of a filter, such as `$gt`.
        case condition
        case indexOption
        /// An option of a search.
        case searchOption(method: String)
        /// After a search, as in `vectorSearch(...).`
        case searchChain
        /// Between the quotes of `db["`
        case collectionInQuotes
        case nothing
    }

    package let kind: Kind
    /// The part of the current word that was typed.
    package let typed: String

    package init(before text: String) {
        if let name = Self.fileName(text) {
            let isQuoted = name.first == "\"" || name.first == "'"
            self.init(.file(isQuoted: isQuoted), String(isQuoted ? name.dropFirst() : name))
            return
        }
        var walk = Walk(text)
        self = walk.place()
    }

    /// The typed part of a file name, which does not follow the rules for words of the language.
    private static func fileName(_ text: String) -> Substring? {
        let line = text.split(separator: "\n", omittingEmptySubsequences: false).last ?? ""
        let words = line.drop { $0 == " " }.split(separator: " ", maxSplits: 1, omittingEmptySubsequences: false)
        guard words.count == 2, words[0] == ".read" || words[0] == ".output" else { return nil }
        return words[1].drop { $0 == " " }
    }

    fileprivate init(_ kind: Kind, _ typed: String) {
        self.kind = kind
        self.typed = typed
    }
}

/// Scans unfinished text and records the open brackets.
private struct Walk {
    /// A name, dot or complete call of the current statement, outside brackets.
    private enum Step: Equatable {
        case name(String)
        case dot, call
    }

    /// An open bracket.
    private struct Frame {
        let bracket: UInt8
        /// For a map: the current key, complete or not.
        var key = ""
        var awaitsValue = false
        /// For a call: the number of arguments before the cursor.
        var argument = 0
    }

    private var scanner: RelaxedJSON
    private var steps: [Step] = []
    private var frames: [Frame] = []
    private var lastText = ""

    private static let filterMethods = [
        "find", "findOne", "count", "countDocuments", "updateOne", "updateMany", "replaceOne", "deleteOne", "deleteMany",
        "findOneAndUpdate", "findOneAndReplace", "findOneAndDelete",
    ]
    private static let updateMethods = ["update", "updateOne", "updateMany", "findOneAndUpdate"]

    init(_ text: String) { scanner = RelaxedJSON(text) }

    mutating func place() -> CompletionPlace {
        while true {
            let before = scanner.position
            scanner.skipSpace()
            let skipped = scanner.bytes[before..<scanner.position]
            if frames.isEmpty, skipped.contains(10) { steps.removeAll() }
            guard let byte = scanner.next else { return place(word: "", isApart: !skipped.isEmpty) }
            if byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "'") {
                let start = scanner.position + 1
                guard let text = try? scanner.quoted() else {
                    return placeInQuotes(String(decoding: scanner.bytes[start...], as: UTF8.self))
                }
                lastText = text
                if isAtKey { frames[frames.count - 1].key = text }
            } else if let word = scanner.name() {
                if scanner.isAtEnd { return place(word: word, isApart: !skipped.isEmpty) }
                if frames.isEmpty { steps.append(.name(word)) } else if isAtKey { frames[frames.count - 1].key += word }
            } else {
                scanner.position += 1
                take(byte)
            }
        }
    }

    private var isAtKey: Bool { frames.last.map { $0.bracket == UInt8(ascii: "{") && !$0.awaitsValue } ?? false }

    private mutating func take(_ byte: UInt8) {
        switch byte {
        case UInt8(ascii: "{"), UInt8(ascii: "["), UInt8(ascii: "("): frames.append(Frame(bracket: byte))
        case UInt8(ascii: "}"), UInt8(ascii: "]"), UInt8(ascii: ")"):
            _ = frames.popLast()
            // `db["name"]` means the same as `db.name`.
            if frames.isEmpty { steps += byte == UInt8(ascii: "]") ? [.dot, .name(lastText)] : [.call] }
        case UInt8(ascii: ","):
            guard !frames.isEmpty else { return }
            frames[frames.count - 1].key = ""
            frames[frames.count - 1].awaitsValue = false
            frames[frames.count - 1].argument += 1
        case UInt8(ascii: ":"): if !frames.isEmpty { frames[frames.count - 1].awaitsValue = true }
        case UInt8(ascii: "."): if frames.isEmpty { steps.append(.dot) } else if isAtKey { frames[frames.count - 1].key += "." }
        case UInt8(ascii: ";"): if frames.isEmpty { steps.removeAll() }
        default: break
        }
    }

    // MARK: Decisions

    private func place(word: String, isApart: Bool) -> CompletionPlace {
        if !frames.isEmpty { return isAtKey ? placeOfKey(frames.last!.key + word) : CompletionPlace(.nothing, word) }
        let kind: CompletionPlace.Kind =
            switch steps {
            case []: .command
            case [.dot]: .dotCommand
            case [.name("show")] where isApart: .showable
            case [.name("use")] where isApart: .database
            case [.name("help")] where isApart, [.dot, .name("help")] where isApart: .topic
            case [.dot, .name("mode")] where isApart: .mode
            case [.dot, .name("timer")] where isApart: .onOrOff
            case [.dot, .name("read_concern")] where isApart: .readConcern
            default: kindBehindDatabase
            }
        return CompletionPlace(kind, word)
    }

    private var kindBehindDatabase: CompletionPlace.Kind {
        guard steps.first == .name("db"), steps.last == .dot else { return .nothing }
        if steps.count == 2 { return .databaseMember }
        guard let call = steps.firstIndex(of: .call) else { return .collectionMember(names(steps).joined(separator: ".")) }
        switch steps[call - 1] {
        case .name("find"): return .chain
        case .name(let method) where ShellWords.searchMethods.contains(method): return .searchChain
        default: return .nothing
        }
    }

    private func names(_ steps: some Sequence<Step>) -> [String] {
        steps.dropFirst().compactMap { if case .name(let name) = $0 { name } else { nil } }
    }

    private func placeInQuotes(_ text: String) -> CompletionPlace {
        if isAtKey { return placeOfKey(text) }
        if frames.count == 1, frames[0].bracket == UInt8(ascii: "["), steps == [.name("db")] {
            return CompletionPlace(.collectionInQuotes, text)
        }
        return CompletionPlace(.nothing, text)
    }

    /// The place for a cursor at a key of a map, which is the innermost open bracket.
    private func placeOfKey(_ typed: String) -> CompletionPlace {
        guard steps.first == .name("db"), case .name(let method) = steps.last, frames[0].bracket == UInt8(ascii: "(") else {
            return CompletionPlace(.nothing, typed)
        }
        let path = names(steps.prefix { $0 != .call })
        let collection = path.dropLast().joined(separator: ".")
        if method == "aggregate" {
            let isStage = frames.count == 3 && frames[1].bracket == UInt8(ascii: "[")
            if isStage { return CompletionPlace(.stage, typed) }
            let isInMatch = frames.count > 3 && frames[2].key == "$match"
            guard isInMatch else {
                return CompletionPlace(frames.count == 4 ? .field(collection: collection, isFilter: false) : .nothing, typed)
            }
            return CompletionPlace(frames.count == 4 ? .field(collection: collection, isFilter: true) : .condition, typed)
        }
        if method == "createIndex", frames[0].argument == 1 { return CompletionPlace(.indexOption, typed) }
        let isSearch: Bool = ShellWords.searchMethods.contains(method)
        if isSearch, frames.count == 2 { return CompletionPlace(.searchOption(method: method), typed) }
        let isFilter =
            switch method {
            case _ where isSearch: frames[1].key.hasPrefix("filter")
            case "distinct": frames[0].argument == 1
            default: Self.filterMethods.contains(method) && frames[0].argument == 0
            }
        guard isFilter else {
            let isUpdate = Self.updateMethods.contains(method) && frames[0].argument == 1
            if isUpdate && frames.count == 2 { return CompletionPlace(.update(collection: collection), typed) }
            let isBelowOperator = isUpdate && frames.count == 3 && frames[1].key.hasPrefix("$")
            return CompletionPlace(
                frames.count == 2 || isBelowOperator ? .field(collection: collection, isFilter: false) : .nothing, typed)
        }
        // The enclosing key decides: below a field there are operators, otherwise this map is a filter.
        let outer = frames.dropFirst(isSearch ? 2 : 0).dropLast().last { $0.bracket == UInt8(ascii: "{") }
        if let outer, !ShellWords.connectives.contains(outer.key) { return CompletionPlace(.condition, typed) }
        return CompletionPlace(.field(collection: collection, isFilter: true), typed)
    }
}
