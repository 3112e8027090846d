import Glibc
import NexaSystem
import NexaWire

/// A stream of input bytes: a file, or what is decompressed or converted from one. Used by one thread.
protocol ByteSource: AnyObject {
    /// Appends about `wanted` bytes or fewer, and none only at the end. While a pipe delivers nothing, `goesOn` is called from
    /// time to time; if it returns false, this throws `interrupted`.
    func read(into target: OutputBytes, wanted: Int, while goesOn: () -> Bool) throws(TransferError)
}

/// The bytes of a file or pipe as they are stored.
///
/// Invariant: until `forgetBeginning`, everything that was read from a pipe is kept, so that it can be read again.
final class InputFile: ByteSource {
    private static let silenceMilliseconds: Int32 = 100
    private static let copyByteCount = 1 << 20

    /// The name of the input for messages.
    let name: String
    /// The status of the file when it was opened; nil for a pipe, and for standard input, which may begin in the middle of a
    /// file.
    let status: stat?
    let identity: FileIdentity
    /// Whether the input can be read at any offset, and without waiting.
    private(set) var isFile: Bool
    let descriptor: Int32
    /// The offset in the file at which the input begins.
    private var start: off_t = 0
    /// The offset in the input of the next read.
    private(set) var position = 0
    private let beginning = OutputBytes()
    private var keepsBeginning = true
    /// The content, if it was uploaded; there is no descriptor then.
    private var part: FilePart?
    private var hasSought: Bool = false

    var isUploaded: Bool { part != nil }

    init(_ part: FilePart, name: String) {
        self.name = name
        self.part = part
        status = nil
        identity = FileIdentity(stat())
        isFile = true
        descriptor = -1
    }

    /// Opens a file; "-" is standard input.
    init(path: String) throws(TransferError) {
        name = path == "-" ? "standard input" : path
        descriptor = path == "-" ? dup(0) : open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw .unusable("cannot open \(name): \(describeErrno(errno))") }
        var found = stat()
        isFile = fstat(descriptor, &found) == 0 && found.st_mode & S_IFMT == S_IFREG
        status = isFile && path != "-" ? found : nil
        identity = FileIdentity(found)
        guard found.st_mode & S_IFMT != S_IFDIR else { throw .unusable("\(name) is a directory: name a file in it") }
        if isFile { start = max(0, lseek(descriptor, 0, SEEK_CUR)) }
    }

    /// A second reader of a file, at its beginning.
    init(rereading other: InputFile) throws(TransferError) {
        precondition(other.isFile, "a pipe is read once")
        name = other.name
        status = other.status
        identity = other.identity
        isFile = true
        start = other.start
        descriptor = dup(other.descriptor)
        guard descriptor >= 0 else { throw .system("cannot open \(name): \(describeErrno(errno))") }
    }

    deinit { if descriptor >= 0 { close(descriptor) } }

    func read(into target: OutputBytes, wanted: Int, while goesOn: () -> Bool) throws(TransferError) {
        let before = target.byteCount
        if let part {
            try part.read(at: position, isPastHead: hasSought, wanted: wanted, into: target)
        } else if isFile {
            try append(to: target, wanted) { pread(descriptor, $0, wanted, start + off_t(position)) }
        } else if position < beginning.byteCount {
            target.append(UnsafeRawBufferPointer(rebasing: beginning.bytes[position...].prefix(wanted)))
        } else {
            try readPipe(into: target, wanted: wanted, while: goesOn)
            if keepsBeginning { beginning.append(UnsafeRawBufferPointer(rebasing: target.bytes[before...])) }
        }
        position += target.byteCount - before
        if target.byteCount == before, let status, position < status.st_size {
            throw .unusable("\(name) became shorter while it was read")
        }
    }

    private func readPipe(into target: OutputBytes, wanted: Int, while goesOn: () -> Bool) throws(TransferError) {
        var entry = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        while poll(&entry, 1, Self.silenceMilliseconds) <= 0 {
            guard goesOn() else { throw .interrupted }
        }
        try append(to: target, wanted) { Glibc.read(descriptor, $0, wanted) }
    }

    private func append(to target: OutputBytes, _ wanted: Int, _ call: (UnsafeMutableRawPointer) -> Int) throws(TransferError) {
        var count = 0
        target.append(atMost: wanted) { room in
            repeat { count = call(room) } while count < 0 && errno == EINTR
            return room + max(0, count)
        }
        if count < 0 { throw .system("cannot read \(name): \(describeErrno(errno))") }
    }

    /// The first `count` bytes, or all of a shorter input, without consuming them.
    func peek(_ count: Int) throws(TransferError) -> [UInt8] {
        precondition(position == 0 && keepsBeginning)
        let bytes = OutputBytes()
        var before = -1
        while bytes.byteCount < count && bytes.byteCount > before {
            before = bytes.byteCount
            try read(into: bytes, wanted: count - before) { true }
        }
        position = 0
        return [UInt8](bytes.bytes)
    }

    func forgetBeginning() { keepsBeginning = false }

    func seek(to offset: UInt64) {
        precondition(isFile)
        position = Int(offset)
        hasSought = true
    }

    /// Copies a pipe to a temporary file, from which reading continues. Does nothing for a file.
    func spool(while goesOn: () -> Bool) throws(TransferError) {
        if isFile { return }
        precondition(keepsBeginning)
        let copy = try TemporaryFile()
        repeat {
            try copy.append(beginning.bytes)
            beginning.removeAll()
            guard goesOn() else { throw .interrupted }
            try readPipe(into: beginning, wanted: Self.copyByteCount, while: goesOn)
        } while !beginning.isEmpty
        try copy.writeBack()
        guard dup2(copy.descriptor, descriptor) >= 0 else { throw .system("cannot copy \(name): \(describeErrno(errno))") }
        isFile = true
    }
}
