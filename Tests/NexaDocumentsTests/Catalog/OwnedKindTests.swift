import Foundation
import NexaDocuments
import Testing

/// The list against the manual and the sources. Tests/e2e/test_owned_kinds.py runs the manual's table.
struct OwnedKindTests {
    private static let root: URL = (0..<4).reduce(URL(fileURLWithPath: #filePath)) { url, _ in url.deletingLastPathComponent() }

    @Test func theManualHasTheList() throws {
        func row(_ cells: [String]) -> String { "| " + cells.joined(separator: " | ") + " |\n" }
        let operations: [DatabaseOperation] = DatabaseOperation.allCases
        var table: String = row(["kind"] + operations.map(\.rawValue))
        table += String(repeating: "|---", count: operations.count + 1) + "|\n"
        for kind in OwnedKind.allCases { table += row([kind.rawValue] + operations.map { kind.fate(in: $0).rawValue }) }
        let manual = try String(contentsOf: Self.root.appendingPathComponent("docs/reference/databases.md"), encoding: .utf8)
        #expect(manual.contains("\n\n" + table + "\n"), "docs/reference/databases.md needs this table:\n\(table)")
    }

    @Test func everyKeyPrefixInTheSourcesIsClaimed() throws {
        let sources: String = Self.root.appendingPathComponent("Sources").path
        var tags: Set<UInt8> = []
        for path in try FileManager.default.subpathsOfDirectory(atPath: sources) where path.hasSuffix(".swift") {
            let text = try String(contentsOfFile: sources + "/" + path, encoding: .utf8)
            for rest in text.components(separatedBy: "[0, 0, 0, 0, 0x").dropFirst() {
                let tag: UInt8 = try #require(UInt8(rest.prefix(2), radix: 16))
                #expect(KeyClaim(tag: tag) != nil, "no kind claims the prefix \(rest.prefix(2)) of \(path)")
                tags.insert(tag)
            }
        }
        #expect(tags.isSuperset(of: [0x7E, 0x7F, 0x81, 0x82, 0x83]))
        #expect(KeyClaim(tag: 0xF0) == nil)
    }
}
