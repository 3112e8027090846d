// The options of requests, the command lines of the tools, and what the tools print of stored
// bytes. Commands are parsed and validated, never run.

import ArgumentParser
import NexaBlockingClient
import NexaDocumentModel
import NexaIndexes
import NexaShellText
import NexaStorage
import NexaSystem
import NexaTelemetry
import NexaTransactions
import NexaWire

@testable import NexaCommands
@testable import NexaDocuments
@testable import NexaTools

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzOptions(_ data: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    guard let input = Input(data, count) else { return -1 }
    switch input.letter {
    case "i", "s", "o": input.packed.withUnsafeBytes { try? readRequest(input.letter, $0) }
    case "a": try? parseCommand(input.text.split(separator: " ", omittingEmptySubsequences: false).map(String.init))
    case "v":
        let text = input.text
        _ = (Endpoint(parsing: text), ImportIndex(argument: text)?.objection)
        _ = ImportVectorIndex(argument: text)?.index(dimensions: nil).objection
    case "t":
        let text = TerminalText.visible(input.text)
        precondition(!text.unicodeScalars.contains { $0.properties.generalCategory == .control })
        _ = (TextWidth.fit(text, 8), TextProblem(message: "", offset: count / 2).pointing(into: input.text))
    case "e":
        _ = EntryText.key(input.bytes)
        var writes = RolledBackWrites(CollectionEntries())
        writes.decode(input.bytes) { write, _ in
            if case .document(_, let id, _) = write { _ = id.description }
        }
    default: return -1
    }
    return 0
}

private let methods: IndexAccessMethods = {
    var options = EngineOptions.documents(memoryByteCount: 64 << 20)
    options.segmentByteCount = 1 << 20
    do { return .builtIn(try Engine.open(directory: scratch, fileSystem: PosixFileSystem(), options: options)) } catch {
        preconditionFailure("\(error)")
    }
}()

private func readRequest(_ letter: Unicode.Scalar, _ payload: UnsafeRawBufferPointer) throws {
    // The node validates a request before it interprets any field.
    guard payloadIsValid(payload) else { return }
    let fields = RequestFields()
    try fields.parse(payload, type: letter == "i" ? .createIndex : .hybridSearch, acceptsCompact: false)
    switch letter {
    case "i":
        guard let index = try methods.definition(in: IndexRequest(fields, payload)) as? IndexDefinition else { return }
        // Bytes are compared because NaN is not equal to itself.
        let stored = MessagePackValue.map(index.storedEntries)
        precondition(IndexDefinition(stored: stored).map { MessagePackValue.map($0.storedEntries).encoded() } == stored.encoded())
    case "s":
        for type in [MessageType.textSearch, .vectorSearch, .hybridSearch] {
            for isStage in [false, true] { _ = try? SearchFields(fields, payload, of: type, isStage: isStage) }
        }
        _ = try NexaCommands.VectorOptions(fields, payload).spec(vector: fields.raw(.vector))
    default:
        _ = (try? BeginOptions(fields, payload), try? fields.token(), try? fields.page())
        _ = NormalizedQuery(QueryParts(fields)).map { ($0.text, $0.advice?.text) }
        let user = try UserRequest(payload)
        _ = (try? user.username(), try? user.password("password"), try? user.databases(for: user.role() ?? .read))
        let known = CollectionOptions.settingFields + ["to", "drop_target", "swap", "move_grants"]
        let options = try CollectionOptions(fields, payload, known: known)
        _ = (try? options.settings(replacing: CollectionSettings()), try? options.renameTarget(from: "d"))
        _ = try? options.databaseRename()
        _ = findValue("limits", in: payload).map { try? TenantLimits(requested: MessagePackValue(decoding: $0)) }
        if let token = findValue("snapshot", in: payload).flatMap({ try? SnapshotToken(field: $0) }) {
            precondition(
                MessagePackValue.binary(token.encoded).encoded().withUnsafeBytes { try? SnapshotToken(field: $0) } == token)
        }
        if let records = findValue("record_sizes", in: payload).flatMap({ try? SourceRecords(sizes: $0, itemCount: 6) }) {
            precondition((0..<6).allSatisfy { records.record(of: $0).contains($0) })
        }
    }
}

private func parseCommand(_ words: [String]) throws {
    guard let type = Tools.commands.first(where: { $0._commandName == words[0] }) else { return }
    // An import looks at its file during validation, so the input must not choose the path.
    let operands = type == Import.self ? ["c", scratch + "/input.csv"] : []
    let command = try type.parseAsRoot(operands + words.dropFirst())
    // These are seconds, whose conversion to a Duration or an integer traps out of range.
    for case let option as Option<Double> in Mirror(reflecting: command).children.map(\.value) {
        precondition((0...1e9).contains(option.wrappedValue))
    }
}
