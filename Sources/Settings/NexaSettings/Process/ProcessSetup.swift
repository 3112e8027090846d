/// What a node sets up in its process before it starts: many open files, private files, and no end by SIGPIPE.

import CSupport
import Glibc
import NexaStorage
import NexaSystem

package enum ProcessSetup {
    package static func prepare() {
        signal(SIGPIPE, SIG_IGN)
        // SIGHUP asks a service to read its files again, and a node without a certificate has none to read. At a terminal it
        // means that the terminal was closed: there it still ends the node.
        if isatty(STDIN_FILENO) == 0 { signal(SIGHUP, SIG_IGN) }
        umask(0o077)
        raiseFileLimit()
    }

    /// Bounds the freed memory that the C library keeps where `malloc_trim` cannot release it.
    ///
    /// By default glibc raises its mmap threshold to the largest block freed so far (up to 32 MiB)
    /// and keeps twice that at the top of every thread's arena. With fixed thresholds, a large
    /// buffer returns to the system when it is freed, at the cost of page faults on the next one.
    /// That nearly doubles the processor time of batches of several mebibytes, so the threshold
    /// grows with the cache that can make up for kept memory: it is a whole frame at 1 GiB.
    package static func tuneAllocator(memory: ByteCount) {
        let threshold = Int32(min(max((memory.value - (256 << 20)) / 48, 1 << 20), 32 << 20))
        mallopt(M_MMAP_THRESHOLD, threshold)
        mallopt(M_TRIM_THRESHOLD, 2 * threshold)
    }

    /// Raises the soft limit of open files to the hard one and answers it.
    @discardableResult
    package static func raiseFileLimit() -> Int {
        var limit = rlimit()
        guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return 0 }
        if limit.rlim_cur < limit.rlim_max {
            limit.rlim_cur = limit.rlim_max
            setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
            getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
        }
        return Int(clamping: limit.rlim_cur)
    }

    /// How many files this process may open now.
    package static var fileLimit: Int {
        var limit = rlimit()
        guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return 1_024 }
        return Int(clamping: limit.rlim_cur)
    }

    /// Makes the directories that lead to `path`, so that the engine can make the last one.
    package static func createDirectories(above path: String) throws(StartError) {
        var index = path.startIndex
        while let slash = path[index...].firstIndex(of: "/") {
            let parent = String(path[..<slash])
            index = path.index(after: slash)
            if parent.isEmpty || mkdir(parent, 0o700) == 0 || errno == EEXIST { continue }
            throw StartError("cannot create the directory \(parent): \(describeErrno(errno))")
        }
    }

    /// Refuses a directory into which a backup was only half restored: what is there of it is no store.
    package static func checkRestored(_ directory: String, _ fileSystem: any FileSystem) throws(StartError) {
        let path = StoreLayout(directory: directory).restoringPath
        do throws(StorageError) {
            guard try fileSystem.exists(path) else { return }
        } catch {
            throw StartError(error.description)
        }
        throw StartError("the restore of a backup into \(directory) was interrupted: restore it again (\(path))")
    }

    /// A text without what follows its first line's end, which is `\n` or, from Windows, `\r\n`.
    package static func firstLine(of text: String) -> String {
        // By bytes: "\r\n" is one character.
        var line = text.utf8.prefix { $0 != UInt8(ascii: "\n") }
        if line.last == UInt8(ascii: "\r") { line.removeLast() }
        return String(Substring(line))
    }

    /// The first line of a file that a setting names.
    package static func password(in path: String, setting: String) throws(StartError) -> String {
        let password: String
        do throws(ConfigurationError) {
            password = firstLine(of: try TextFile.read(path))
        } catch {
            throw StartError("\(setting): \(error)")
        }
        guard !password.isEmpty else { throw StartError("\(setting): the first line of \(path) is empty") }
        return password
    }

    /// All environment variables.
    package static func environment() -> [String: String] {
        var variables: [String: String] = [:]
        var entry = environ
        while let text = entry.pointee {
            let line = String(cString: text)
            if let equals = line.firstIndex(of: "=") {
                variables[String(line[..<equals])] = String(line[line.index(after: equals)...])
            }
            entry += 1
        }
        return variables
    }
}
