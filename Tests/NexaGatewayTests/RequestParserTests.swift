import HTTPTypes
import NIOCore
import NexaGateway
import NexaTestKit
import Testing

extension RequestParser {
    /// Parses from a buffer that is overwritten afterwards, as the event loop's is.
    func parse(copyOf bytes: some Collection<UInt8>) throws {
        var buffer = Array(bytes)
        defer { buffer.withUnsafeMutableBytes { _ = $0.initializeMemory(as: UInt8.self, repeating: 0) } }
        try buffer.withUnsafeBytes { try parse($0) }
    }

    /// The head of the last request in `text`.
    func head(of text: String) throws -> RequestHead {
        defer { removeParts() }
        try parse(copyOf: text.utf8)
        return try #require(parts.compactMap { if case .head(let head) = $0 { head } else { nil } }.last)
    }
}

@Suite struct RequestParserTests {
    private func request(_ target: String = "/", _ lines: [String] = ["Host: localhost"], version: String = "1.1") -> String {
        (["GET \(target) HTTP/\(version)"] + lines + ["", ""]).joined(separator: "\r\n")
    }

    private func read(_ target: String, _ lines: [String] = ["Host: localhost"], version: String = "1.1") throws -> RequestHead {
        try RequestParser().head(of: request(target, lines, version: version))
    }

    /// Everything that the parser reports for these reads and the end of the input.
    private func transcript(_ reads: [ArraySlice<UInt8>]) -> String {
        let parser = RequestParser()
        var text = ""
        func drain() {
            for part in parser.parts {
                switch part {
                case .head(let head):
                    let headers = RequestHeader.allCases.compactMap { name in head.headers[name].map { "\(name)=\($0)" } }
                    text += "\(head.method) \(String(decoding: head.target, as: UTF8.self)) \(headers.joined(separator: ";")) <"
                case .body(let bytes): text += bytes.readableBytesView.map { String(Unicode.Scalar($0)) }.joined()
                case .end: text += ">"
                }
            }
            parser.removeParts()
        }
        do {
            for bytes in reads {
                try parser.parse(copyOf: bytes)
                drain()
            }
            try parser.finish()
        } catch {
            drain()
            text += "\(error)"
        }
        return text
    }

    @Test(arguments: [
        ("/a?b=c", "localhost", "/a?b=c"), ("http://h:1/a/b?c", "h:1", "/a/b?c"), ("HTTPS://h", "h", "/"),
        ("http://h?a=b", "h", "/?a=b"), ("http://h/#x", "h", "/#x"), ("*", "localhost", "*"),
        ("/a?u=http://h/b", "localhost", "/a?u=http://h/b"),
    ])
    func aTargetThatNamesAHostOverrulesTheField(_ target: String, _ authority: String, _ path: String) throws {
        let head = try read(target)
        #expect(head.authority == authority)
        #expect(head.target == Array(path.utf8))
    }

    @Test func oneHostIsNeeded() throws {
        #expect(throws: RequestParser.Failure.badHost) { try read("/", []) }
        #expect(throws: RequestParser.Failure.badHost) { try read("/", ["Host: a", "Accept: */*", "hOST: a"]) }
        #expect(throws: RequestParser.Failure.malformed) { try read("/", version: "2.0") }
        #expect(throws: RequestParser.Failure.malformed) { try read("http://h#x") }
        #expect(try read("/", [], version: "1.0").authority == nil)
    }

    @Test(arguments: [
        ("keep-alive", false, true), ("close", false, false), ("TE, Close", false, false), ("", false, true),
        ("keep-alive", true, true), ("", true, false),
    ])
    func connectionsGoOnAsTheirVersionHasIt(_ field: String, _ isOld: Bool, _ keepsAlive: Bool) throws {
        let head = try read("/", ["Host: h"] + (field.isEmpty ? [] : ["Connection: \(field)"]), version: isOld ? "1.0" : "1.1")
        #expect(head.keepsAlive == keepsAlive && head.isOld == isOld)
    }

    @Test(arguments: RequestHeader.allCases.filter { ![.host, .contentLength, .transferEncoding].contains($0) })
    func headersAreFoundInAnyCaseTrimmedAndJoined(_ header: RequestHeader) throws {
        let name: String = header.rawName.description
        let lines = ["Host: h", "\(name.uppercased()): \t a b \t", "\(name)x: no", "\(name.lowercased()):", "\(name):ü"]
        let headers = try read("/", lines).headers
        #expect(headers[header] == "a b, , ü")
        #expect(RequestHeader.allCases.filter(headers.contains) == [.host, header])
    }

    @Test func limitsAreExact() throws {
        func value(_ count: Int) -> String { String(repeating: "v", count: count) }
        let (field, whole) = (RequestParser.fieldByteCountMax, RequestParser.headByteCountMax)
        let cases: [(Int) -> String] = [
            { request("/" + value(field - 1 + $0)) },
            { request("/", ["Host: h", "a: " + value(field + $0)]) },
            { request("/", ["Host: h", value(field + $0) + ": a"]) },
            { request("/", ["Host: h", "a: " + value(field), "b: " + value(whole - field - "/Hosthab".count + $0)]) },
            { request("/", ["Host: h"] + Array(repeating: "a: b", count: RequestParser.fieldCountMax - 1 + $0)) },
        ]
        for text in cases {
            for size in [1_000, 1 << 16] {
                func ending(_ excess: Int) -> String {
                    let bytes = Array(text(excess).utf8)
                    return transcript(stride(from: 0, to: bytes.count, by: size).map { bytes[$0...].prefix(size) })
                }
                #expect(ending(0).hasSuffix("<>"))
                #expect(ending(1) == "headTooLarge")
            }
        }
    }

    @Test func aRequestHasNothingOfThePreviousOne() throws {
        let parser = RequestParser()
        let first = try parser.head(of: request("/first", ["Host: a", "Authorization: secret", "Prefer: x"]))
        let second = try parser.head(of: request("/2", ["Host: b", "Prefer:"]))
        #expect(second.headers[.authorization] == nil && second.headers[.prefer] == "" && second.authority == "b")
        #expect(first.target == Array("/first".utf8) && first.headers[.authorization] == "secret" && first.authority == "a")
    }

    @Test func theAccessVersionChangesWithTheHostOrTheCredentials() throws {
        var random = SeededGenerator(seed: SeededGenerator.seed(default: 1))
        let parser = RequestParser()
        var seen: [Int: [String?]] = [:]
        for _ in 0..<5_000 {
            var lines: [String] = ["Host: " + (Bool.random(using: &random) ? "a" : "b")]
            for name in ["Authorization", "Authorization", "X-API-Key", "Accept"] where Int.random(in: 0..<3, using: &random) == 0
            {
                lines.append("\(name): \(["", "a", "a, a"][Int.random(in: 0..<3, using: &random)])")
            }
            let headers = try parser.head(of: request(Bool.random(using: &random) ? "/" : "http://a/", lines)).headers
            let access: [String?] = [headers[.host], headers[.authorization], headers[.apiKey]]
            #expect(seen.updateValue(access, forKey: headers.accessVersion) ?? access == access)
        }
        let versions = try ["x", "y"].map {
            try parser.head(of: request("/\($0)", ["Host: a", "X-API-Key: k", "Accept: \($0)"])).headers.accessVersion
        }
        #expect(versions[0] == versions[1], "other changes keep it")
    }

    private let stream: [UInt8] = Array(
        """
        POST /a?b HTTP/1.1\r\nHost: h\r\nUser-Agent: any\r\nX-API-Key: key \r\nContent-Length: 3\r\n\r\nabc\
        PUT /c HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nd\r\n2\r\nef\r\n0\r\nX-API-Key: late\r\n\r\n\
        GET /d HTTP/1.1\r\nHost: i\r\nAccept:\r\n\r\n
        """.utf8)

    @Test func pipelinedRequestsAreParsedAndTrailersIgnored() {
        let expected =
            "POST /a?b host=h;apiKey=key;contentLength=3 <abc>PUT /c host=h;transferEncoding=chunked <def>GET /d host=i;accept= <>"
        #expect(transcript([stream[...]]) == expected)
        #expect(transcript(stream.indices.map { stream[$0...$0] }) == expected)
        #expect(transcript([stream.dropLast()]).hasSuffix("<def>malformed"))
    }

    @Test func anUpgradeIsIgnoredAndConnectEndsTheConnection() throws {
        let offer = ["Host: h", "Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c"]
        let bytes = Array((request("/a", offer) + request("/b", offer + ["Content-Length: 1"]) + "x" + request("/c")).utf8)
        #expect(transcript([bytes[...]]) == "GET /a host=h <>GET /b host=h;contentLength=1 <x>GET /c host=localhost <>")
        #expect(try read("/", offer).keepsAlive)
        #expect(try !RequestParser().head(of: "CONNECT /a HTTP/1.1\r\nHost: h\r\n\r\n").keepsAlive)
    }

    @Test func theResultDoesNotDependOnHowTheBytesArrive() {
        var random = SeededGenerator(seed: SeededGenerator.seed(default: 1))
        let replacements: [UInt8] = Array(" \t\r\n:0a\0".utf8) + [0xFF]
        for _ in 0..<3_000 {
            var bytes = stream
            bytes[Int.random(in: bytes.indices, using: &random)] =
                replacements[Int.random(in: replacements.indices, using: &random)]
            let cuts: [Int] = [0] + (0..<8).map { _ in Int.random(in: bytes.indices, using: &random) }.sorted() + [bytes.count]
            #expect(transcript(zip(cuts, cuts.dropFirst()).map { bytes[$0..<$1] }) == transcript([bytes[...]]))
        }
    }
}
