/// A file of the web console, as embedded in the program.

import CSupport
import NIOCore
import NexaConsole

package struct ConsoleFile: Sendable {
    package let bytes: ByteBuffer
    /// Nil for an unknown file extension.
    package let mediaType: String?
    /// A hash of the contents, so that all nodes of one version have the same entity tag.
    package let hash: UInt64

    /// By their paths in `Sources/Server/NexaConsole/Assets`. Built on first use.
    package static let all: [String: ConsoleFile] = {
        var count = 0
        let first = nexa_console_assets(&count)
        var files: [String: ConsoleFile] = [:]
        for asset in UnsafeBufferPointer(start: first, count: count) {
            let path = String(cString: asset.path)
            files[path] = ConsoleFile(
                bytes: ByteBuffer(bytes: UnsafeRawBufferPointer(start: asset.bytes, count: asset.byte_count)),
                mediaType: path.split(separator: ".").last.flatMap { mediaTypes[$0] },
                hash: nexa_xxh3(asset.bytes, asset.byte_count, 0))
        }
        return files
    }()

    private static let mediaTypes: [Substring: String] = [
        "html": "text/html; charset=utf-8", "js": "text/javascript; charset=utf-8", "css": "text/css; charset=utf-8",
        "svg": "image/svg+xml", "json": MediaType.json,
    ]
}
