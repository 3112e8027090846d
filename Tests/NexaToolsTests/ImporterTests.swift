import Foundation
import NexaBlockingClient
import NexaTransfer
import NexaWire
import Testing

/// Imports into a node that answers what cannot be.
struct ImporterTests {
    private static func failure(_ index: Int64) -> MessagePackValue {
        ["index": .int(index), "code": "DUPLICATE", "error": "it exists"]
    }

    private static func refusal(_ errors: MessagePackValue) -> MessagePackValue {
        ["code": "BAD_REQUEST", "error": "rejected items", "errors": errors]
    }

    /// None of them says what became of each of two documents.
    static let misfits: [MessagePackValue] = [
        ["sequence": 1, "written": -1], ["sequence": 1, "written": .int(.max)], ["sequence": 1, "written": 0],
        ["sequence": 1, "written": 1], ["sequence": 1, "written": 3], ["sequence": 0, "written": 2],
        ["sequence": 2, "written": 2], ["sequence": .int(.min), "written": .int(.min)], [:],
        refusal([]), refusal("none"), refusal([failure(2)]), refusal([failure(-1)]), refusal([failure(1), failure(1)]),
        refusal([failure(1), failure(0)]),
    ]

    private func load(_ node: StandInNode, _ directory: URL) throws -> ImportSummary {
        let file = directory.appendingPathComponent("in.jsonl")
        try "{\"n\": 1}\n{\"n\": 2}\n".write(to: file, atomically: false, encoding: .utf8)
        var plan = ImportPlan(input: InputPlan(path: file.path, format: .jsonl), collection: "c")
        plan.statePath = file.path + ".import-state"
        plan.connections = 1
        plan.onError = .continue
        return try Importer(plan, Endpoint(port: node.port), ClientConnection.Options()).run { _ in true }
    }

    private func withDirectory(_ body: (URL) throws -> Void) throws {
        let directory = FileManager.default.temporaryDirectory.appendingPathComponent("nexa-import-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: directory) }
        try body(directory)
    }

    @Test(arguments: misfits)
    func anAnswerThatDoesNotAccountForEachDocumentIsNotTakenForOne(answer: MessagePackValue) throws {
        let node = StandInNode(.answersPair(answer["errors"] == nil ? .success : .error, answer))
        defer { node.stop() }
        try withDirectory { directory in
            let summary = try load(node, directory)
            guard case .failed(.client(.protocolViolation)) = summary.end else {
                Issue.record("it ended as \(summary.end)")
                return
            }
            // The node may have written them: the next run asks again.
            #expect(summary.progress.counts == ImportCounts() && summary.isResumable)
            #expect(FileManager.default.fileExists(atPath: directory.appendingPathComponent("in.jsonl.import-state").path))
        }
    }

    @Test func aNodeWithoutTheFeatureImportIsRefused() throws {
        let node = StandInNode(.grantsNothing)
        defer { node.stop() }
        try withDirectory { directory in
            let summary = try load(node, directory)
            guard case .failed(.client(let error)) = summary.end else {
                Issue.record("it ended as \(summary.end)")
                return
            }
            #expect(error.description.contains("upgrade the nodes first") && !summary.isResumable)
        }
    }

    @Test func anAnswerThatAccountsForEachDocumentIsTaken() throws {
        let node = StandInNode(.answersPair(.error, Self.refusal([Self.failure(0)])))
        defer { node.stop() }
        try withDirectory { directory in
            let summary = try load(node, directory)
            #expect(summary.progress.counts == ImportCounts(written: 1, rejected: 1) && summary.rejects.map(\.record) == [1])
        }
    }
}
