import Glibc
import NexaSystem

/// The file with an `ImportState`. Each write replaces it by a rename, so that a crash leaves either the old state or the new
/// one. It is locked from before it is read until the import ends. An empty file belongs to an import that has not begun. A
/// file that no import has written is refused.
final class StateFile {
    /// Of a file that does not begin as a state does. A state grows with the refusals of the batches in flight.
    private static let byteCountMax = 4 << 20

    private let path: String
    /// Holds the lock on the current file with this name.
    private var descriptor: Int32
    private var isEmpty = false
    /// The state that `read` was told to ignore.
    private(set) var forgotten: ImportState?

    init(path: String, input: FileIdentity) throws(TransferError) {
        self.path = path
        let opened: Int32?
        do throws(TransferError) { opened = try LockedFile.open(path) } catch { throw Self.cannotKeep(error) }
        guard let opened else { throw .unusable("another import is using \(path)") }
        descriptor = opened
        guard identity != input else { throw .unusable("\(path) is the input: --state names another file") }
    }

    deinit {
        if isEmpty { PosixFileSystem().removeOrLog(path) }
        close(descriptor)
    }

    var identity: FileIdentity? { FileIdentity(of: descriptor) }

    /// The state of an earlier run; nil if there is none or it is to be ignored.
    func read(forgetting: Bool) throws(TransferError) -> ImportState? {
        let text = String(decoding: try content(), as: UTF8.self)
        isEmpty = text.isEmpty
        if isEmpty { return nil }
        guard ImportState.isOne(text) else { throw foreign }
        if forgetting {
            forgotten = ImportState(text: text)
            return nil
        }
        guard let state = ImportState(text: text) else {
            throw .unusable(
                "\(path) is not an import checkpoint that this version can read: finish the import with the version of "
                    + "nexadb that began it; --restart starts over, and writes the records so far once more")
        }
        return state
    }

    private func content() throws(TransferError) -> [UInt8] {
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 16 << 10)
        while true {
            let count = Glibc.read(descriptor, &chunk, chunk.count)
            guard count >= 0 else { throw .system("cannot read \(path): \(describeErrno(errno))") }
            if count == 0 { return bytes }
            bytes += chunk[..<count]
            guard bytes.count <= Self.byteCountMax || bytes.starts(with: ImportState.beginning.utf8) else { throw foreign }
        }
    }

    private var foreign: TransferError {
        .unusable("\(path) is not the state of an import: --state names another file, or remove it yourself")
    }

    /// Saves the state; it is on disk when this returns.
    func write(_ state: ImportState) throws(TransferError) {
        do throws(TransferError) {
            let draft = try Draft.make(of: path, ending: "new", mode: 0o644)
            do throws(TransferError) {
                try write(state.text, to: draft.descriptor)
                try draft.publish()
            } catch {
                close(draft.descriptor)
                draft.discard()
                throw error
            }
            close(descriptor)
            descriptor = draft.descriptor
            isEmpty = false
        } catch {
            throw Self.cannotKeep(error)
        }
    }

    private func write(_ text: String, to draft: Int32) throws(TransferError) {
        var text = text
        let isWritten = text.withUTF8 { Glibc.write(draft, $0.baseAddress, $0.count) == $0.count }
        guard isWritten, fdatasync(draft) == 0, flock(draft, LOCK_EX | LOCK_NB) == 0 else {
            throw .system("cannot write \(path): \(describeErrno(errno))")
        }
    }

    private static func cannotKeep(_ error: TransferError) -> TransferError {
        .system("the position cannot be kept: \(error.description); --state names another place, --no-state keeps none")
    }

    /// Removes the file after a complete import.
    func remove() {
        PosixFileSystem().removeOrLog(path)
        isEmpty = false
    }
}
