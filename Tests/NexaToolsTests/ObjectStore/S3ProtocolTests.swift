import NexaObjectStore
import NexaSystem
import Testing

@Suite struct S3ProtocolTests {
    private let configuration: S3Configuration

    init() throws { configuration = try FakeConfigurationSource().configuration("s3://b/p?endpoint=http://host") }

    /// Nil if the response is accepted.
    private func failure(_ status: Int, _ body: String, headers: [String: String] = [:], result: String? = nil) -> S3Failure? {
        var request = S3Request("GET", key: "k")
        request.expectedCodes = ["NoSuchKey"]
        request.resultElement = result
        let response = HTTPResponse(status: status, headers: headers, body: Array(body.utf8))
        do throws(S3Failure) { _ = try S3Reply(response, to: request, configuration: configuration) } catch { return error }
        return nil
    }

    private func page(_ keys: [String], next: String? = nil) throws -> XMLTree {
        let entries: String = keys.map { "<Contents><Key>\($0)</Key><Size>7</Size></Contents>" }.joined()
        let token: String = next.map { "<NextContinuationToken>\($0)</NextContinuationToken>" } ?? ""
        return try XMLTree.parse(Array("<R><IsTruncated>\(next != nil)</IsTruncated>\(token)\(entries)</R>".utf8))
    }

    /// The signatures are those of botocore 1.45.
    @Test func signsAsBotocoreDoes() throws {
        func signature(_ request: S3Request, _ parameters: String, token: String? = nil) throws -> String {
            var variables = ["AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "se/cret+", "AWS_REGION": "eu-central-1"]
            variables["AWS_SESSION_TOKEN"] = token
            var request = request
            request.headers["x-amz-content-sha256"] = "UNSIGNED-PAYLOAD"
            request.sign(
                try FakeConfigurationSource(variables: variables).configuration("s3://b/p" + parameters), at: 1_795_701_900)
            return String(request.headers["authorization"]!.suffix(64))
        }
        let list = S3Request("GET", key: nil, query: ["list-type": "2", "continuation-token": "1+a/b= é", "prefix": "p/log/"])
        #expect(try signature(list, "") == "2926216f3060c4e2dd56fb5f89eaf3e19ffb2203ffa0770b3ac67709c253f82f")
        var part = S3Request("PUT", key: "a b+é~*", query: ["uploadId": "x+y", "partNumber": "1"])
        part.headers["if-match"] = "\"a  b\""
        #expect(
            try signature(part, "?endpoint=http://host:9000", token: "to/ken+")
                == "9b5579c58bd7ba5abc55d3c862d61d9dae4dbda1fac0ec88ea796dbf2d3b0bde")
        #expect(
            try signature(S3Request("POST", key: nil, query: ["delete": ""]), "?endpoint=https://host:443")
                == "97e9b6ef06bbba8a7f3e88ce0ef8f23b900baa497f288d3d5e6d9a836d2ffcbe")
    }

    @Test func writesURLsInCanonicalForm() throws {
        #expect(S3Request("PUT", key: "a b/é+=~").url(configuration) == "http://host/b/p/a%20b/%C3%A9%2B%3D~")
        let request = S3Request("GET", key: nil, query: ["z": "a/b=", "delete": ""])
        #expect(request.url(configuration) == "http://host/b?delete=&z=a%2Fb%3D")
        let virtual: S3Configuration = try FakeConfigurationSource().configuration(
            "s3://b?endpoint=http://h&addressing-style=virtual")
        #expect(request.url(virtual) == "http://b.h/?delete=&z=a%2Fb%3D")
    }

    @Test func parsesXML() throws {
        let root: XMLTree = try XMLTree.parse(Array(" \n<?xml version=\"1.0\"?><s:A xmlns:s='u'><s:B>x&amp;é</s:B></s:A>".utf8))
        #expect(root.name == "A" && root["B"] == "x&é" && root["C"] == nil)
        for text in ["", "<A><B>x</B>", "<A"] {
            #expect(throws: XMLTree.Failure.truncated) { try XMLTree.parse(Array(text.utf8)) }
        }
        for text in ["{}", "<A></B>", "<!DOCTYPE A [<!ENTITY e 'x'>]><A/>", String(repeating: "<A>", count: 99)] {
            #expect(throws: XMLTree.Failure.malformed) { try XMLTree.parse(Array(text.utf8)) }
        }
    }

    @Test(arguments: [
        (500, "InternalError", S3Failure.Kind.transient), (502, "", .transient), (503, "SlowDown", .transient),
        (429, "", .transient),
        (400, "RequestTimeout", .transient), (409, "ConditionalRequestConflict", .transient),
        (403, "AccessDenied", .unauthorized),
        (400, "ExpiredToken", .unauthorized), (404, "NoSuchBucket", .permanent), (404, "", .permanent), (501, "", .permanent),
    ])
    func classifiesErrors(status: Int, code: String, kind: S3Failure.Kind) {
        #expect(failure(status, code.isEmpty ? "" : "<Error><Code>\(code)</Code></Error>")?.kind == kind)
    }

    @Test func distrustsASuccessfulStatus() {
        #expect(failure(404, "<Error><Code>NoSuchKey</Code></Error>") == nil)
        #expect(failure(200, "<R/>", result: "R") == nil)
        #expect(failure(200, "  <Error><Code>InternalError</Code></Error>", result: "R")?.kind == .transient)
        #expect(failure(200, "<R><Error><Code>AccessDenied</Code></Error></R>", result: "R")?.code == "AccessDenied")
        #expect(failure(200, "  ", result: "R")?.kind == .transient)
        #expect(failure(200, "<html/>", result: "R")?.kind == .permanent)
        #expect(failure(200, "a web page")?.kind == .permanent)
        #expect(failure(206, "abc", headers: ["etag": "e", "content-range": "bytes 2-4/9"]) == nil)
        #expect(failure(206, "ab", headers: ["etag": "e", "content-range": "bytes 2-4/9"])?.kind == .transient)
    }

    @Test func explainsRedirectsAndHidesSecrets() {
        #expect(failure(301, "", headers: ["x-amz-bucket-region": "eu-west-1"])?.reason.contains("?region=eu-west-1") == true)
        #expect(failure(307, "<Error><Endpoint>there</Endpoint></Error>")?.reason.contains("redirects to there") == true)
        #expect(failure(403, "<Error><Message>env-secret\nx</Message></Error>")?.reason.hasSuffix("[redacted] x") == true)
    }

    @Test func retriesWithinABudget() {
        func waited(_ kind: S3Failure.Kind, hasEverAnswered: Bool = true, attemptCountMax: Int? = nil) -> (Double, count: Int) {
            var (seconds, count): (Double, Int) = (0, 1)
            while let delay = S3RetryPolicy(attemptCountMax: attemptCountMax).delay(
                after: kind, attemptCount: count, failingSeconds: seconds, hasEverAnswered: hasEverAnswered, jitter: 0.5)
            {
                (seconds, count) = (seconds + delay, count + 1)
            }
            return (seconds, count)
        }
        #expect((55...60).contains(waited(.transient).0) && (55...60).contains(waited(.unreachable).0))
        #expect((1...2).contains(waited(.unreachable, hasEverAnswered: false).0))
        #expect(waited(.transient, attemptCountMax: 3).count == 3)
        #expect(waited(.permanent).count == 1 && waited(.unauthorized).count == 1)
    }

    @Test func listsAcrossEmptyPagesAndSkipsFolderMarkers() throws {
        var listing = S3Listing(configuration.url, folder: "log", after: "log/1")
        #expect(listing.nextRequest?.query == ["list-type": "2", "prefix": "p/log/", "start-after": "p/log/1"])
        try listing.add(page(["p/log/1", "p/log/3", "p/log/x/"], next: "a"))
        try listing.add(page([], next: "b"))
        #expect(listing.nextRequest?.query == ["list-type": "2", "prefix": "p/log/", "continuation-token": "b"])
        try listing.add(page(["p/log/2", "p/log/3"]))
        #expect(listing.nextRequest == nil && listing.objects.map(\.key) == ["log/2", "log/3"])
    }

    @Test func refusesAListingThatCannotBeCompleted() throws {
        let unmarked: XMLTree = try XMLTree.parse(Array("<R/>".utf8))
        for second in [try page([], next: "a"), try page([], next: ""), try page(["elsewhere"]), unmarked] {
            var listing = S3Listing(configuration.url, folder: "", after: nil)
            try listing.add(page([], next: "a"))
            #expect(throws: StorageError.self) { try listing.add(second) }
        }
    }

    @Test func freesALeaseThatIsReleasedExpiredOrOrphanedOnThisHost() {
        let held = LeaseRecord(token: "t", host: "here", pid: 7)
        func isFree(_ record: LeaseRecord?, age: Int64 = 30, host: String = "here", isRunning: Bool = true) -> Bool {
            LeaseRecord.isFree(record, ageSeconds: age, host: host) { _ in isRunning }
        }
        #expect(LeaseRecord(held.encoded(nonce: "n")) == held && LeaseRecord(Array("123\n".utf8)) == nil)
        #expect(!isFree(held) && !isFree(nil) && !isFree(held, host: "there", isRunning: false))
        #expect(!isFree(LeaseRecord(token: "t", host: "", pid: 7), host: "", isRunning: false))
        #expect(isFree(held, age: 31) && isFree(nil, age: 31) && isFree(held, isRunning: false))
        #expect(isFree(LeaseRecord(token: "", host: "there", pid: 7), age: 0))
    }
}
