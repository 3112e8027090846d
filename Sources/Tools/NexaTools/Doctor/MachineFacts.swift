import CMachine
import Glibc
import NexaDoctor
import NexaSettings
import NexaStorage

/// Information from the system about itself and about processes. Unknown values are nil or empty, never estimated.
enum MachineFacts {
    /// The process that uses a data directory; nil if there is none or the directory cannot be read. Does not create the lock
    /// file: if root created it, the node could not open it.
    static func holder(of directory: String) -> Int32? {
        let path = StoreLayout(directory: directory).lockPath
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        guard flock(descriptor, LOCK_SH | LOCK_NB) != 0, errno == EWOULDBLOCK else { return nil }
        return text(path).flatMap { Int32($0.filter { !$0.isWhitespace }) }
    }

    /// The hard limit for open files, to which a node raises its soft limit. Read from a file, because the system call works
    /// only for this process.
    /// - Parameter process: A process id or `self`.
    static func openFilesLimit(_ process: String) -> Int {
        let line = text("/proc/\(process)/limits")?.split(separator: "\n").first { $0.hasPrefix("Max open files") }
        let hard = line?.split(separator: " ").dropFirst(4).first
        return hard.flatMap { Int($0) } ?? ProcessSetup.raiseFileLimit()
    }

    /// The directory, or the nearest existing directory above it.
    static func existing(_ directory: String) -> String {
        var path = Substring(directory)
        while !path.isEmpty, access(String(path), F_OK) != 0 {
            guard let slash = path.lastIndex(of: "/") else { return "." }
            path = path[..<slash]
        }
        return path.isEmpty ? "/" : String(path)
    }

    static func fileSystem(_ directory: String) -> FileSystemFacts? {
        var room = statvfs()
        guard statvfs(directory, &room) == 0 else { return nil }
        return FileSystemFacts(
            magic: nexa_machine_file_system(directory), isReadOnly: room.f_flag & UInt(ST_RDONLY) != 0,
            freeByteCount: UInt64(room.f_bavail) * UInt64(room.f_frsize), byteCount: UInt64(room.f_blocks) * UInt64(room.f_frsize)
        )
    }

    static func clock() -> ClockFacts {
        let isKept = nexa_machine_clock_is_kept()
        return ClockFacts(
            now: time(nil), isSynchronized: isKept < 0 ? nil : isKept == 1,
            source: text("/sys/devices/system/clocksource/clocksource0/current_clocksource")?.filter { !$0.isWhitespace })
    }

    /// The text of a small system file; nil if it does not exist or cannot be read.
    static func text(_ path: String) -> String? { try? TextFile.read(path) }
}
