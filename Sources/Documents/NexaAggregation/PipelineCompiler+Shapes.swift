import NexaDocumentModel
import NexaQuery
import NexaWire

/// The stages that change the fields of a row.
extension PipelineCompiler {
    mutating func project(_ value: ValueBytes) throws(DocumentError) -> Stage {
        guard let fields = FieldWalk(value), fields.fieldCount > 0 else {
            throw refuse("$project", "needs an object with at least one field")
        }
        let isExcluding = try excludes(value, isTop: true) ?? false
        let shape = RowShape(isIncluding: !isExcluding)
        var walk = fields
        var keepsID = !isExcluding
        while walk.next() {
            if walk.isNamed("_id"), let flag = Self.flag(walk.value) {
                keepsID = flag
                if !flag, isExcluding { _ = shape.insert(try path("$project", walk.name), .drop) }
            } else {
                if walk.isNamed("_id") { keepsID = false }
                try add(walk.value, at: try path("$project", walk.name), to: shape, isExcluding: isExcluding)
            }
        }
        if keepsID, !isExcluding { _ = shape.insert([Array("_id".utf8)[...]], .keep) }
        return ShapeStage(shape, program, stage: number, work)
    }

    /// Whether the map names the fields to leave out instead of those to keep; nil if no field in it decides that.
    private func excludes(_ map: ValueBytes, isTop: Bool) throws(DocumentError) -> Bool? {
        guard var walk = FieldWalk(map) else { return nil }
        var found: Bool?
        while walk.next() {
            var isExcluded: Bool? = Self.flag(walk.value).map { !$0 }
            if isTop, walk.isNamed("_id"), isExcluded != nil {
                // `_id` decides only when it is the only field.
                if walk.fieldCount > 1 { continue }
            } else if isExcluded == nil {
                isExcluded = Self.isNested(walk.value) ? try excludes(walk.value, isTop: false) : false
            }
            guard let isExcluded else { continue }
            guard found == nil || found == isExcluded else {
                throw refuse("$project", "cannot mix exclusion with included or computed fields, except for '_id'")
            }
            found = isExcluded
        }
        return found
    }

    /// Whether a number or a truth value includes the field: all but 0 and false do. Nil for other values.
    private static func flag(_ value: ValueBytes) -> Bool? {
        value.kind == .bool || UpdateNumber(value) != nil ? value.isTrue : nil
    }

    /// A map of fields, not one of operators.
    private static func isNested(_ value: ValueBytes) -> Bool {
        guard var walk = FieldWalk(value), walk.next() else { return false }
        return walk.name.first != UInt8(ascii: "$")
    }

    private mutating func add(
        _ value: ValueBytes, at path: [ArraySlice<UInt8>], to shape: RowShape, isExcluding: Bool
    ) throws(DocumentError) {
        if Self.isNested(value), var walk = FieldWalk(value) {
            while walk.next() {
                try add(walk.value, at: path + (try self.path("$project", walk.name)), to: shape, isExcluding: isExcluding)
            }
            return
        }
        let action: RowShape.Action =
            Self.flag(value) != nil ? (isExcluding ? .drop : .keep) : .compute(try expressions.compile(value))
        try insert(path, action, into: shape, "$project")
    }

    private func insert(
        _ path: [ArraySlice<UInt8>], _ action: RowShape.Action, into shape: RowShape, _ name: String
    ) throws(DocumentError) {
        guard path.count <= 100, shape.insert(path, action) else {
            throw refuse(
                name,
                "names '\(String(decoding: Array(path.joined(separator: [UInt8(ascii: ".")])), as: UTF8.self))' twice, or a part of it"
            )
        }
    }

    mutating func addFields(_ name: String, _ value: ValueBytes) throws(DocumentError) -> Stage {
        guard var walk = FieldWalk(value) else { throw refuse(name, "needs an object of fields") }
        let shape = RowShape(isIncluding: false)
        while walk.next() {
            try addField(name, walk.value, at: try path(name, walk.name), to: shape)
        }
        return ShapeStage(shape, program, stage: number, work)
    }

    private mutating func addField(
        _ name: String, _ value: ValueBytes, at path: [ArraySlice<UInt8>], to shape: RowShape
    ) throws(DocumentError) {
        guard Self.isNested(value), var walk = FieldWalk(value) else {
            return try insert(path, .compute(try expressions.compile(value)), into: shape, name)
        }
        while walk.next() { try addField(name, walk.value, at: path + (try self.path(name, walk.name)), to: shape) }
    }

    mutating func unset(_ value: ValueBytes) throws(DocumentError) -> Stage {
        let shape = RowShape(isIncluding: false)
        var names: [ValueBytes] = []
        var elements = ElementWalk(value)
        while let element = elements.next() { names.append(element) }
        if !value.isArray { names = [value] }
        for name in names {
            guard let text = name.textBytes else { throw refuse("$unset", "needs a field name, or an array of names") }
            try insert(try path("$unset", text), .drop, into: shape, "$unset")
        }
        guard !names.isEmpty else { throw refuse("$unset", "needs at least one field") }
        return ShapeStage(shape, program, stage: number, work)
    }

    mutating func unwind(_ value: ValueBytes) throws(DocumentError) -> Stage {
        var options = UnwindStage.Options()
        var array = value
        if var walk = FieldWalk(value) {
            array = .none
            while walk.next() {
                if walk.isNamed("path") {
                    array = walk.value
                } else if walk.isNamed("preserveNullAndEmptyArrays"), walk.value.kind == .bool {
                    options.keepsEmpty = walk.value.isTrue
                } else if walk.isNamed("includeArrayIndex") {
                    guard let name = walk.value.textBytes else {
                        throw refuse("$unwind", "needs the path of a field as 'includeArrayIndex'")
                    }
                    let variable = expressions.stageVariable()
                    options.index = (RowShape(.compute(variable.node), at: try path("$unwind", name)), variable.number)
                } else {
                    throw refuse(
                        "$unwind",
                        "takes 'path', 'includeArrayIndex' and 'preserveNullAndEmptyArrays'; '\(walk.name.text)' is invalid")
                }
            }
        }
        guard let text = array.textBytes, text.first == UInt8(ascii: "$") else {
            throw refuse("$unwind", "needs the path of an array, such as \"$items\"")
        }
        options.path = try path("$unwind", UnsafeRawBufferPointer(rebasing: text[1...]))
        return UnwindStage(options, program, stage: number, work)
    }
}
