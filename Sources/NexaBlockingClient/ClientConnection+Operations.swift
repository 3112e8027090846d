import NexaWire

/// The running operations of the connected node. They exist only there, so these requests never fail over.
extension ClientConnection {
    /// The response to LIST_OPERATIONS.
    package func listOperations() throws(ClientError) -> MessagePackValue { try requestOperations(.listOperations, .map([])) }

    /// False if the node has no such operation.
    package func killOperation(_ id: UInt64) throws(ClientError) -> Bool {
        try requestOperations(.killOperation, ["operation": .uint(id)])["killed"]?.boolValue == true
    }

    private func requestOperations(_ type: MessageType, _ payload: MessagePackValue) throws(ClientError) -> MessagePackValue {
        do throws(ClientError) {
            return try request(type, payload).payload
        } catch {
            guard error.code == "UNKNOWN_TYPE" else { throw error }
            let message: String = "The node \(endpoint) is too old to list and kill operations: upgrade it"
            throw .refused(Refusal(payload: ["code": "UNSUPPORTED", "error": .string(message)]))
        }
    }
}
