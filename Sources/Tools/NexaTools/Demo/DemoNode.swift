import ArgumentParser
import CTerminal
import Glibc
import NexaBlockingClient
import NexaSettings
import Synchronization

/// A node that runs as a child process, with its data in a temporary directory. `stop` ends the node and removes the directory.
/// The node also ends if this process ends in any other way.
///
/// Sendable: the first thread that calls `stop` ends the process, other threads wait until it has ended.
final class DemoNode: Sendable {
    let endpoint: Endpoint
    private let directory: String
    /// Nil after `stop`.
    private let pid: Mutex<pid_t?>

    private static let startsWithin: Duration = .seconds(30)
    private static let endsWithin: Duration = .seconds(5)

    /// - Parameter signals: If one of them arrives while the node starts, the node and its directory are removed and this
    /// process ends.
    init(heeding signals: HeldSignals) throws {
        var template = Array(((NodeOptions.environment("TMPDIR") ?? "/tmp") + "/nexadb-demo-XXXXXX").utf8CString)
        guard mkdtemp(&template) != nil else {
            throw Self.failure("no temporary directory: \(ClientError.text(of: errno))")
        }
        let directory = String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
        let log = directory + "/log"
        let output = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
        defer { close(output) }
        let pid = Self.start(
            [
                "/proc/self/exe", "serve", "--data-dir", directory + "/data", "--host", "127.0.0.1", "--port", "0",
                "--admin-port", "off", "--no-http",
            ],
            output)
        var signal: Int32?
        guard pid > 0, let endpoint = Self.endpoint(in: log, pid, signals, &signal) else {
            let said = (try? SmallFile.read(log)) ?? ""
            if pid > 0 { Self.end(pid) }
            FileTree.remove(directory)
            if let signal { HeldSignals.end(by: signal) }
            throw Self.failure("the node did not start: \(said)")
        }
        (self.directory, self.endpoint) = (directory, endpoint)
        self.pid = Mutex(pid)
    }

    func stop() {
        pid.withLock { pid in
            guard let running = pid else { return }
            Self.end(running)
            FileTree.remove(directory)
            pid = nil
        }
    }

    private static func failure(_ message: String) -> ExitCode {
        Console.complain(message)
        return ToolExit.failed
    }

    /// Removes all `NEXADB_` variables from the environment, because they are for other nodes or for this shell.
    private static func start(_ arguments: [String], _ output: Int32) -> pid_t {
        let environment = ProcessSetup.environment().filter { !$0.key.hasPrefix("NEXADB_") }
        var words = arguments.map { strdup($0) } + [nil]
        var variables = environment.map { strdup("\($0.key)=\($0.value)") } + [nil]
        defer { for pointer in words + variables { free(pointer) } }
        return nexa_child_start(&words, &variables, output)
    }

    /// Asks the process to end, and kills it after a time limit.
    private static func end(_ pid: pid_t) {
        kill(pid, SIGTERM)
        let deadline = ContinuousClock.now + endsWithin
        while waitpid(pid, nil, WNOHANG) == 0 {
            if ContinuousClock.now > deadline { kill(pid, SIGKILL) }
            usleep(10_000)
        }
    }

    /// The address on which the node listens, from its log; nil if the node has ended, the time limit has passed, or a signal
    /// arrived.
    private static func endpoint(
        in log: String, _ pid: pid_t, _ signals: HeldSignals, _ signal: inout Int32?
    ) -> Endpoint? {
        let deadline = ContinuousClock.now + startsWithin
        while ContinuousClock.now < deadline {
            let words = ((try? SmallFile.read(log)) ?? "").split { " ,\n".contains($0) }
            if let at = words.firstIndex(of: "listening"), at + 3 < words.count {
                return Endpoint(parsing: String(words[at + 2]))
            }
            if hasEnded(pid) { return nil }
            signal = signals.next(withinMilliseconds: 10)
            if signal != nil { return nil }
        }
        return nil
    }

    /// Whether the process has ended. Does not reap it, so that its process id is not reused before `end` has waited for it.
    private static func hasEnded(_ pid: pid_t) -> Bool {
        var info = siginfo_t()
        return waitid(P_PID, id_t(pid), &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_signo != 0
    }
}
