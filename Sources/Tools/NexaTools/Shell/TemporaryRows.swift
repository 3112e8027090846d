import NexaShell
import NexaTransfer
import NexaWire

/// The rows of a result in a temporary file, which is created when the first rows arrive.
final class TemporaryRows: RowSpool {
    private var file: DocumentSpool?

    func append(_ rows: [MessagePackValue]) throws {
        if file == nil { file = try DocumentSpool() }
        try MessagePackValue.array(rows).encoded().withUnsafeBytes { try file?.append($0) }
    }

    func next() throws -> [MessagePackValue]? {
        try file?.next().flatMap { try MessagePackValue(decoding: $0).arrayValue }
    }
}
