/// The result of a request.
enum AnswerKind: UInt8 {
    case fine
    /// The record does not exist.
    case miss
    /// The server refused the request.
    case refused
    /// The response does not follow the protocol; the run ends.
    case malformed
}

/// The first response in a receive buffer.
struct ScannedAnswer {
    /// The size of the whole response; 0 if it is not complete yet.
    var byteCount: Int
    var kind: AnswerKind
    static let incomplete = ScannedAnswer(byteCount: 0, kind: .fine)
}

/// Writes requests and reads responses. This is the only part of the load generator that depends on the protocol. `LoadLoop` is
/// generic over it and specialised for each protocol, so that apart from these calls all servers are measured by the same code.
protocol LoadDialect: Sendable {
    /// Appends a request.
    func encode(_ request: LoadRequest, into queue: inout ByteQueue)
    /// Reads the first response in the `count` bytes at `bytes`.
    func scan(_ bytes: UnsafeRawPointer, _ count: Int, answering operation: LoadOperation) -> ScannedAnswer
    /// Whether a successful response has the expected content. Checked for a sample of the responses.
    func isRight(_ bytes: UnsafeRawPointer, _ count: Int, answering request: LoadRequest) -> Bool
    /// Nil if this protocol supports `operation`, otherwise the reason why it does not.
    func whyNot(_ operation: LoadOperation) -> String?
    /// The text of the error in `bytes`.
    func refusal(_ bytes: UnsafeRawPointer, _ count: Int) -> String
}

/// A request before it is encoded.
struct LoadRequest {
    var operation: LoadOperation
    var age: UInt8 = 18
    var limit: UInt8 = 10
    /// The id of the record; in a batch, of the first record.
    var id: UInt64
    /// The difference between consecutive ids in a batch.
    var stride: UInt64 = 1
}
