import Foundation
import NexaDocumentModel
import NexaTestKit
import NexaWire
import Testing

/// Random filters over random documents: the C program on bytes against a plain interpreter over value trees, written independently
/// from the rules (not from the C code).
struct FilterModelTests {
    struct Generator {
        var random: SeededGenerator

        mutating func pick<T>(_ choices: [T]) -> T { choices.randomElement(using: &random)! }
        mutating func below(_ count: Int) -> Int { Int.random(in: 0..<count, using: &random) }

        mutating func scalar() -> MessagePackValue {
            pick([
                nil, true, false, 0, 1, 2, 3, .double(1), .double(2.5), .double(.nan), -1, "", "a", "b", "ab", .uint(.max),
                .binary([1]), .ext(5, [1]),
            ])
        }

        mutating func value(_ depth: Int) -> MessagePackValue {
            switch depth == 0 ? 0 : below(6) {
            case 0, 1, 2: return scalar()
            case 3: return .array((0..<below(4)).map { _ in value(depth - 1) })
            default: return document(depth - 1)
            }
        }

        mutating func document(_ depth: Int) -> MessagePackValue {
            .map(["a", "b", "0", "1"].shuffled(using: &random).prefix(below(4)).map { .init($0, value(depth)) })
        }

        mutating func path() -> String {
            (0...below(3)).map { _ in pick(["a", "a", "b", "0", "1", "00"]) }.joined(separator: ".")
        }

        mutating func operators(_ depth: Int) -> MessagePackValue {
            var entries: [MessagePackValue.Entry] = []
            for name in Self.operatorNames.shuffled(using: &random).prefix(1 + below(2)) {
                switch name {
                case "$in", "$nin": entries.append(.init(name, .array((0..<below(4)).map { _ in value(1) })))
                case "$size": entries.append(.init(name, .int(Int64(below(4)))))
                case "$type": entries.append(.init(name, .array((0...below(2)).map { _ in pick(Self.types) })))
                case "$mod": entries.append(.init(name, [pick([1, 2, -2, 3, .double(2.5)]), pick([0, 1, -1, 2])]))
                case "$all":
                    let isSearch = depth > 0 && below(3) == 0
                    entries.append(
                        .init(name, .array((0..<below(4)).map { _ in isSearch ? ["$elemMatch": search(depth - 1)] : value(1) })))
                case "$regex":
                    entries.append(.init(name, .string(Self.patterns.randomElement(using: &random)!.pattern)))
                    if below(3) == 0 { entries.append(.init("$options", pick(["i", "s", "", "mi"]))) }
                case "$elemMatch": if depth > 0 { entries.append(.init(name, search(depth - 1))) }
                case "$exists": entries.append(.init(name, pick([true, false, 0, 1, nil, "x"])))
                case "$not": if depth > 0 { entries.append(.init(name, operators(depth - 1))) }
                default: entries.append(.init(name, value(2)))
                }
            }
            return entries.isEmpty ? ["$exists": true] : .map(entries)
        }

        static let operatorNames = [
            "$eq", "$ne", "$gt", "$gte", "$lt", "$lte", "$in", "$nin", "$exists", "$not", "$size", "$type", "$mod", "$all",
            "$elemMatch", "$regex",
        ]
        /// What each pattern means for the strings that `scalar` makes: no letter is large, no string has lines.
        static let patterns: [(pattern: String, matches: @Sendable (String) -> Bool)] = [
            ("^a", { $0.hasPrefix("a") }), ("b$", { $0.hasSuffix("b") }), ("", { _ in true }), ("^.$", { $0.count == 1 }),
            ("^(a|ab)$", { $0 == "a" || $0 == "ab" }), ("c", { _ in false }),
        ]
        static let types: [MessagePackValue] = [
            "double", "string", "object", "array", "binData", "bool", "null", "int", "long", "number", "ext", 1, 2, 3, 4, 5, 8,
            10,
            16, 18,
        ]

        /// What one element has to satisfy: operators for the element itself, or a filter on what is in it.
        mutating func search(_ depth: Int) -> MessagePackValue {
            below(2) == 0 ? operators(depth) : below(5) == 0 ? [:] : filter(depth)
        }

        mutating func filter(_ depth: Int) -> MessagePackValue {
            var entries: [MessagePackValue.Entry] = []
            var names: Set<String> = []
            for _ in 0...below(2) {
                let entry: MessagePackValue.Entry
                if depth > 0 && below(3) == 0 {
                    entry = .init(pick(["$and", "$or", "$nor"]), .array((0...below(2)).map { _ in filter(depth - 1) }))
                } else {
                    entry = .init(path(), below(3) == 0 ? value(2) : operators(2))
                }
                if names.insert(entry.key.stringValue!).inserted { entries.append(entry) }
            }
            return .map(entries)
        }
    }

    /// The rules, over trees.
    enum Model {
        static func matches(_ filter: MessagePackValue, _ document: MessagePackValue) -> Bool {
            filter.mapValue!.allSatisfy { entry in
                let name = entry.key.stringValue!
                switch name {
                case "$and": return entry.value.arrayValue!.allSatisfy { matches($0, document) }
                case "$or": return entry.value.arrayValue!.contains { matches($0, document) }
                case "$nor": return !entry.value.arrayValue!.contains { matches($0, document) }
                default:
                    let path = name.split(separator: ".").map(String.init)
                    return condition(entry.value, path, document)
                }
            }
        }

        static func condition(_ condition: MessagePackValue, _ path: [String], _ document: MessagePackValue) -> Bool {
            guard case .map(let entries) = condition, entries.first?.key.stringValue?.hasPrefix("$") == true else {
                return candidates(path, document).contains { satisfies("$eq", condition, $0) }
            }
            return entries.allSatisfy { entry in
                let found = candidates(path, document)
                let operand = entry.value
                switch entry.key.stringValue! {
                case "$ne": return !found.contains { satisfies("$eq", operand, $0) }
                case "$nin": return !found.contains { value in operand.arrayValue!.contains { satisfies("$eq", $0, value) } }
                case "$in": return found.contains { value in operand.arrayValue!.contains { satisfies("$eq", $0, value) } }
                case "$exists":
                    let wanted = operand != false && operand != 0 && operand != nil
                    return found.contains { $0 != nil } == wanted
                case "$not": return !Model.condition(operand, path, document)
                case "$size":
                    return leaves(path, document).contains { ($0.value?.arrayValue?.count).map(Int64.init) == operand.intValue }
                case "$type": return found.contains { value in operand.arrayValue!.contains { value.map(isOfType($0)) == true } }
                case "$options": return true
                case "$regex":
                    let pattern = Generator.patterns.first { .string($0.pattern) == operand }!
                    return found.contains { $0?.stringValue.map(pattern.matches) == true }
                case "$mod": return found.contains { remainder($0, operand.arrayValue![0]) == operand.arrayValue![1].intValue }
                case "$all":
                    let members = operand.arrayValue!
                    return !members.isEmpty
                        && members.allSatisfy { member in
                            if let search = member["$elemMatch"] {
                                return Model.condition(["$elemMatch": search], path, document)
                            }
                            return found.contains { satisfies("$eq", member, $0) }
                        }
                case "$elemMatch":
                    return leaves(path, document).contains { leaf in
                        leaf.value?.arrayValue?.contains { element($0, satisfies: operand) } == true
                    }
                case let name: return found.contains { satisfies(name, operand, $0) }
                }
            }
        }

        /// Operators look at the element as it is; fields are those of a map, or the indexes of an array.
        static func element(_ element: MessagePackValue, satisfies search: MessagePackValue) -> Bool {
            if let first = search.mapValue!.first?.key.stringValue, first.hasPrefix("$"),
                !["$and", "$or", "$nor"].contains(first)
            {
                return condition(search, [], element)
            }
            switch element {
            case .map: return matches(search, element)
            case .array(let members):
                return matches(search, .map(members.enumerated().map { .init(String($0.offset), $0.element) }))
            default: return false
            }
        }

        static func isOfType(_ type: MessagePackValue) -> (MessagePackValue) -> Bool {
            let names: [Int64: String] = [
                1: "double", 2: "string", 3: "object", 4: "array", 5: "binData", 8: "bool", 10: "null", 16: "int", 18: "long",
            ]
            let wanted = type.stringValue ?? names[type.intValue!]!
            return { value in
                switch value {
                case .null: wanted == "null"
                case .int(let number):
                    wanted == "number" || wanted == "long" || (wanted == "int" && Int32(exactly: number) != nil)
                case .uint(let number): wanted == "number" || wanted == "long" || (wanted == "int" && number < 2_147_483_648)
                case .float32, .double: wanted == "number" || wanted == "double"
                case .string: wanted == "string"
                case .map: wanted == "object"
                case .array: wanted == "array"
                case .binary: wanted == "binData"
                case .bool: wanted == "bool"
                case .ext(let type, _): wanted == "ext" || (wanted == "binData" && type == 100)
                }
            }
        }

        /// What is left of a number, cut to an integer, after a division; nil for other values. The generator's numbers are small or
        /// the largest of 64 bits, which is odd and a multiple of 3.
        static func remainder(_ value: MessagePackValue?, _ divisor: MessagePackValue) -> Int64? {
            let divisor = Int64(divisor.doubleValue!)
            switch value {
            case .uint(let number): return Int64(number % UInt64(abs(divisor)))
            case .int(let number): return number % divisor
            case .double(let number): return number.isNaN ? nil : Int64(number) % divisor
            default: return nil
            }
        }

        /// All values that a condition may be met by: an array at the end of a path stands for its elements and for itself.
        static func candidates(_ path: [String], _ document: MessagePackValue) -> [MessagePackValue?] {
            leaves(path, document).flatMap { leaf -> [MessagePackValue?] in
                if case .array(let elements) = leaf.value, !leaf.isElement { return elements.map { $0 } + [leaf.value] }
                return [leaf.value]
            }
        }

        /// Where a path leads; nil stands for "missing". `isElement`: taken out of an array by its index, or not out of anything.
        static func leaves(_ path: [String], _ document: MessagePackValue) -> [(value: MessagePackValue?, isElement: Bool)] {
            func inArray(_ elements: [MessagePackValue], _ path: [String]) -> [(value: MessagePackValue?, isElement: Bool)] {
                var result: [(value: MessagePackValue?, isElement: Bool)] = []
                for (index, element) in elements.enumerated() {
                    if case .map = element { result += leaves(path, element) }
                    guard path[0] == String(index) else { continue }
                    let rest = Array(path.dropFirst())
                    if rest.isEmpty {
                        result.append((element, true))
                    } else if case .map = element {
                        result += leaves(rest, element)
                    } else if case .array(let inner) = element {
                        result += inArray(inner, rest)
                    }
                }
                return result
            }
            if path.isEmpty { return [(document, true)] }
            guard case .map = document, let value = document[path[0]] else { return [(nil, false)] }
            let rest = Array(path.dropFirst())
            if rest.isEmpty { return [(value, false)] }
            switch value {
            case .map: return leaves(rest, value)
            case .array(let elements): return inArray(elements, rest)
            default: return [(nil, false)]
            }
        }

        static func satisfies(_ op: String, _ operand: MessagePackValue, _ value: MessagePackValue?) -> Bool {
            let value = value ?? nil as MessagePackValue
            guard let order = compare(value, operand) else { return false }
            switch op {
            case "$eq": return order == 0
            case "$gt": return order > 0
            case "$gte": return order >= 0
            case "$lt": return order < 0
            default: return order <= 0
            }
        }

        /// nil when the two are of different classes or one of them is NaN and the other is not.
        static func compare(_ a: MessagePackValue, _ b: MessagePackValue) -> Int? {
            if let x = a.doubleValue, let y = b.doubleValue {
                if x.isNaN || y.isNaN { return x.isNaN && y.isNaN ? 0 : nil }
            }
            let (x, y) = (a.encoded(), b.encoded())
            guard rank(a) == rank(b) else { return nil }
            // Within a class the order is ValueOrderTests' matter.
            return x.withUnsafeBytes { p in y.withUnsafeBytes { q in Int(compareValues(p, q).signum()) } }
        }

        static func rank(_ value: MessagePackValue) -> Int {
            switch value {
            case .null: 0
            case .int, .uint, .float32, .double: 1
            case .string: 2
            case .map: 3
            case .array: 4
            case .binary: 5
            case .bool: 6
            case .ext: 7
            }
        }
    }

    @Test func theProgramAgreesWithTheRules() throws {
        // The share of matches lies so near its bound that some seeds miss it in a short run.
        let seed = NexaTestKit.SeededGenerator.seed(default: 20_270_107)
        print("theProgramAgreesWithTheRules: NEXA_TEST_SEED=\(seed)")
        var generator = Generator(random: SeededGenerator(seed: seed))
        var matchCount = 0
        var refusedCount = 0
        let filterCount = TestScale.count(20_000, small: 5_000)
        for _ in 0..<filterCount {
            let filter = generator.filter(2)
            let compiled: CompiledFilter
            do throws(DocumentError) {
                compiled = try FilterCasesTests.compile(filter)
            } catch {
                // Paths within `$elemMatch` within each other may have more than are allowed.
                guard error.message.contains("array indexes") else { throw error }
                refusedCount += 1
                continue
            }
            for _ in 0..<5 {
                let document = generator.document(3)
                let got = document.encoded().withUnsafeBytes { compiled.matches($0) }
                let expected = Model.matches(filter, document)
                matchCount += expected ? 1 : 0
                let inPieces = Self.verdictInPieces(compiled, document)
                if got != expected || inPieces != expected {
                    Issue.record("\(JSONText.write(filter)) on \(JSONText.write(document)): \(got), in pieces \(inPieces)")
                    return
                }
            }
        }
        // Both outcomes are frequent, or the test says little.
        #expect((filterCount / 2...filterCount * 9 / 2).contains(matchCount))
        #expect(refusedCount < filterCount / 100)
    }

    /// The same evaluation, paused before every condition but the first.
    private static func verdictInPieces(_ filter: CompiledFilter, _ document: MessagePackValue) -> Bool {
        document.encoded().withUnsafeBytes { bytes in
            var place = FilterPlace()
            for _ in 0..<10_000 {
                if let verdict = filter.verdict(on: bytes, from: &place, work: 1) { return verdict }
            }
            preconditionFailure("the evaluation does not end")
        }
    }

    /// A small generator whose sequence depends on the seed alone.
    struct SeededGenerator: RandomNumberGenerator {
        private var state: UInt64

        init(seed: UInt64) { state = seed }

        mutating func next() -> UInt64 {
            state &+= 0x9E37_79B9_7F4A_7C15
            var z = state
            z = (z ^ (z >> 30)) &* 0xBF58_476D_1CE4_E5B9
            z = (z ^ (z >> 27)) &* 0x94D0_49BB_1331_11EB
            return z ^ (z >> 31)
        }
    }
}
