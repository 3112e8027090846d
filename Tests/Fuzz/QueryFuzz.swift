// Pipelines, expressions, updates, projections, sorts, GeoJSON, JSON Schema and page tokens are
// compiled and run on a small collection. Whatever they produce is valid MessagePack.

import NexaStorage
import NexaSystem
import NexaWire

@testable import NexaAggregation
@testable import NexaDocumentModel
@testable import NexaDocuments
@testable import NexaQuery

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzQuery(_ data: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    guard let input = Input(data, count) else { return -1 }
    // [{$project: {x: ...
    let prefix: [UInt8] = input.letter == "e" ? [0x91, 0x81, 0xA8] + Array("$project".utf8) + [0x81, 0xA1, 0x78] : []
    return (prefix + input.packed).withUnsafeBytes { bytes in
        // The node validates a request before it interprets any field.
        guard payloadIsValid(bytes) else { return -1 }
        try? store.run(input.letter, bytes)
        return 0
    }
}

nonisolated(unsafe) private let store: Store = {
    do { return try Store() } catch { preconditionFailure("\(error)") }
}()

private final class Store {
    private let documents: DocumentStore
    private let things: Collection
    private var first: [UInt8] = []

    init() throws {
        var options = EngineOptions.documents(memoryByteCount: 64 << 20)
        options.segmentByteCount = 1 << 20
        let engine = try Engine.open(directory: scratch, fileSystem: PosixFileSystem(), options: options)
        documents = try DocumentStore(engine: engine, accessMethods: IndexAccessMethods([SecondaryAccessMethod()]))
        let worker = documents.makeWorker()
        things = try worker.collection(database: Self.bytes("default"), name: Self.bytes("c"), create: true, transaction: nil)!
        for text in [
            #"{"_id":"k","n":1,"s":"aé b","a":[3,1.5,2],"o":{"l":[{"n":1},{"n":2}]},"d":{"$date":0},"g":[1,2]}"#,
            #"{"_id":"l","n":9223372036854775807,"s":"","a":[],"d":{"$date":1000000000000},"g":{"type":"Point","coordinates":[3,4]}}"#,
            #"{"_id":"m","n":{"$numberDecimal":"2.5"},"a":[null,["x"]],"d":{"$date":-1}}"#,
        ] {
            let document = try JSONParser.parse(text)
            _ = try document.withUnsafeBytes { try worker.create(things, document: $0, options: WriteOptions()) }
            if first.isEmpty { first = document }
        }
    }

    private static func bytes(_ text: StaticString) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount)
    }

    func run(_ letter: Unicode.Scalar, _ bytes: UnsafeRawBufferPointer) throws {
        let worker = documents.makeWorker()
        // Work may be long by request. It is a finding if it ignores its deadline.
        let deadline = MonotonicClock.nanoseconds() + 200_000_000
        switch letter {
        case "a", "e":
            var spec = AggregateSpec(pipeline: bytes)
            (spec.atLeast, spec.deadline) = (documents.engine.appliedLSN, deadline)
            try spec.takeSnapshot(worker)
            try drain(worker.makeAggregation(things, spec).next)
        case "q":
            var spec = QuerySpec()
            (spec.atLeast, spec.deadline) = (documents.engine.appliedLSN, deadline)
            spec.filter = findValue("filter", in: bytes) ?? spec.filter
            spec.sort = findValue("sort", in: bytes) ?? spec.sort
            spec.projection = findValue("projection", in: bytes) ?? spec.projection
            try drain(worker.makeQuery(things, spec, transaction: nil).next)
        case "u":
            worker.updateFields.pipelineCompiler = UpdateStageCompiler(documents)
            let result = try worker.update(things, key: Self.bytes("k"), updates: bytes, options: WriteOptions())
            precondition(payloadIsValid(result!.document.bytes))
            // Every input finds the same documents, so that a finding can be repeated.
            _ = try worker.delete(things, key: Self.bytes("k"), options: WriteOptions())
            _ = try first.withUnsafeBytes { try worker.create(things, document: $0, options: WriteOptions()) }
        case "s":
            let validator = try Validator(["$jsonSchema": MessagePackValue(decoding: bytes)])
            let document = try worker.read(things, key: Self.bytes("k"), at: .max, mayBlock: true, transaction: nil)!
            try validator?.check(document, replacing: nil, worker.budget)
        case "p": _ = try PagePosition(bytes, valueCount: 2) { $0 == 1 }
        default: break
        }
    }

    private func drain(_ next: (OutputBytes, StepBudget) throws -> (count: Int, outcome: StepOutcome)) throws {
        let output = OutputBytes()
        while try next(output, StepBudget()).outcome != .done, output.byteCount < 1 << 20 {}
        var reader = MessagePackReader(output.bytes)
        while reader.position < output.byteCount { precondition((try? reader.readRawValue()) != nil) }
    }
}
