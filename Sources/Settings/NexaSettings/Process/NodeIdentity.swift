/// The identity of a node: an id that is drawn once and kept beside the data, and the version of this build.

import CSupport
import NexaSystem

package struct NodeIdentity: Sendable, Equatable {
    /// 16 hexadecimal digits.
    package var id: String
    package var version: String

    package init(id: String, version: String = NodeIdentity.currentVersion) {
        self.id = id
        self.version = version
    }

    package static let currentVersion = "1.1.0"
    package static let fileName = "node-id"

    /// The id kept in `directory`; drawn and written when there is none or it cannot be read.
    package static func load(directory: String, fileSystem: any FileSystem) throws(StorageError) -> NodeIdentity {
        let path = "\(directory)/\(fileName)"
        if try fileSystem.exists(path) {
            let file = try fileSystem.open(path, .read)
            defer { file.closeOrLog() }
            var bytes = [UInt8](repeating: 0, count: 16)
            var span = bytes.mutableSpan
            let count = try span.withUnsafeMutableBytes { target throws(StorageError) in try file.read(into: target, at: 0) }
            if count == 16, bytes.allSatisfy(isHexDigit) { return NodeIdentity(id: String(decoding: bytes, as: UTF8.self)) }
        }
        let digits = String(UInt64.random(in: 1...UInt64.max), radix: 16)
        let id = String(repeating: "0", count: 16 - digits.count) + digits
        try fileSystem.replace(path, with: Array((id + "\n").utf8))
        return NodeIdentity(id: id)
    }

    /// The identity that a node of this name reports. Clients take equal ids for one node, and
    /// followers that were seeded by copying share the stored id.
    package func named(_ name: String?) -> NodeIdentity {
        guard let name else { return self }
        let text = Array("\(id) \(name)".utf8)
        return NodeIdentity(id: Hex.string(nexa_xxh3(text, text.count, 0)), version: version)
    }

    private static func isHexDigit(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "a")...UInt8(ascii: "f"): true
        default: false
        }
    }
}
