import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaWire

/// An UPDATE_BY_FILTER or DELETE_BY_FILTER. The bytes are those of the request, validated as MessagePack; no bytes count as
/// absent.
package struct FilterChangeSpec {
    package enum Action: UInt8, Sendable {
        /// `body` is a map of fields to set or of operators, or an array of stages.
        case update
        /// `body` is the document that replaces the one found.
        case replace
        case delete
    }

    /// Which state of the changed document the answer shows besides the counts.
    package enum Answer: UInt8, Sendable {
        case none, before, after
    }

    package var action: Action
    package var filter = UnsafeRawBufferPointer.none
    package var body = UnsafeRawBufferPointer.none
    /// Which of several matches comes first, where only one is changed.
    package var sort = UnsafeRawBufferPointer.none
    /// The projection of the document in the answer.
    package var projection = UnsafeRawBufferPointer.none
    package var collation: Collation = .binary
    package var shape: DocumentShape = []
    /// As in `QuerySpec`.
    package var hint: String?
    /// Whether all matching documents are changed, not only the first.
    package var isMany = false
    /// Without a sort, any one match may be changed instead of the first in key order.
    package var anyOrder = false
    package var answer = Answer.none
    /// Only documents behind this key; no bytes: all.
    package var startAfter = UnsafeRawBufferPointer.none
    /// The key of an upserted document if the request names none; nil: a generated one.
    package var defaultKey: [UInt8]?
    /// `upserts`: a document is created if none matches.
    package var options = WriteOptions()
    /// In `MonotonicClock`.
    package var deadline: UInt64?
    package var operation: OperationID?

    var isPipeline: Bool { action == .update && UpdateFields.stages(of: body) != nil }

    package init(_ action: Action) { self.action = action }

    /// A hash of what distinguishes this request from another one with the same `op_id`, besides filter and body.
    func seed(names: UInt64) -> UInt64 {
        var hash = names &+ UInt64(collation.code)
        for bytes in [sort, startAfter] { hash = nexa_xxh3(bytes.baseAddress, bytes.count, hash) }
        let flags = [action.rawValue, answer.rawValue, isMany ? 1 : 0, options.upserts ? 1 : 0]
        return flags.withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, hash) }
    }
}
