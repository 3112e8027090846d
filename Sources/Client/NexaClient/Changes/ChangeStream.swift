import NexaWire

/// The changes of a collection, or of a database, in the order of their commits. Leaving the loop ends the subscription.
///
/// The stream survives lost connections and failed nodes: for any temporary failure the client subscribes again after the last
/// delivered event, on any suitable node. So no event is missed or delivered twice. If that is impossible, the loop throws:
/// `HISTORY_LOST` when no log holds the position any more. Opening it is bounded by the client's
/// `timeout`.
public struct ChangeStream<Element: Codable & Sendable>: AsyncSequence, Sendable {
    let client: NexaClient
    let database: String?
    let collection: String?
    let options: WatchOptions

    public func makeAsyncIterator() -> Iterator {
        Iterator(source: EventSource(client: client, database: database, collection: collection, options: options))
    }

    public struct Iterator: AsyncIteratorProtocol {
        private let source: EventSource

        init(source: EventSource) { self.source = source }

        /// Subscribes now, instead of at the first `next()`: the stream then has every later change.
        public mutating func open() async throws(NexaError) {
            _ = try await source.next(stopsWhenOpen: true)
            if Task.isCancelled { throw .cancelled }
        }

        public mutating func next(isolation actor: isolated (any Actor)?) async throws(NexaError) -> ChangeEvent<Element>? {
            guard let reply = try await source.next() else { return nil }
            return try ChangeEvent(reply, consumer: source.consumer)
        }

        public mutating func next() async throws(NexaError) -> ChangeEvent<Element>? { try await next(isolation: nil) }
    }
}

extension NexaCollection {
    /// The changes of this collection, from now on or from the position in `options`.
    public func watch(_ options: WatchOptions = WatchOptions()) -> ChangeStream<Element> {
        ChangeStream(client: client, database: database, collection: name, options: options)
    }
}

extension NexaClient {
    /// The changes of all collections of a database; nil: the client's database.
    public func watch(database: String? = nil, _ options: WatchOptions = WatchOptions()) -> ChangeStream<Document> {
        ChangeStream(client: self, database: database, collection: nil, options: options)
    }
}
