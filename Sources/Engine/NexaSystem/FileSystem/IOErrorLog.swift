import Glibc
import Synchronization

/// I/O errors that have no caller to throw to: those of cleanup, of closing a file that was only
/// read or is being discarded, and of background work that is retried. One log for the process.
///
/// Every error is counted. A failing disk repeats itself, so each activity is logged at most once
/// in ten seconds.
package enum IOErrorLog {
    /// Receives the activity, such as "flush", and the error. Called on any thread.
    package typealias Handler = @Sendable (_ activity: String, _ error: StorageError) -> Void

    private struct State {
        var count: UInt64 = 0
        var lastLogged: [String: UInt64] = [:]
        var handler: Handler = { activity, error in
            var line: String = "nexadb: warning: \(activity) failed: \(error)\n"
            // There is nowhere to report an error of standard error.
            line.withUTF8 { _ = write(STDERR_FILENO, $0.baseAddress, $0.count) }
        }
    }

    private static let intervalNanoseconds: UInt64 = 10_000_000_000
    private static let state: Mutex<State> = Mutex(State())

    /// Errors since the process started.
    package static var count: UInt64 { state.withLock { $0.count } }

    /// Replaces the default handler, which prints a warning on standard error.
    package static func setHandler(_ handler: @escaping Handler) { state.withLock { $0.handler = handler } }

    /// `activity` is a literal, which bounds the state.
    package static func report(_ activity: StaticString, _ error: StorageError) {
        let (name, now): (String, UInt64) = (activity.description, MonotonicClock.nanoseconds())
        let handler: Handler? = state.withLock { state in
            state.count += 1
            if let last = state.lastLogged[name], now < last + intervalNanoseconds { return nil }
            state.lastLogged[name] = now
            return state.handler
        }
        handler?(name, error)
    }

    /// Like `try?`, but reports the error.
    @discardableResult
    package static func attempt<Value>(_ activity: StaticString, _ body: () throws(StorageError) -> Value) -> Value? {
        do {
            return try body()
        } catch {
            report(activity, error)
            return nil
        }
    }
}

extension ReadableFile {
    /// Closes a file on which no write depends: it was only read, is synced, or is being discarded.
    /// An error goes to `IOErrorLog`.
    package func closeOrLog() { IOErrorLog.attempt("closing a file", close) }
}

extension FileSystem {
    /// Removes a file that is garbage, if it exists. An error goes to `IOErrorLog`.
    /// - Parameter isLarge: uses `removeLarge`.
    package func removeOrLog(_ path: String, isLarge: Bool = false) {
        do throws(StorageError) {
            if isLarge { try removeLarge(path) } else { try remove(path) }
        } catch .io(_, _, ENOENT) {
            return
        } catch {
            IOErrorLog.report("removing a file", error)
        }
    }
}
