import NIOCore
import NexaWire

/// One page of a query's result.
public struct Page<Element: Codable & Sendable>: Sendable {
    public let documents: [Element]
    /// The token for the next page; nil: these were the last documents.
    public let next: PageToken?
}

/// The position at which a page ended. It is opaque, can be stored, and stays valid for any client at any later time.
public struct PageToken: Sendable, Hashable, Codable {
    public let bytes: [UInt8]

    public init(bytes: [UInt8]) { self.bytes = bytes }
}

extension NexaCollection {
    /// The first `size` documents that match, or those after `token`, which is the `next` of an earlier page with the same
    /// filter and sort. A page begins exactly after the position of the last one, even if documents were written in between.
    public func page(
        _ filter: Document = [:], size: Int = 100, sort: [QueryOptions.Order] = [],
        projection: QueryOptions.Projection? = nil, after token: PageToken? = nil
    ) async throws(NexaError) -> Page<Element> {
        let options = QueryOptions(sort: sort, limit: size, projection: projection)
        let request = Request.query(
            database: database, collection: name, filter, options, page: token.map { .binary($0.bytes) } ?? true)
        let reply = try await client.perform(request)
        return Page(
            documents: try reply.elements("documents", of: Element.self),
            next: reply.binary("next").map { PageToken(bytes: $0) })
    }

    /// All pages, one after the other, from the first or from `token` on. Each is a request of its own, sent when the loop asks
    /// for the page.
    public func pages(
        _ filter: Document = [:], size: Int = 100, sort: [QueryOptions.Order] = [],
        projection: QueryOptions.Projection? = nil, after token: PageToken? = nil
    ) -> Pages<Element> {
        Pages { next throws(NexaError) in
            try await page(filter, size: size, sort: sort, projection: projection, after: next ?? token)
        }
    }

    /// The distinct values of a field or dotted path, in order. For an array its elements count, not the array.
    public func distinct(
        _ path: String, _ filter: Document = [:], limit: Int? = nil, hint: String? = nil, collation: Collation? = nil
    ) async throws(NexaError) -> [DocumentValue] {
        let request = Request.distinct(
            database: database, collection: name, field: path, filters: filter, limit: limit, hint: hint
        ).collated(collation)
        return try await client.perform(request).elements("values", of: DocumentValue.self)
    }
}

/// The pages of a query: see `NexaCollection.pages`.
public struct Pages<Element: Codable & Sendable>: AsyncSequence, Sendable {
    let page: @Sendable (PageToken?) async throws(NexaError) -> Page<Element>

    public func makeAsyncIterator() -> Iterator { Iterator(page: page) }

    public struct Iterator: AsyncIteratorProtocol {
        let page: @Sendable (PageToken?) async throws(NexaError) -> Page<Element>
        private var token: PageToken?
        private var isAtEnd = false

        init(page: @escaping @Sendable (PageToken?) async throws(NexaError) -> Page<Element>) { self.page = page }

        public mutating func next(isolation actor: isolated (any Actor)?) async throws(NexaError) -> Page<Element>? {
            while !isAtEnd {
                let found = try await page(token)
                token = found.next
                isAtEnd = found.next == nil
                if !found.documents.isEmpty { return found }
            }
            return nil
        }

        public mutating func next() async throws(NexaError) -> Page<Element>? { try await next(isolation: nil) }
    }
}

extension Reply {
    /// The binary value under `name` in a payload that was checked before.
    fileprivate func binary(_ name: String) -> [UInt8]? {
        payload.withUnsafeReadableBytes { raw in
            guard var reader = Document.find(name, in: raw), reader.nextKind == .binary else { return nil }
            return (try? reader.readBinBytes()).map { [UInt8]($0) }
        }
    }
}
