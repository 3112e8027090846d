/// Ingest channels, for programs that keep the owner and the sequence themselves. `ChannelUpload`
/// does that for a body of lines.

import HTTPTypes
import NIOCore
import NexaServer
import NexaWire

extension Exchange {
    /// GET /channels
    func listChannels() async throws(Problem) -> Answer {
        var list = NodeRequest(.listChannels)
        list.add("database", optional: database)
        list.add("collection", optional: parameters.text("collection"))
        try list.addReadOptions(self)
        return try await success(try await ask(list.frame()))
    }

    /// PUT, POST and DELETE /channels/{name}
    func changeChannel(_ name: String) async throws(Problem) -> Answer {
        guard let collection = parameters.text("collection") else { throw QueryParameters.bad("collection", "is missing") }
        try checkTagless()
        let target = Target(collection: collection)
        let frame: OutputBytes
        if method == .post {
            let text: ByteBuffer = try await body()
            frame = try await work(on: text.readableBytes) { () throws(Problem) in
                let map: RequestMap = try applied(try RequestMap(try RequestJSON.parse(text)))
                var write: NodeRequest = try channelRequest(.channelWrite, name, of: target, capacity: text.readableBytes + 256)
                if map.value("operations") != nil { try write.addOperations(of: map) }
                write.add(map, renaming: ["operations": nil])
                return write.frame()
            }
        } else {
            try checkKeyless()
            if method == .put { _ = try await optionalMap() }
            frame = try channelRequest(method == .put ? .openChannel : .dropChannel, name, of: target).frame()
        }
        return try await success(try await ask(frame, isWrite: true))
    }

    /// A channel applies each batch once, so an `Idempotency-Key` has nothing to add to a write.
    func channelRequest(_ type: MessageType, _ name: String, of target: Target, capacity: Int = 256) throws(Problem)
        -> NodeRequest
    {
        var request = NodeRequest(type, capacity: capacity)
        request.add(target, self)
        request.add("name", name)
        try request.addAcknowledgementOptions(self)
        return request
    }
}
