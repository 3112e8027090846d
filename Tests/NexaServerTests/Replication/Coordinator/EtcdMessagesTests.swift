import NexaCluster
import NexaReplication
import Testing

/// Expected texts: `printf %s ... | base64`, and the answers of etcd 3.4.
@Suite struct EtcdMessagesTests {
    private func answer(_ status: Int, _ body: String) -> EtcdResponse { EtcdResponse(status: status, body: Array(body.utf8)) }

    @Test func requestsAreWhatTheGatewayTakes() {
        #expect(EtcdRequest.read("/nexadb/x/leadership").body == #"{"key": "L25leGFkYi94L2xlYWRlcnNoaXA="}"#)
        let write = EtcdRequest.write(Array("hi".utf8), to: "k", over: 12)
        #expect(write.path == "/v3/kv/txn")
        #expect(
            write.body == #"{"compare": [{"key": "aw==", "target": "MOD", "result": "EQUAL", "mod_revision": "12"}], "#
                + #""success": [{"request_put": {"key": "aw==", "value": "aGk="}}]}"#)
    }

    @Test func answersAreRead() throws {
        let found = answer(
            200,
            #"{"header":{"revision":"9"},"kvs":[{"key":"aw==","mod_revision":"7","version":"2","value":"aGk="}],"count":"1"}"#)
        #expect(found.refusal == nil)
        #expect(try found.value() == SharedValue(bytes: Array("hi".utf8), version: 7))
        #expect(try answer(200, #"{"header":{"revision":"9"}}"#).value() == nil)
        #expect(answer(200, #"{"header":{},"succeeded":true}"#).isWritten)
        #expect(!answer(200, #"{"header":{}}"#).isWritten)
    }

    /// From etcd's `rpctypes/error.go` and `auth/store.go`. Later releases send no `error`.
    @Test(arguments: [
        (400, "etcdserver: user name is empty"), (400, "etcdserver: revision of auth store is old"),
        (500, "auth: revision in header is old"), (500, "auth: invalid auth token"),
    ])
    func aMissingOrOutdatedTokenNeedsALogin(status: Int, text: String) {
        #expect(answer(status, #"{"error":"\#(text)","message":"\#(text)"}"#).needsAuthentication)
        #expect(answer(status, #"{"code":3,"message":"\#(text)"}"#).needsAuthentication)
        #expect(answer(200, #"{"error":{"code":3,"message":"\#(text)"}}"#).refusal == text)
    }

    @Test func onlyAnEtcdWithoutLoginsMayRefuseOne() {
        #expect(answer(412, #"{"error":"etcdserver: authentication is not enabled","code":9}"#).hasLoginsOff)
        let wrong = answer(400, #"{"error":"etcdserver: authentication failed, invalid user ID or password","code":3}"#)
        #expect(!wrong.hasLoginsOff && !wrong.needsAuthentication)
    }

    @Test func refusalsSayWhy() {
        let old = answer(401, #"{"error":"etcdserver: invalid auth token","code":16}"#)
        #expect(old.needsAuthentication && old.refusal == "etcdserver: invalid auth token")
        let busy = answer(503, #"{"error":"etcdserver: request timed out","code":14}"#)
        #expect(!busy.needsAuthentication && busy.refusal == "etcdserver: request timed out")
        #expect(answer(404, "<html>").refusal == "HTTP status 404, which is not an etcd response")
        #expect(answer(200, "hello").refusal != nil)
    }
}
