import Foundation
import Synchronization
import Testing

/// A node that Tests/e2e/launcher.sh runs. It keeps its port and directory across restarts.
final class NodeProcess: Sendable {
    let port: Int
    private var address: String { "127.0.0.1:\(port)" }

    /// NEXADB_BIN, or the binary beside the test executable.
    static let binary: String =
        ProcessInfo.processInfo.environment["NEXADB_BIN"]
        ?? URL(fileURLWithPath: "/proc/self/exe").resolvingSymlinksInPath().deletingLastPathComponent().path + "/nexadb"

    private static let launcher: Mutex<(requests: FileHandle, responses: FileHandle)> = {
        let (process, input, output) = (Process(), Pipe(), Pipe())
        process.executableURL = URL(fileURLWithPath: "../e2e/launcher.sh", relativeTo: URL(fileURLWithPath: #filePath))
        process.environment = ProcessInfo.processInfo.environment.merging(["NEXADB_BIN": binary]) { $1 }
        (process.standardInput, process.standardOutput) = (input, output)
        do { try process.run() } catch { preconditionFailure("the launcher did not start: \(error)") }
        return Mutex((input.fileHandleForWriting, output.fileHandleForReading))
    }()

    private struct LauncherError: Error {
        let response: String
    }

    @discardableResult
    private static func request(_ words: [String]) throws -> [String] {
        let response = try launcher.withLock { launcher in
            try launcher.requests.write(contentsOf: Data((words.joined(separator: "\t") + "\n").utf8))
            var line = Data()
            while let byte = try launcher.responses.read(upToCount: 1)?.first, byte != 10 { line.append(byte) }
            return String(decoding: line, as: UTF8.self)
        }
        let results = response.split(separator: "\t").map(String.init)
        guard results.first == "ok" else { throw LauncherError(response: response) }
        return Array(results.dropFirst())
    }

    static func freePort() throws -> Int { Int(try request(["port"])[0])! }

    /// Returns once the node listens.
    init(port: Int? = nil, arguments: [String] = []) throws {
        self.port = try port ?? Self.freePort()
        try Self.request(["node", "\(self.port)"])
        try Self.request(["start", address] + arguments)
    }

    func start() throws { try Self.request(["start", address]) }
    func kill() { signal("kill") }
    func freeze() { signal("freeze") }
    func thaw() { signal("thaw") }

    private func signal(_ name: String) {
        do { try Self.request([name, address]) } catch { Issue.record(error) }
    }

    /// Runs a subcommand once, and returns its exit status.
    static func tool(_ arguments: String...) async throws -> Int32 {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: binary)
        process.environment = ProcessInfo.processInfo.environment.filter { !$0.key.hasPrefix("NEXADB_") }
        process.arguments = arguments
        process.standardOutput = FileHandle.nullDevice
        process.standardError = FileHandle.nullDevice
        return try await withCheckedThrowingContinuation { continuation in
            process.terminationHandler = { continuation.resume(returning: $0.terminationStatus) }
            do { try process.run() } catch { continuation.resume(throwing: error) }
        }
    }
}
