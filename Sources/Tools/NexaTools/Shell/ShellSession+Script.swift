import ArgumentParser
import NexaBlockingClient
import NexaShell
import NexaWire

/// Runs text with several statements and prints their errors.
extension ShellSession {
    private static let scriptDepthMax = 8

    /// Runs all statements of `text`; returns false after `exit`. An error is printed on standard error and thrown as an exit
    /// code.
    mutating func execute(_ text: String) throws(ExitCode) -> Bool {
        var check = ScriptCheck()
        let commands: [ShellCommand]
        do throws(ExitCode) {
            commands = try check.parse(text)
        } catch {
            failTransaction()
            throw error
        }
        return try execute(commands, from: text)
    }

    /// Runs the statements that were parsed from `text`.
    mutating func execute(_ commands: [ShellCommand], from text: String) throws(ExitCode) -> Bool {
        for (index, command) in commands.enumerated() {
            do throws(ExitCode) {
                if try !execute(command, from: text) { return false }
            } catch {
                // That a document is missing is a result on which the transaction may build, unless
                // statements after it are skipped.
                if command.isGet, error == ToolExit.notFound, index == commands.count - 1 { throw error }
                failTransaction()
                throw error
            }
        }
        return true
    }

    private mutating func execute(_ command: ShellCommand, from text: String) throws(ExitCode) -> Bool {
        do {
            let goesOn: Bool = try run(command)
            try results.confirm()
            return goesOn
        } catch let code as ExitCode {
            throw code
        } catch let error as ClientError {
            if error.code == "CANCELLED", connection.isCancelled { Console.note("cancelled") } else { Self.tell(error, text) }
            throw ToolExit.code(for: error)
        } catch let failure as Failure {
            throw Self.told(failure)
        } catch {
            Console.complain("\(error)")
            throw ToolExit.failed
        }
    }

    private static func tell(_ error: ClientError, _ text: String) {
        guard case .refused(let refusal) = error else { return Console.complain(TerminalText.visible(error.description)) }
        Console.complain(TerminalText.visible(refusal.description))
        // Shows the position of the operator, path or field that the node's error names.
        let words = ["operator", "path", "field"].compactMap { refusal.payload[$0]?.stringValue }
        if let place = words.lazy.compactMap({ TextProblem(message: "here", about: $0, in: text) }).first {
            Console.note(place.pointing(into: text))
        }
    }

    private static func told(_ failure: Failure) -> ExitCode {
        let (message, code) =
            switch failure {
            case .notFound(let message): (message, ToolExit.notFound)
            case .duplicate(let message): (message, ToolExit.conflict)
            case .usage(let message): (message, ToolExit.usage)
            case .file(let message), .aborted(let message): (message, ToolExit.failed)
            }
        Console.complain(TerminalText.visible(message))
        return code
    }

    mutating func runScript(_ path: String) throws -> Bool {
        guard scriptDepth < Self.scriptDepthMax else {
            throw Failure.usage(".read is nested deeper than \(Self.scriptDepthMax): \(path)")
        }
        let text: String
        do throws(SmallFile.Failure) { text = try SmallFile.read(path) } catch { throw Failure.file(error.description) }
        scriptDepth += 1
        defer { scriptDepth -= 1 }
        return try execute(text)
    }
}
