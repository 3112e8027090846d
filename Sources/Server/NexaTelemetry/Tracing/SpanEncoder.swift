// Encodes spans as an ExportTraceServiceRequest of opentelemetry-proto, with these field numbers:
//
//     request { 1 resource_spans {
//         1 resource { 1 attributes }
//         2 scope_spans { 1 scope { 1 name, 2 version }, 2 spans } } }
//     span { 1 trace_id, 2 span_id, 4 parent_span_id, 5 name, 6 kind, 7 start, 8 end, 9 attributes,
//         15 status { 3 code }, 16 flags }
//     attribute { 1 key, 2 value { 1 string | 3 int | 4 double } }
//
// Attributes follow OpenTelemetry's semantic conventions for databases where those have a name.

import Glibc
import NIOCore
import NexaSettings
import NexaSystem
import NexaWire

/// The attributes that identify the node.
struct TraceResource: Sendable {
    let version: String
    let attributes: [(key: StaticString, value: String)]

    init(_ configuration: ServerConfiguration, _ identity: NodeIdentity) {
        var host: [UInt8] = Array(repeating: 0, count: 256)
        _ = host.withUnsafeMutableBytes { gethostname($0.baseAddress!.assumingMemoryBound(to: CChar.self), $0.count - 1) }
        version = identity.version
        attributes = [
            ("service.name", configuration.traceServiceName), ("service.version", identity.version),
            ("service.instance.id", configuration.nodeName ?? identity.id),
            ("host.name", String(decoding: host.prefix { $0 != 0 }, as: UTF8.self)),
        ]
    }
}

/// Confined to the exporter's thread. It reuses one buffer and allocates only for an IPv6 address.
struct SpanEncoder {
    /// A batch ends with the span that reaches this size, well below the 1 MB that proxies accept.
    private static let batchByteCount: Int = 512 << 10
    private static let textByteCountMax: Int = 4 << 10
    /// A shorter phase is only an attribute.
    private static let childNanosecondsMin: UInt64 = 1_000_000

    private enum Kind: UInt64 {
        case `internal` = 1
        case server = 2
    }

    private let resource: TraceResource
    private let random = RandomBits()
    private let writer = ProtobufWriter(output: OutputBytes())

    init(_ resource: TraceResource) { self.resource = resource }

    /// The last batch; valid until the next call of `encode`.
    var bytes: UnsafeRawBufferPointer { writer.output.bytes }

    /// Removes one batch from the front of `requests` and encodes it. Returns the number of spans,
    /// children included.
    func encode(_ requests: inout ArraySlice<RequestSpan>) -> Int {
        let unixOffset: UInt64 = MonotonicClock.nanoseconds(of: CLOCK_REALTIME) &- MonotonicClock.nanoseconds()
        var (requestCount, spanCount): (Int, Int) = (0, 0)
        writer.output.removeAll()
        writer.nested(1) {
            writer.nested(1) { for (key, value) in resource.attributes { attribute(key, value, field: 1) } }
            writer.nested(2) {
                writer.nested(1) {
                    writer.string(1, "nexadb")
                    writer.string(2, resource.version)
                }
                for request in requests {
                    spanCount += write(request, start: request.startNanoseconds &+ unixOffset)
                    requestCount += 1
                    if writer.output.byteCount >= Self.batchByteCount { break }
                }
            }
        }
        requests = requests.dropFirst(requestCount)
        return spanCount
    }

    /// Returns the number of spans.
    private func write(_ request: borrowing RequestSpan, start: UInt64) -> Int {
        var context: TraceContext = request.parent ?? random.newTrace()
        let id: UInt64 = random.next()
        let (queue, execute): (UInt64, UInt64) = (request.queueNanoseconds, request.executeNanoseconds)
        let (disk, replication): (UInt64, UInt64) = (request.diskNanoseconds, request.replicationNanoseconds)
        writer.nested(2) {
            header(id: id, parent: context, .server, start: start, nanoseconds: queue &+ execute &+ disk &+ replication)
            writer.nested(5) {
                withText(request.operation) { writer.output.append($0) }
                guard let target = request.collection ?? request.database else { return }
                writer.output.appendU8(UInt8(ascii: " "))
                withText(target) { writer.output.append($0) }
            }
            attributes(of: request)
            if request.errorCode != nil { writer.nested(15) { writer.varint(3, 2) } }
        }
        // Without a long wait, a child would only repeat its parent.
        guard max(queue, disk, replication) >= Self.childNanosecondsMin else { return 1 }
        context.spanID = id
        var (count, phaseStart): (Int, UInt64) = (1, start)
        func child(_ name: String, _ nanoseconds: UInt64) {
            defer { phaseStart &+= nanoseconds }
            guard nanoseconds >= Self.childNanosecondsMin else { return }
            writer.nested(2) {
                header(id: random.next(), parent: context, .internal, start: phaseStart, nanoseconds: nanoseconds)
                writer.string(5, name)
            }
            count += 1
        }
        child("queue", queue)
        child("execute", execute)
        child("disk", disk)
        child("replication", replication)
        return count
    }

    private func header(id: UInt64, parent: TraceContext, _ kind: Kind, start: UInt64, nanoseconds: UInt64) {
        withUnsafeBytes(of: (parent.traceIDHigh.bigEndian, parent.traceIDLow.bigEndian)) { writer.bytes(1, $0) }
        withUnsafeBytes(of: id.bigEndian) { writer.bytes(2, $0) }
        if parent.spanID != 0 { withUnsafeBytes(of: parent.spanID.bigEndian) { writer.bytes(4, $0) } }
        writer.varint(6, kind.rawValue)
        writer.fixed64(7, start)
        writer.fixed64(8, start &+ nanoseconds)
        // Bit 8: it is known whether the parent is remote. Bit 9: it is.
        let isRemote: Bool = kind == .server && parent.spanID != 0
        writer.fixed32(16, UInt32(parent.flags & TraceContext.knownFlags) | (isRemote ? 0x300 : 0x100))
    }

    private func attributes(of request: borrowing RequestSpan) {
        attribute("db.system.name", "nexadb")
        attribute("db.operation.name", request.operation)
        attribute("db.namespace", request.database)
        attribute("db.collection.name", request.collection)
        attribute("db.query.text", request.shape)
        attribute("db.response.returned_rows", request.documentsReturned)
        attribute("db.response.status_code", request.errorCode)
        attribute("error.type", request.errorCode)
        attribute("user.name", request.user)
        if let client = request.client { attributes(of: client) }
        attribute("nexadb.plan", request.plan)
        attribute("nexadb.documents_examined", request.documentsExamined)
        attribute("nexadb.queue_ms", nanoseconds: request.queueNanoseconds)
        attribute("nexadb.execute_ms", nanoseconds: request.executeNanoseconds)
        attribute("nexadb.disk_ms", nanoseconds: request.diskNanoseconds)
        attribute("nexadb.replication_ms", nanoseconds: request.replicationNanoseconds)
    }

    /// Writes an IPv4 address digit by digit: `inet_ntop` would take as long as the rest of the span.
    private func attributes(of client: SocketAddress) {
        attribute("client.port", client.port)
        guard case .v4 = client else { return attribute("client.address", client.ipAddress) }
        // In a `sockaddr_in`, the address follows the family and the port.
        let address: UInt32 = client.withSockAddr { socket, _ in
            UnsafeRawPointer(socket).loadUnaligned(fromByteOffset: 4, as: UInt32.self).bigEndian
        }
        keyValue("client.address") {
            writer.nested(1) {
                for index: UInt32 in 0..<4 {
                    let octet = UInt8(truncatingIfNeeded: address >> (24 - 8 * index))
                    if index > 0 { writer.output.appendU8(UInt8(ascii: ".")) }
                    if octet >= 100 { writer.output.appendU8(UInt8(ascii: "0") + octet / 100) }
                    if octet >= 10 { writer.output.appendU8(UInt8(ascii: "0") + octet / 10 % 10) }
                    writer.output.appendU8(UInt8(ascii: "0") + octet % 10)
                }
            }
        }
    }

    // MARK: Attributes; nil and a duration of zero are omitted

    @inline(__always)
    private func attribute(_ key: StaticString, _ text: String?, field: Int = 9) {
        if let text { withText(text) { bytes in keyValue(key, field: field) { writer.bytes(1, bytes) } } }
    }

    private func attribute(_ key: StaticString, _ number: Int?) {
        if let number { keyValue(key) { writer.varint(3, UInt64(truncatingIfNeeded: number)) } }
    }

    private func attribute(_ key: StaticString, nanoseconds: UInt64) {
        if nanoseconds > 0 { keyValue(key) { writer.fixed64(4, (Double(nanoseconds) / 1e6).bitPattern) } }
    }

    @inline(__always)
    private func keyValue(_ key: StaticString, field: Int = 9, _ value: () -> Void) {
        writer.nested(field) {
            writer.bytes(1, UnsafeRawBufferPointer(start: key.utf8Start, count: key.utf8CodeUnitCount))
            writer.nested(2, value)
        }
    }

    /// Truncates between Unicode scalars: a receiver rejects a whole batch for invalid UTF-8.
    @inline(__always)
    private func withText(_ text: String, _ body: (UnsafeRawBufferPointer) -> Void) {
        var text: String = text
        text.withUTF8 { bytes in
            var count: Int = min(bytes.count, Self.textByteCountMax)
            while count < bytes.count, UTF8.isContinuation(bytes[count]) { count -= 1 }
            body(UnsafeRawBufferPointer(start: bytes.baseAddress, count: count))
        }
    }
}
