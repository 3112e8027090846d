import NexaWire

extension ClientConnection {
    /// Runs a QUERY or a similar search and gives each document to `body` as it arrives. The node answers with one list or, on
    /// a connection that negotiated "stream", with a stream. Each received chunk gives the node credit for another one. After a
    /// cancellation the remaining documents are dropped. Returns the number of documents.
    package func query(
        _ payload: MessagePackValue, type: MessageType = .query, _ body: (MessagePackValue) -> Void
    ) throws(ClientError) -> Int {
        let first = try beginRequest(type, payload)
        var count = 0
        switch first.type {
        case .success:
            guard let documents = first.payload.arrayValue else { throw violated("\(type.name) must return an array") }
            for document in documents { body(document) }
            return documents.count
        case .streamStart:
            let credit: MessagePackValue = ["stream": first.payload["stream"] ?? 0, "credit": 1]
            while true {
                let next = try receive()
                switch next.type {
                case .streamChunk:
                    guard let documents = next.payload["documents"]?.arrayValue else {
                        throw violated("a chunk without documents")
                    }
                    count += documents.count
                    if !isCancelled { for document in documents { body(document) } }
                    try sendUnanswered(.cursorCredit, credit)
                case .streamEnd: return count
                default: throw violated("\(next.type.name) inside a stream")
                }
            }
        default: throw violated("\(first.type.name) in response to \(type.name)")
        }
    }
}
