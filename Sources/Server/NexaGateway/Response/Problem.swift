/// An error in the form of RFC 9457: the same form for every error of the gateway and the node.
///
///     {"type":"urn:nexadb:error:duplicate","title":"Duplicate","status":409,"detail":"...","code":"DUPLICATE",...,"error":"..."}
///
/// `code` is the node's error code if the error comes from the node. `error` repeats `detail` for clients of older gateways.
/// Only this file translates codes into HTTP statuses.

import HTTPTypes
import NIOCore
import NexaDocumentModel
import NexaWire

package struct Problem: Error {
    /// Errors that the gateway itself detects.
    enum Kind: String {
        case badRequest = "BAD_REQUEST"
        case badPayload = "BAD_PAYLOAD"
        case badUpdate = "BAD_UPDATE"
        case unauthenticated = "UNAUTHENTICATED"
        case forbidden = "FORBIDDEN"
        case notFound = "NOT_FOUND"
        case methodNotAllowed = "METHOD_NOT_ALLOWED"
        case conflict = "CONFLICT"
        case rejected = "DOCUMENTS_REJECTED"
        case incomplete = "INCOMPLETE"
        case notAcceptable = "NOT_ACCEPTABLE"
        case requestTimeout = "REQUEST_TIMEOUT"
        case preconditionFailed = "PRECONDITION_FAILED"
        case tooLarge = "TOO_LARGE"
        case unsupportedMediaType = "UNSUPPORTED_MEDIA_TYPE"
        case misdirected = "MISDIRECTED"
        case unsupported = "UNSUPPORTED"
        case shuttingDown = "SHUTTING_DOWN"
        case overloaded = "OVERLOADED"
        case timeout = "TIMEOUT"
        case `internal` = "INTERNAL"

        var status: Int {
            switch self {
            case .badRequest, .badPayload, .badUpdate: 400
            case .unauthenticated: 401
            case .forbidden: 403
            case .notFound: 404
            case .methodNotAllowed: 405
            case .notAcceptable: 406
            case .requestTimeout: 408
            // Proxies and HTTP clients repeat a request after a 5xx, which would apply its first part twice.
            case .conflict, .incomplete: 409
            case .preconditionFailed: 412
            case .tooLarge: 413
            case .unsupportedMediaType: 415
            case .misdirected: 421
            case .rejected: 422
            case .overloaded: 429
            case .internal: 500
            case .unsupported: 501
            case .shuttingDown: 503
            case .timeout: 504
            }
        }
    }

    package var status: Int
    package var code: String
    var detail: String
    /// Further members of the body, in order.
    var details: [MessagePackValue.Entry]
    /// Headers that the answer needs.
    var fields = HTTPFields()
    /// The position of what the request has written before it failed.
    var token: PositionToken?
    /// Whether the connection to the node can be used for other requests.
    var leavesConnectionUsable = true
    /// Whether the HTTP connection closes after the answer, because the rest of the request's body is not read.
    var closesConnection = false

    init(_ kind: Kind, _ detail: String, details: [MessagePackValue.Entry] = []) {
        status = kind.status
        code = kind.rawValue
        self.detail = detail
        self.details = details
        noteRetry()
    }

    /// An ERROR or DUPLICATE answer of the node.
    init(answer payload: ByteBuffer) {
        let value = payload.withUnsafeReadableBytes { try? MessagePackValue(decoding: $0) }
        code = value?["code"]?.stringValue ?? ErrorCode.internal.rawValue
        detail = value?["error"]?.stringValue ?? "The node returned an error that cannot be decoded"
        details = (value?.mapValue ?? []).filter { $0.key != "code" && $0.key != "error" }
        status = Self.status(
            of: ErrorCode(rawValue: code) ?? .internal, field: (value?["field"] ?? value?["setting"])?.stringValue)
        noteRetry()
        if status == 401 { leavesConnectionUsable = false }
        if code == ErrorCode.storageFailed.rawValue { details.append(.init("outcome", "unknown")) }
    }

    /// An error of the node's code that the gateway has called itself.
    init(_ error: DocumentError) {
        status = Self.status(of: error.code)
        code = error.code.rawValue
        detail = error.message
        details = error.details
        noteRetry()
    }

    /// Where the whole request can be repeated: nil unless its database is on another cluster, and
    /// nothing of it was executed here.
    var owningGateway: String? {
        guard code == ErrorCode.moved.rawValue, !details.contains(where: { $0.key == "count" && $0.value != 0 }) else {
            return nil
        }
        return details.first { $0.key == "http" }?.value.stringValue
    }

    private mutating func noteRetry() {
        if status == 429 || status == 503 { fields[.retryAfter] = "1" }
    }

    package static func status(of code: ErrorCode, field: String? = nil) -> Int {
        switch code {
        // The request is well-formed, but the key that it would store breaks a rule.
        case .badRequest where field == "key" || field == "_id", .tooLarge where field == "key": 422
        case .badFrame, .badPayload, .badRequest, .badFilter, .badUpdate: 400
        case .unauthenticated: 401
        case .forbidden: 403
        case .noSuchCollection, .noSuchDatabase, .noSuchIndex, .noSuchUser: 404
        // Not 503 for a killed request: proxies and HTTP clients would send it again.
        case .duplicate, .conflict, .tokenLost, .cancelled, .channelFenced, .channelGap: 409
        case .transactionConflict, .transactionLost, .transactionAborted, .transactionTimeout, .transactionTooLarge: 409
        case .historyLost, .subscriptionLost, .snapshotLost: 410
        case .tooLarge, .resultTooLarge: 413
        case .notLeader, .moved: 421
        case .quotaExceeded where field == "max_stored_bytes": 507
        case .overloaded, .quotaExceeded: 429
        case .unknownType, .unsupported: 501
        case .staleRead, .readOnly, .storageFailed, .shuttingDown: 503
        case .timeout, .writeConcernTimeout: 504
        case .corruption, .internal: 500
        }
    }
}

extension JSONBody {
    private static let problemMembers: [String] = [
        "type", "title", "status", "detail", "instance", "code", "request_id", "error",
    ]

    /// `instance` is the request's path.
    func append(_ problem: Problem, instance: String, requestID: String) {
        append("{\"type\":\"urn:nexadb:error:")
        appendWords(of: problem.code, separator: "-", isCapitalized: false)
        append("\",\"title\":\"")
        appendWords(of: problem.code, separator: " ", isCapitalized: true)
        append("\",\"status\":")
        output.appendDecimal(UInt64(problem.status))
        func member(_ name: StaticString, _ text: String) {
            append(name)
            appendString(text)
        }
        member(",\"detail\":", problem.detail)
        member(",\"instance\":", instance)
        member(",\"code\":", problem.code)
        member(",\"request_id\":", requestID)
        member(",\"error\":", problem.detail)
        for entry in problem.details {
            // A detail from the node never replaces one of the members above.
            guard let name: String = entry.key.stringValue, !Self.problemMembers.contains(name) else { continue }
            member(",", name)
            append(":")
            // Only a value that is nested too deeply has no JSON text.
            if entry.value.encoded().withUnsafeBytes({ try? append(raw: $0) }) == nil { append("null") }
        }
        append("}")
    }

    /// Appends the words of an error code, which has only capital letters and underscores.
    private func appendWords(of code: String, separator: Unicode.Scalar, isCapitalized: Bool) {
        var keepsCase: Bool = isCapitalized
        for byte in code.utf8 {
            output.appendU8(byte == UInt8(ascii: "_") ? UInt8(ascii: separator) : keepsCase ? byte : byte | 0x20)
            keepsCase = false
        }
    }
}
