/// Gives requests their ids for problems and logs: the client's `X-Request-Id` if it is valid; otherwise a counter after a
/// random prefix, which is chosen once for this process. A random id for each request would cost a system call each time.

import NexaWire
import Synchronization

final class RequestIDs: Sendable {
    private let prefix: String = String(UInt64.random(in: .min ... .max), radix: 16) + "-"
    private let count = Atomic<UInt64>(0)

    func id(of headers: RequestHeaders) -> RequestID {
        if var id = headers[.requestID], id.withUTF8({ (1...128).contains($0.count) && $0.allSatisfy { 0x21...0x7E ~= $0 } }) {
            return RequestID(prefix: id, number: nil)
        }
        return RequestID(prefix: prefix, number: count.wrappingAdd(1, ordering: .relaxed).newValue)
    }
}

/// In two parts, because joining them would allocate.
struct RequestID: Sendable {
    fileprivate let prefix: String
    fileprivate let number: UInt64?

    func write(to output: OutputBytes) {
        output.append(string: prefix)
        if let number { output.appendHexadecimal(number) }
    }

    var text: String {
        let output = OutputBytes(capacity: 64)
        write(to: output)
        return output.withUnsafeBytes { String(decoding: $0, as: UTF8.self) }
    }
}
