/// Whether the process is short of file descriptors, so that new connections have to wait.
///
/// Some descriptors are reserved: without one the log could not open its next segment, and the node would take no more writes.

import Glibc
import Logging
import NIOCore
import NexaSystem

package struct DescriptorShortage {
    /// Time after which a listener checks again.
    package static let pause = TimeAmount.seconds(1)
    /// A node that is short for hours says so now and then.
    private static let noteTime = TimeAmount.minutes(10)

    private let listener: String
    private let logger: Logger
    private var nextNote: NIODeadline?

    /// `listener` is its name in the log.
    package init(listener: String, logger: Logger) {
        self.listener = listener
        self.logger = logger
    }

    /// Descriptors that connections leave to the engine, of a process that may open `limit`.
    package static func reserve(of limit: Int) -> Int { min(limit / 2, max(64, min(limit / 8, 4_096))) }

    /// Whether a failed accept says that there are too few.
    package static func isMeant(by code: Int32) -> Bool { [EMFILE, ENFILE, ENOBUFS, ENOMEM].contains(code) }

    package mutating func note() {
        let now = NIODeadline.now()
        if let nextNote, now < nextNote { return }
        nextNote = now + Self.noteTime
        logger.warning(
            "out of file descriptors: new connections wait until others close",
            metadata: ["listener": "\(listener)", "open_files_limit": "\(ProcessSetup.fileLimit)"])
    }
}
