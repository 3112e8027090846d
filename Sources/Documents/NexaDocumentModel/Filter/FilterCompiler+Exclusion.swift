import CSupport
import NexaWire

extension FilterCompiler {
    /// `$ne`. A program may pass on an object such as `{"$oid": ...}` as it has parsed it from the
    /// output of HTTP or a tool. That differs from every typed value, so a delete by it would also
    /// remove the document that it is meant to spare. The value that it spells is excluded too.
    mutating func compileExclusion(_ path: FilterPath, _ operand: UnsafeRawBufferPointer) throws(DocumentError) {
        try compileInequality(path, operand)
        guard limits.takesWrappers, Self.beginsWithOperator(operand), let spelled = try? MongoTypes.value(of: operand) else {
            return
        }
        let bytes: [UInt8] = spelled.encoded()
        try bytes.span.withUnsafeBytes { value throws(DocumentError) in try compileInequality(path, value) }
    }

    private mutating func compileInequality(_ path: FilterPath, _ operand: UnsafeRawBufferPointer) throws(DocumentError) {
        let node = begin(NEXA_FILTER_NOT)
        try compileComparison(NEXA_FILTER_EQ, path, operand, bindsKey: false)
        end(node)
    }
}
