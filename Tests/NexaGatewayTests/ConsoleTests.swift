import Foundation
import HTTPTypes
import NIOCore
import NexaGateway
import Testing

@Suite struct ConsoleTests {
    @Test func theProgramHasExactlyTheFilesOfTheFolder() throws {
        let root = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
        let folder = root.appending(path: "Sources/Server/NexaConsole/Assets")
        var expected: [String: [UInt8]] = [:]
        for path in try FileManager.default.subpathsOfDirectory(atPath: folder.path) {
            let file = folder.appending(path: path)
            guard !file.lastPathComponent.hasPrefix("."), !path.hasSuffix("~"),
                try file.resourceValues(forKeys: [.isRegularFileKey]).isRegularFile == true
            else { continue }
            expected[path] = Array(try Data(contentsOf: file))
        }
        #expect(ConsoleFile.all.keys.sorted() == expected.keys.sorted(), "run `make generate`")
        #expect(ConsoleFile.all.filter { expected[$0.key] != Array($0.value.bytes.readableBytesView) }.keys.sorted() == [])
    }

    @Test func everyFileHasAMediaTypeAndAllFitTheBudget() {
        #expect(ConsoleFile.all["index.html"] != nil)
        #expect(ConsoleFile.all.filter { $0.value.mediaType == nil }.keys.sorted() == [])
        #expect(ConsoleFile.all.values.reduce(0) { $0 + $1.bytes.readableBytes } <= 400_000)
    }

    @Test func onlyBrowsersAreRedirectedFromTheRoot() {
        #expect(ConsoleRoute(path: "/", method: .get, accept: "text/html,application/xml;q=0.9,*/*;q=0.8") == .entrance)
        for accept in [nil, "*/*", "application/json", "text/html;q=0, */*"] {
            #expect(ConsoleRoute(path: "/", method: .get, accept: accept) == nil)
        }
        #expect(ConsoleRoute(path: "/", method: .post, accept: "text/html") == nil)
    }

    @Test func pathsNameFiles() {
        #expect(ConsoleRoute(path: "/console", method: .get, accept: nil) == .entrance)
        #expect(ConsoleRoute(path: "/console/", method: .head, accept: nil) == .file("index.html"))
        #expect(ConsoleRoute(path: "/console/a/b.js", method: .get, accept: nil) == .file("a/b.js"))
        #expect(ConsoleRoute(path: "/consoles", method: .get, accept: nil) == nil)
    }
}
