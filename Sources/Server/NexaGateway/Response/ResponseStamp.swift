/// The headers that the gateway adds to every response.

import HTTPTypes
import NexaWire

struct ResponseStamp {
    let requestID: RequestID
    let role: String
    let date: String
    /// From the request's head until its response was ready.
    let nanoseconds: UInt64
    let crossOrigin: HTTPFields

    /// Each line begins with the end of the one before.
    func write(to output: OutputBytes, hasCacheControl: Bool) {
        output.append(text: "\r\nX-Request-Id: ")
        requestID.write(to: output)
        output.append(text: "\r\nX-Nexa-Role: ")
        output.append(string: role)
        output.append(text: "\r\nDate: ")
        output.append(string: date)
        output.append(text: "\r\nServer-Timing: total;dur=")
        output.appendDecimal(nanoseconds / 1_000_000)
        output.append(text: ".")
        output.appendDecimal(nanoseconds / 1_000 % 1_000, digitCountMin: 3)
        if !hasCacheControl { output.append(text: "\r\nCache-Control: no-store") }
        output.append(text: "\r\nX-Content-Type-Options: nosniff")
        if !crossOrigin.isEmpty { output.append(crossOrigin) }
    }
}
