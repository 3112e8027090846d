import ArgumentParser
import Glibc
import NexaShell

/// Parses the whole input of the shell before any of it runs, including the files that `.read`
/// names. Otherwise a script could drop a collection and then stop at a syntax error in the
/// statements that fill it again.
///
/// Pipes can be read only once, so their statements are parsed when they arrive. Errors are printed
/// and thrown as exit codes.
struct ScriptCheck {
    /// Files that are already parsed, or that `.output` will write before they are read.
    private var skippedPaths: Set<String> = []
    private var hasExited = false

    static func read(_ path: String) throws(ExitCode) -> String {
        do throws(SmallFile.Failure) {
            return try SmallFile.read(path)
        } catch {
            Console.complain(TerminalText.visible(error.description))
            throw ToolExit.failed
        }
    }

    mutating func parse(_ text: String) throws(ExitCode) -> [ShellCommand] {
        let commands: [ShellCommand]
        do throws(TextProblem) {
            commands = try ShellParser.parse(text)
        } catch {
            Console.complain("cannot read the command\n" + error.pointing(into: text))
            throw ToolExit.usage
        }
        for command in commands where !hasExited {
            switch command {
            case .exit: hasExited = true
            case .setting(.output(let path?)): skippedPaths.insert(path)
            case .script(let path):
                var status = stat()
                let isStream: Bool = stat(path, &status) == 0 && [S_IFIFO, S_IFCHR, S_IFSOCK].contains(status.st_mode & S_IFMT)
                if !isStream, skippedPaths.insert(path).inserted { _ = try parse(try Self.read(path)) }
            default: break
            }
        }
        return commands
    }

    /// If standard input is a file, parses it statement by statement and restores its offset.
    mutating func parseStandardInput() throws(ExitCode) {
        var status = stat()
        guard fstat(0, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return }
        let start: off_t = lseek(0, 0, SEEK_CUR)
        guard let file = fdopen(dup(0), "r") else {
            Console.complain("cannot read standard input: \(String(cString: strerror(errno)))")
            throw ToolExit.failed
        }
        var line: UnsafeMutablePointer<CChar>?
        var capacity: Int = 0
        defer {
            free(line)
            fclose(file)
            lseek(0, start, SEEK_SET)
        }
        func nextLine() -> String? {
            let count: Int = getline(&line, &capacity, file)
            guard count > 0 else { return nil }
            let bytes = UnsafeRawBufferPointer(start: line, count: count)
            return String(decoding: bytes.last == 10 ? bytes.dropLast() : bytes[...], as: UTF8.self)
        }
        while !hasExited, let text = StatementLines.next(from: nextLine) { _ = try parse(text) }
    }
}
