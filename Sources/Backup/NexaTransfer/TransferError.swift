import NexaBlockingClient

/// Why a transfer ended early. The cases differ in what the user can do, so the commands map them to exit codes.
package enum TransferError: Error, Sendable, CustomStringConvertible {
    /// A file, its content, or the state of an earlier run cannot be used.
    case unusable(String)
    /// A system call for reading or writing failed.
    case system(String)
    /// A record was rejected, and the import was to stop in that case.
    case refused(Reject)
    /// A part of what was asked cannot be done.
    case incomplete(String)
    /// The transfer was stopped while it waited for input.
    case interrupted
    /// The node cannot be reached, or it refused the whole request.
    case client(ClientError)

    package var description: String {
        switch self {
        case .unusable(let what), .system(let what), .incomplete(let what): what
        case .refused(let reject): "\(reject)"
        case .interrupted: "interrupted"
        case .client(let error): error.description
        }
    }
}

/// Runs `body`, and throws its error as that of a transfer.
func client<R>(_ body: () throws(ClientError) -> R) throws(TransferError) -> R {
    do throws(ClientError) { return try body() } catch { throw .client(error) }
}

/// Why a record cannot be converted to a document.
package struct RecordProblem: Error, Equatable, Sendable {
    package let reason: String
    /// The offset of the wrong byte in the record, if that is known.
    package let offset: Int?

    package init(_ reason: String, at offset: Int? = nil) {
        self.reason = reason
        self.offset = offset
    }
}
