import Glibc
import NexaSystem

/// The variables and small files that configure a store. Tests supply their own.
package protocol ConfigurationSource: Sendable {
    /// Nil if the variable is unset or empty.
    func variable(_ name: String) -> String?
    /// Nil if there is no such file.
    func file(_ path: String) throws(ObjectStores.Misconfiguration) -> [UInt8]?
}

/// Reads through symbolic links and from pipes, which is how secrets are often mounted or passed.
struct ProcessEnvironment: ConfigurationSource {
    private static let fileByteCountMax: Int = 1 << 20

    func variable(_ name: String) -> String? {
        guard let value = getenv(name), value.pointee != 0 else { return nil }
        return String(cString: value)
    }

    /// A file in a directory that cannot be entered counts as absent, as it does for the AWS CLI:
    /// a service often inherits another user's `HOME`.
    func file(_ path: String) throws(ObjectStores.Misconfiguration) -> [UInt8]? {
        access(path, F_OK) == 0 ? try Self.read(path) : nil
    }

    static func read(_ path: String) throws(ObjectStores.Misconfiguration) -> [UInt8] {
        guard let stream = fopen(path, "re") else { throw .init("cannot read \(path): \(describeErrno(errno))") }
        defer { fclose(stream) }
        var bytes: [UInt8] = [UInt8](repeating: 0, count: fileByteCountMax + 1)
        let count = Int(fread(&bytes, 1, bytes.count, stream))
        guard ferror(stream) == 0 else { throw .init("cannot read \(path): \(describeErrno(errno))") }
        guard count <= fileByteCountMax else { throw .init("\(path) is larger than 1 MiB") }
        return Array(bytes.prefix(count))
    }
}
