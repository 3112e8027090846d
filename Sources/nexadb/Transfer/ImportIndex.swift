import ArgumentParser
import NexaBlockingClient
import NexaWire

/// An index that is created after all documents are imported: `email`, or several fields, `a,-b`.
struct ImportIndex: ExpressibleByArgument {
    /// The interval at which the node reports its progress.
    private static let waitMilliseconds: Int64 = 1_000

    private let text: String
    /// The fields with their directions, as in a request.
    private let keys: MessagePackValue
    /// The options of a vector index; nil: it is another index.
    private let vector: MessagePackValue?

    init?(argument: String) {
        let fields = argument.split(separator: ",", omittingEmptySubsequences: false)
        let keys = fields.map { field -> (name: Substring, isDescending: Bool) in
            field.first == "-" ? (field.dropFirst(), true) : (field, false)
        }
        guard keys.allSatisfy({ !$0.name.isEmpty }) else { return nil }
        text = argument
        vector = nil
        self.keys = .array(keys.map { .array([.string(String($0.name)), .int($0.isDescending ? -1 : 1)]) })
    }

    fileprivate init(vectors field: String, _ options: MessagePackValue) {
        text = field
        keys = .string(field)
        vector = options
    }

    /// Waits until the index is built, and shows the progress in `line`.
    func build(
        _ database: String, _ collection: String, over connection: FailoverConnection, _ line: ProgressLine
    ) throws(ClientError) {
        let begin = ContinuousClock.now
        var request: [MessagePackValue.Entry] = [
            .init("database", .string(database)), .init("collection", .string(collection)), .init("keys", keys),
            .init("timeout_ms", .int(Self.waitMilliseconds)),
        ]
        if let vector { request.append(.init("vector", vector)) }
        while true {
            let index = try connection.request(.createIndex, .map(request)).payload
            guard index["state"] == "building" else { return }
            let count = UInt64(index["documents_done"]?.intValue ?? 0)
            line.show(
                at: (.now - begin) / .seconds(1), share: nil, text: "index \(text): \(Console.grouped(count)) documents")
        }
    }
}

/// A vector index that is created after all documents are imported: `embedding`, `embedding:l2` or `embedding:l2:768`.
struct ImportVectorIndex: ExpressibleByArgument {
    let field: String
    private let metric: String?
    private let dimensions: Int?

    init?(argument: String) {
        let parts = argument.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        guard !parts[0].isEmpty, parts.count <= 3, !parts.dropFirst().contains("") else { return nil }
        field = parts[0]
        metric = parts.count > 1 ? parts[1] : nil
        dimensions = parts.count > 2 ? Int(parts[2]) : nil
        if parts.count > 2 && dimensions == nil { return nil }
    }

    /// - Parameter dimensions: Those of the vectors in the file, if they are known.
    func index(dimensions known: Int?) -> ImportIndex {
        var options: [MessagePackValue.Entry] = []
        if let metric { options.append(.init("metric", .string(metric))) }
        if let dimensions = dimensions ?? known { options.append(.init("dimensions", .int(Int64(dimensions)))) }
        return ImportIndex(vectors: field, .map(options))
    }
}
