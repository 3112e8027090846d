import NexaBlockingClient
import NexaShell
import NexaWire

/// Words for completion from the node: names, and the fields of some documents.
///
/// Uses its own connection with a short time limit, so that the Tab key never waits long and a late response is never mistaken
/// for the response to a statement. Responses are cached for some seconds. A node that did not respond is not asked again
/// during that time.
final class NodeVocabulary {
    private let target: ShellTarget
    private var connection: FailoverConnection?
    private var kept: [Question: (names: [String], since: ContinuousClock.Instant)] = [:]

    private struct Question: Hashable {
        let type: MessageType
        let database: String?
        var collection: String?
    }

    private static let patience: Duration = .milliseconds(500)
    private static let lifetime: Duration = .seconds(5)
    private static let sampleCount: Int64 = 20
    private static let questionCountMax = 100

    init(_ target: ShellTarget) {
        var target = target
        target.options.timeout = min(target.options.timeout, Self.patience)
        target.options.features = []
        self.target = target
    }

    /// The words that can follow at `place`.
    func words(for place: CompletionPlace, database: String) -> Completion.Vocabulary {
        var vocabulary = Completion.Vocabulary()
        switch place.kind {
        case .database: vocabulary.databases = names(Question(type: .listDatabases, database: nil))
        case .databaseMember, .collectionMember, .collectionInQuotes:
            vocabulary.collections = names(Question(type: .listCollections, database: database))
        case .field(let collection, _), .update(let collection):
            vocabulary.fields = names(Question(type: .query, database: database, collection: collection))
        case .file: vocabulary.files = FileNames.beginning(with: place.typed)
        default: break
        }
        return vocabulary
    }

    private func names(_ question: Question) -> [String] {
        if let known = kept[question], .now - known.since < Self.lifetime { return known.names }
        // Without a response, the previous names are still used.
        let names = (try? ask(question)) ?? kept[question]?.names ?? []
        if kept.count >= Self.questionCountMax { kept.removeAll() }
        kept[question] = (names, .now)
        return names
    }

    private func ask(_ question: Question) throws(ClientError) -> [String] {
        if connection == nil { connection = try target.connect() }
        var fields: [MessagePackValue.Entry] = []
        if let database = question.database { fields.append(.init("database", .string(database))) }
        if let collection = question.collection {
            fields += [.init("collection", .string(collection)), .init("limit", .int(Self.sampleCount))]
        }
        // Without the retries of a failover, which would make the Tab key wait.
        let answer: MessagePackValue = try connection!.following(question.database) { cluster throws(ClientError) in
            try cluster.usable().request(question.type, .map(fields)).payload
        }
        if question.type == .query { return FieldPaths.of(answer.arrayValue ?? []) }
        let list = answer.arrayValue ?? (answer["databases"] ?? answer["collections"])?.arrayValue ?? []
        return list.compactMap { $0.stringValue ?? $0["name"]?.stringValue }
    }
}
