import NexaDocumentModel
import NexaDocuments
import NexaWire

/// `foreignField` or `connectToField`: the condition `{field: {$in: local}}` of a filter, with
/// values that change from row to row.
final class JoinField: JoinCondition {
    let field: FieldPath
    let local: LocalValues

    init(_ field: FieldPath, _ local: LocalValues) {
        (self.field, self.local) = (field, local)
        if field.text.withUnsafeBytes(FilterSubject(times: .stored).holdsTime) { local.asServerTimes = true }
    }

    var bounds: ExpressionBounds {
        // The bounds of more values would take much more memory than the values.
        local.values.count <= FilterLimits().memberCountMax
            ? ExpressionBounds(field, oneOf: local.values.elements) : ExpressionBounds()
    }

    func holds(in document: ValueBytes) throws(DocumentError) -> Bool {
        var isFound = false
        try field.eachJoinValue(in: document) { value throws(DocumentError) in
            if try local.contains(value) { isFound = true }
            return !isFound
        }
        return isFound
    }
}

extension FieldPath {
    private struct Visit {
        let body: (ValueBytes) throws(DocumentError) -> Bool
        var error: DocumentError?
    }

    /// Passes the values that a filter compares at this path to `body`, until it returns false: an
    /// array stands for its elements and for itself, a missing field for null.
    func eachJoinValue(in document: ValueBytes, _ body: (ValueBytes) throws(DocumentError) -> Bool) throws(DocumentError) {
        let error: DocumentError? = withoutActuallyEscaping(body) { body in
            var visit = Visit(body: body)
            withUnsafeMutablePointer(to: &visit) { pointer in
                _ = eachIndexValue(in: document, pointer) { context, value, byteCount in
                    // A path that leads nowhere equals nothing.
                    if value == nil, byteCount > 0 { return false }
                    let visit = context!.assumingMemoryBound(to: Visit.self)
                    let bytes = value == nil ? SingleByteValues().null : ValueBytes(start: value, count: byteCount)
                    do throws(DocumentError) { return try !visit.pointee.body(bytes) } catch {
                        visit.pointee.error = error
                        return true
                    }
                }
            }
            return visit.error
        }
        if let error { throw error }
    }
}
