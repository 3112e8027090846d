import Glibc
import NexaBlockingClient
import NexaSystem

/// Why a backup could not be made, read or removed. Each case needs a different reaction of the user or script.
package enum BackupError: Error, Sendable {
    /// There is no backup of that name, or no repository.
    case missing(String)
    /// The name is taken, another command writes in the repository, or the repository belongs to another store.
    case conflict(String)
    /// The request cannot be carried out as given: for example, the directory is not empty.
    case refused(String)
    /// Stored bytes do not match their checksum.
    case damaged(String)
    /// The run was stopped. Fetched bytes are kept for the next run.
    case interrupted
    case storage(StorageError)
    case node(ClientError)
}

extension BackupError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .missing(let text), .conflict(let text), .refused(let text), .damaged(let text): text
        case .interrupted: "interrupted"
        case .storage(let error): error.description
        case .node(let error): error.description
        }
    }

    /// Whether an object store has failed, which says nothing about the objects in it.
    var isUnreachable: Bool {
        switch self {
        case .storage(.remote), .storage(.closed), .interrupted: true
        default: false
        }
    }

    /// An error while reading the object at `location`.
    init(reading error: StorageError, _ location: String) {
        switch error {
        case .io(_, _, ENOENT): self = .damaged("\(location) is missing")
        case .corruption(let corruption): self = .damaged("\(location) is damaged: \(corruption.reason)")
        default: self = .storage(error)
        }
    }

    /// Runs a call of the file system.
    package static func storing<R>(_ body: () throws(StorageError) -> R) throws(BackupError) -> R {
        do throws(StorageError) {
            return try body()
        } catch {
            throw .storage(error)
        }
    }

    /// Makes a directory durably; its parent has to exist.
    static func making(_ directory: String, _ fileSystem: any FileSystem) throws(BackupError) {
        let parent = Path.directory(of: directory)
        do throws(StorageError) {
            try fileSystem.createDirectory(directory)
            try fileSystem.syncDirectory(parent)
        } catch .io(_, _, ENOENT) {
            throw .refused("\(directory) cannot be made: there is no directory \(parent)")
        } catch {
            throw .storage(error)
        }
    }
}
