import NexaWire

/// The operand of `$push` or `$addToSet`: one value, or `{"$each": [...]}`, for `$push` with `$position`, `$sort` and `$slice`.
package struct ArrayAddition {
    /// The values, one after the other, and their number.
    private(set) var body: UnsafeRawBufferPointer = .none
    private(set) var count: Int = 0
    /// The values of `$addToSet`.
    var distinct: ValueSet?
    /// Where the values go: from the front, or negative from the end.
    private(set) var position: Int?
    private(set) var sort: ElementOrder?
    /// How many elements remain: from the front, or negative from the end.
    private(set) var slice: Int?

    var onlyAppends: Bool { position == nil && sort == nil && slice == nil }
    /// Whether it can do nothing but cut the end off.
    var onlySlices: Bool { count == 0 && sort == nil && (slice ?? -1) >= 0 }

    init(_ operand: UnsafeRawBufferPointer, _ operation: UpdateOperator, _ path: UnsafeRawBufferPointer) throws(DocumentError) {
        guard var walk = FieldWalk(operand), walk.fieldCount > 0, walk.next(),
            walk.name.isOperatorName || (operation == .push && findValue("$each", in: operand) != nil)
        else {
            (body, count) = (operand, 1)
            return
        }
        var hasValues = false
        repeat {
            var reader = MessagePackReader(walk.value)
            if walk.isNamed("$each") {
                guard let length = try? reader.readArrayHeader() else { throw operation.refusal(path, "$each takes an array") }
                (body, count) = (UnsafeRawBufferPointer(rebasing: walk.value[reader.position...]), length)
                hasValues = true
            } else if operation == .push, walk.isNamed("$position") {
                guard let number = try? reader.readInt64() else { throw operation.refusal(path, "$position takes an integer") }
                position = Int(number)
            } else if operation == .push, walk.isNamed("$slice") {
                guard let number = try? reader.readInt64() else { throw operation.refusal(path, "$slice takes an integer") }
                slice = Int(number)
            } else if operation == .push, walk.isNamed("$sort") {
                guard let order = ElementOrder(walk.value) else {
                    throw operation.refusal(path, "$sort takes 1, -1 or an object that maps paths to 1 or -1")
                }
                sort = order
            } else {
                throw operation.refusal(
                    path, "'\(UnsafeRawBufferPointer(rebasing: walk.name.prefix(64)).text)' is not one of its modifiers")
            }
        } while walk.next()
        guard hasValues else { throw operation.refusal(path, "modifiers need $each") }
    }

    var values: [UnsafeRawBufferPointer] { Self.list(body, count: count) ?? [] }

    /// The elements of an array; nil if the value is none.
    package static func elements(of value: UnsafeRawBufferPointer) -> [UnsafeRawBufferPointer]? {
        var reader = MessagePackReader(value)
        guard let count = try? reader.readArrayHeader() else { return nil }
        return list(UnsafeRawBufferPointer(rebasing: value[reader.position...]), count: count)
    }

    private static func list(_ value: UnsafeRawBufferPointer, count: Int) -> [UnsafeRawBufferPointer]? {
        var reader = MessagePackReader(value)
        var elements: [UnsafeRawBufferPointer] = []
        elements.reserveCapacity(Swift.min(count, value.count))
        for _ in 0..<count {
            guard let element = try? reader.readRawValue() else { return nil }
            elements.append(element)
        }
        return elements
    }
}

/// `$sort` of `$push`: whole elements, or values at paths of elements that are maps. A missing value counts as null.
struct ElementOrder {
    private var keys: [(path: FieldPath?, isDescending: Bool)] = []

    init?(_ value: UnsafeRawBufferPointer) {
        if let isDescending = Self.direction(value) {
            keys = [(nil, isDescending)]
            return
        }
        guard var walk = FieldWalk(value), walk.fieldCount > 0 else { return nil }
        while walk.next() {
            guard let path = FieldPath(walk.name), let isDescending = Self.direction(walk.value) else { return nil }
            keys.append((path, isDescending))
        }
    }

    private static func direction(_ value: UnsafeRawBufferPointer) -> Bool? {
        var reader = MessagePackReader(value)
        switch try? reader.readInt64() {
        case 1: return false
        case -1: return true
        default: return nil
        }
    }

    /// Sorts the elements; equal ones keep their order.
    func sort(_ elements: inout [UnsafeRawBufferPointer], _ collation: Collation, _ budget: WriteBudget) throws(DocumentError) {
        try budget.sort(&elements) { left, right in
            for key in keys {
                let order = collation.compare(Self.value(left, key.path), Self.value(right, key.path))
                if order != 0 { return key.isDescending ? order > 0 : order < 0 }
            }
            return false
        }
    }

    /// A missing value has no bytes, and counts as null: the lowest of all.
    private static func value(_ element: UnsafeRawBufferPointer, _ path: FieldPath?) -> UnsafeRawBufferPointer {
        guard let path else { return element }
        guard MessagePackReader(element).nextKind == .map else { return .none }
        var value = element
        for index in 0..<path.segmentCount {
            value = path.text.withUnsafeBytes {
                child(of: value, named: UnsafeRawBufferPointer(rebasing: $0[path.segmentRange(index)]))
            }
        }
        return value.first == 0xC0 ? .none : value
    }

    /// A field of a map, or an element of an array by its index. Unlike in a filter, a name does not
    /// look into the elements of an array.
    private static func child(of value: UnsafeRawBufferPointer, named name: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        if var walk = FieldWalk(value) {
            while walk.next() {
                if areEqual(walk.name, name) { return walk.value }
            }
            return .none
        }
        var reader = MessagePackReader(value)
        guard let count = try? reader.readArrayHeader(), let index = Int(name.text), (0..<count).contains(index) else {
            return .none
        }
        for _ in 0..<index { try? reader.skipValue() }
        return (try? reader.readRawValue()) ?? .none
    }
}
