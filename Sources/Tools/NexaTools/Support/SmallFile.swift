import Glibc

/// Reads whole small files: scripts, configuration, /proc.
enum SmallFile {
    /// More than any file written by hand. Without a limit, an endless device such as /dev/zero would use all memory.
    static let byteCountMax = 64 << 20

    enum Failure: Error, CustomStringConvertible {
        case unreadable(String, errno: Int32)
        case tooLarge(String, byteCountMax: Int)

        var description: String {
            switch self {
            case .unreadable(let path, let number): "cannot read \(path): \(String(cString: strerror(number)))"
            case .tooLarge(let path, let most):
                "\(path) has more than \(Console.bytes(UInt64(most))), too much to be read at once"
            }
        }
    }

    /// The text of a file. Invalid UTF-8 is replaced by replacement characters.
    static func read(_ path: String) throws(Failure) -> String {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw .unreadable(path, errno: errno) }
        defer { close(descriptor) }
        var result: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 64 * 1024)
        while true {
            let count = Glibc.read(descriptor, &chunk, chunk.count)
            if count < 0 && errno == EINTR { continue }
            guard count >= 0 else { throw .unreadable(path, errno: errno) }
            if count == 0 { return String(decoding: result, as: UTF8.self) }
            result += chunk[..<count]
            guard result.count <= byteCountMax else { throw .tooLarge(path, byteCountMax: byteCountMax) }
        }
    }
}
