import Glibc
import NexaSystem

/// The content of the `LOCK` object: one `name=value` per line.
package struct LeaseRecord: Equatable, Sendable {
    /// A lease that was not renewed for this long, by the server's clock, may be taken over.
    package static let lifetimeSeconds: Int64 = 30

    /// Random for each acquisition; empty once the lease is released.
    package var token: String
    /// The boot and the PID namespace in which `pid` is meaningful; empty if they are unknown.
    package var host: String
    package var pid: Int32

    package init(token: String, host: String, pid: Int32) {
        self.token = token
        self.host = host
        self.pid = pid
    }

    /// Nil for other content, such as the lock file of a directory that was copied to the bucket.
    package init?(_ bytes: [UInt8]) {
        let lines: [Substring] = String(decoding: bytes, as: UTF8.self).split(separator: "\n")
        let fields: [String: String] = Dictionary(lines.compactMap { Text.pair($0, separator: "=") }) { $1 }
        guard let token = fields["token"], let host = fields["host"], let pid = fields["pid"].flatMap({ Int32($0) }), pid > 0
        else { return nil }
        self.init(token: token, host: host, pid: pid)
    }

    /// The nonce gives each write an ETag of its own.
    package func encoded(nonce: String) -> [UInt8] { Array("token=\(token)\nhost=\(host)\npid=\(pid)\nnonce=\(nonce)\n".utf8) }

    /// Whether a process on `host` may replace a record that the server has had for `ageSeconds`.
    package static func isFree(_ record: LeaseRecord?, ageSeconds: Int64, host: String, isRunning: (Int32) -> Bool) -> Bool {
        if ageSeconds > lifetimeSeconds { return true }
        guard let record else { return false }
        return record.token.isEmpty || (!host.isEmpty && record.host == host && !isRunning(record.pid))
    }

    static func forThisProcess() -> LeaseRecord {
        var namespace: stat = stat()
        var host: String = ""
        if let boot = try? ProcessEnvironment.read("/proc/sys/kernel/random/boot_id"), stat("/proc/self/ns/pid", &namespace) == 0
        {
            host = Text.trimmed(Text.decode(boot)) + "/\(namespace.st_ino)"
        }
        return LeaseRecord(token: Text.randomToken(), host: host, pid: getpid())
    }
}
