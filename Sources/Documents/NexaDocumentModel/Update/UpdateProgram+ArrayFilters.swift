import NexaWire

/// `$arrayFilters`: which elements `$[name]` stands for.
///
///     {"$set": {"grades.$[low].passed": false}, "$arrayFilters": [{"low.points": {"$lt": 50}}]}
extension UpdateProgram {
    static let arrayFilters: StaticString = "$arrayFilters"
    private static let elementFilterCountMax = 16

    mutating func readElementFilters(_ list: UnsafeRawBufferPointer) throws(DocumentError) {
        guard let filters = ArrayAddition.elements(of: list), filters.count <= Self.elementFilterCountMax else {
            throw Self.badArrayFilters("it must be an array of at most \(Self.elementFilterCountMax) filters")
        }
        for filter in filters {
            guard let name = Self.elementName(in: filter) else {
                throw Self.badArrayFilters(
                    "all conditions of a filter must begin with the element's name: {\"item.price\": {\"$gt\": 5}}")
            }
            if elementFilters.contains(where: { areEqual($0.name, name) }) {
                throw Self.badArrayFilters("'\(name.text)' has two filters: write both as one")
            }
            do throws(DocumentError) {
                elementFilters.append(
                    ElementFilter(name: name, filter: try CompiledFilter.compile(filter, ofElement: name, collation: collation)))
            } catch {
                throw Self.badArrayFilters(error.message)
            }
        }
    }

    static func badArrayFilters(_ reason: String) -> DocumentError {
        DocumentError(
            .badUpdate, "$arrayFilters: \(reason)",
            details: [.init("operator", "$arrayFilters"), .init("path", "$arrayFilters")])
    }

    /// The first name that all paths of a filter have; nil if they have none, or several.
    private static func elementName(in filter: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        guard var walk = FieldWalk(filter), walk.fieldCount > 0 else { return nil }
        var common: UnsafeRawBufferPointer?
        while walk.next() {
            var names = [UnsafeRawBufferPointer(rebasing: walk.name.prefix { $0 != UInt8(ascii: ".") })]
            if walk.name.first == UInt8(ascii: "$") {
                guard let parts = ArrayAddition.elements(of: walk.value) else { return nil }
                names = parts.compactMap { elementName(in: $0) }
                guard names.count == parts.count else { return nil }
            }
            for name in names {
                if let common, !areEqual(common, name) { return nil }
                common = name
            }
        }
        return common.flatMap { $0.isEmpty ? nil : $0 }
    }
}
