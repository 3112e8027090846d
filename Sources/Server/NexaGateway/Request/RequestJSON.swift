import NIOCore
import NexaWire
import Synchronization

/// Translates the JSON of one request to MessagePack, and notes whether that has lost a type.
struct RequestJSON: Sendable {
    static let warning = "Extended JSON such as $oid does not keep its type without keep_types=true"
    /// The literal `[]` costs 750 instructions in another module than the type's.
    static let noExtensions: JSONExtensions = []
    private static let byteOrderMark: [UInt8] = [0xEF, 0xBB, 0xBF]

    /// `keep_types` chooses Extended JSON for the request and its response alike, so that a document
    /// that is read can be written back.
    let keepsTypes: Bool
    let state: ExchangeState

    /// Appends a body that is `role` to `output`. A leading byte order mark, which some Windows
    /// editors write, is ignored (RFC 8259, 8.1).
    func parse(
        _ text: ByteBuffer, as role: WrapperResolver.Role = .data, _ extensions: JSONExtensions = Self.noExtensions,
        with resolver: WrapperResolver = WrapperResolver(convertsData: false), into output: OutputBytes
    ) throws(Problem) {
        do throws(JSONError) {
            try text.readableBytesSpan.withUnsafeBytes { bytes throws(JSONError) in
                let start = bytes.starts(with: Self.byteOrderMark) ? Self.byteOrderMark.count : 0
                try parse(UnsafeRawBufferPointer(rebasing: bytes[start...]), role, extensions, resolver, output)
            }
        } catch {
            throw Problem(error, of: "The body", text.readableBytesView)
        }
    }

    func parse(
        _ text: ByteBuffer, as role: WrapperResolver.Role = .data, _ extensions: JSONExtensions = Self.noExtensions,
        with resolver: WrapperResolver = WrapperResolver(convertsData: false)
    ) throws(Problem) -> [UInt8] {
        let output = OutputBytes(capacity: text.readableBytes + 16)
        try parse(text, as: role, extensions, with: resolver, into: output)
        return Array(output.bytes)
    }

    func parse(parameter: (name: String, text: String), as role: WrapperResolver.Role) throws(Problem) -> [UInt8] {
        let (text, output) = (Array(parameter.text.utf8), OutputBytes())
        do throws(JSONError) {
            try text.span.withUnsafeBytes { bytes throws(JSONError) in
                try parse(bytes, role, [.mongoTypes, .deferredTypes], WrapperResolver(convertsData: true), output)
            }
        } catch {
            throw Problem(error, of: "The parameter '\(parameter.name)'", text)
        }
        return Array(output.bytes)
    }

    /// Only a text with Extended JSON that may stand in a condition is decoded.
    private func parse(
        _ text: UnsafeRawBufferPointer, _ role: WrapperResolver.Role, _ extensions: JSONExtensions, _ resolver: WrapperResolver,
        _ output: OutputBytes
    ) throws(JSONError) {
        let start = output.byteCount
        guard try JSONParser.parse(text, into: output, extensions: keepsTypes ? .keptTypes : extensions) > 0 else { return }
        let parsed = UnsafeRawBufferPointer(rebasing: output.bytes[start...])
        guard WrapperResolver.mayHaveConditions(parsed, as: role), let value = try? MessagePackValue(decoding: parsed) else {
            return state.hasLostTypes.store(true, ordering: .relaxed)
        }
        var resolver = resolver
        let resolved = try resolver.resolve(value, as: role)
        if resolver.losesTypes { state.hasLostTypes.store(true, ordering: .relaxed) }
        output.truncate(to: start)
        resolved.encode(into: output)
    }
}

extension Problem {
    fileprivate init(_ error: JSONError, of what: String, _ text: some Collection<UInt8>) {
        let rest = String(decoding: text.dropFirst(error.offset ?? text.count).prefix(20), as: UTF8.self)
        let isCall = ["ObjectId(", "UUID(", "NumberDecimal(", "RegExp(", "ISODate("].contains(where: rest.hasPrefix)
        let hint = isCall ? "; this is the notation of the shell: write Extended JSON, with keep_types=true" : ""
        self.init(
            .badPayload, "\(what) is not valid JSON: \(error)\(hint)",
            details: [.init("line", .int(Int64(error.line))), .init("column", .int(Int64(error.column)))])
    }
}
