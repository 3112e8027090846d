import NexaDocumentModel
import NexaWire

/// The fields that only BEGIN has.
package struct BeginOptions {
    package private(set) var isReadOnly: Bool = false
    package private(set) var requiresLeader: Bool = false
    package private(set) var retry = RetryToken()
    package private(set) var snapshot: SnapshotToken?

    package init(_ fields: RequestFields, _ payload: UnsafeRawBufferPointer) throws(DocumentError) {
        func bad(_ name: String, _ message: String) -> DocumentError {
            DocumentError(.badRequest, message, details: [.init("field", .string(name))])
        }
        try fields.eachOther(in: payload) { (name, value) throws(DocumentError) in
            var reader = MessagePackReader(value)
            if reader.readNilIfPresent() { return }
            func flag(_ name: String) throws(DocumentError) -> Bool {
                guard let flag = try? reader.readBool() else { throw bad(name, "'\(name)' must be true or false") }
                return flag
            }
            if name.elementsEqual("read_only".utf8) {
                isReadOnly = try flag("read_only")
            } else if name.elementsEqual("require_leader".utf8) {
                requiresLeader = try flag("require_leader")
            } else if name.elementsEqual("retry".utf8) {
                guard let token = (try? reader.readBinBytes()).flatMap(RetryToken.init(decoding:)) else {
                    throw bad("retry", "'retry' must be the token of a TRANSACTION_CONFLICT")
                }
                retry = token
            } else if name.elementsEqual("snapshot".utf8) {
                snapshot = try SnapshotToken(field: value)
            }
        }
        if snapshot != nil, !isReadOnly { throw bad("snapshot", "'snapshot' does not apply without 'read_only'") }
    }
}
