import Glibc

/// The readiness protocol of systemd's `Type=notify`, described in sd_notify(3).
enum ServiceManager {
    /// Returns the reason if there is a service manager and it cannot be notified.
    static func notifyReady() -> String? {
        guard var path = getenv("NOTIFY_SOCKET").map({ Array(String(cString: $0).utf8) }), !path.isEmpty else { return nil }
        // A name in the abstract namespace.
        if path[0] == UInt8(ascii: "@") { path[0] = 0 }
        let address = withUnsafeBytes(of: sa_family_t(AF_UNIX)) { Array($0) } + path
        let descriptor = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        defer { close(descriptor) }
        return address.withUnsafeBytes { bytes in
            let target = bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self)
            return sendto(descriptor, "READY=1", 7, 0, target, socklen_t(bytes.count)) < 0
                ? String(cString: strerror(errno)) : nil
        }
    }
}
