/// A kind of call to a file system or file.
package enum FileOperation: String, Hashable, Sendable, CaseIterable {
    case open, read, write, sync, preallocate, rename, remove, link, createDirectory, list, syncDirectory, lock
    case writeBack, exists, close

    /// Whether the call has a number and runs the hook. A crash before any other call leaves the
    /// same disk as one before the next call.
    var isNumbered: Bool { self != .writeBack && self != .exists && self != .close }
}

/// Selects calls and defines their effect, for example "the third sync of a file that ends in `.wal` fails with EIO, once".
package struct FaultRule: Sendable {
    package enum Effect: Sendable {
        /// The call does nothing and throws this error number.
        case fail(errno: Int32)
        /// A write stores only its first bytes and throws; a read returns only its first bytes, as if the file ended there.
        case short(byteCount: Int, errno: Int32)
        /// The call reports success but does nothing: a lost write or sync.
        case drop
        /// Some bits of one byte are wrong, in the result of a read or in the data of a write.
        case flip(byte: Int, mask: UInt8)
        /// A write to a `CrashFileSystem` succeeds, and then its write-back fails (see
        /// `CrashNode.failWriteBack`).
        case failWriteBack(errno: Int32)
        /// A write-back is executed and its error is discarded.
        case discardError
    }

    package var operation: FileOperation
    /// The end of the path; nil for any.
    package var pathSuffix: String?
    /// The first matching call that is affected, counted from 1.
    package var nth: Int
    /// Number of matching calls that are affected from there on.
    package var count: Int
    package var effect: Effect

    package init(_ operation: FileOperation, pathSuffix: String? = nil, nth: Int = 1, count: Int = 1, effect: Effect) {
        self.operation = operation
        self.pathSuffix = pathSuffix
        self.nth = nth
        self.count = count
        self.effect = effect
    }

    func matches(_ operation: FileOperation, _ path: String) -> Bool {
        operation == self.operation && pathSuffix.map(path.hasSuffix) ?? true
    }
}
