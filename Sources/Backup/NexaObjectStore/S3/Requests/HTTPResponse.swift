/// A complete response.
package struct HTTPResponse: Sendable {
    package var status: Int
    /// By lower-case name.
    package var headers: [String: String]
    package var body: [UInt8]

    package init(status: Int, headers: [String: String] = [:], body: [UInt8] = []) {
        self.status = status
        self.headers = headers
        self.body = body
    }

    /// Where the body starts in the object, and the object's size. Nil if the body is not the range
    /// that `Content-Range` announces.
    package var extent: (offset: UInt64, objectByteCount: UInt64)? {
        guard status == 206 else { return (0, UInt64(body.count)) }
        let numbers: [UInt64] = (headers["content-range"] ?? "").split { " -/".contains($0) }.compactMap { UInt64($0) }
        guard numbers.count == 3, numbers[0] <= numbers[1], numbers[1] < numbers[2], numbers[2] <= UInt64(Int64.max),
            numbers[1] - numbers[0] + 1 == UInt64(body.count)
        else { return nil }
        return (numbers[0], numbers[2])
    }
}
