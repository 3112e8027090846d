// What change streams believe of clients and of the log: a resume token is taken only as it was made, and a batch payload, notes and all,
// is walked within its bytes.

import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWAL

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzChange(_ data: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    let input = UnsafeRawBufferPointer(start: data, count: count)
    if let token = ResumeToken.content(input) {
        precondition(
            ResumeToken.encode(token.position, scope: token.scope) == Array(input),
            "a token that was taken is the one that would be made")
        precondition(token.position.log.nextLSN > 0)
    }
    var cursor = BatchCursor(input)
    var operations = 0
    do throws(MalformedBatch) {
        while let operation = try cursor.next() {
            for part in [operation.key, operation.value, operation.note] where part.count > 0 {
                precondition(
                    part.baseAddress! >= input.baseAddress! && part.baseAddress! + part.count <= input.baseAddress! + count)
            }
            operations += 1
        }
        precondition(cursor.isAtEnd)
    } catch {
        precondition(error.offset >= 0 && error.offset < count)
    }
    precondition(operations <= count)
    return 0
}
