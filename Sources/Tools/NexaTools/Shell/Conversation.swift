import ArgumentParser
import NexaBlockingClient
import NexaShell

/// The interactive shell: runs the typed statements, prints errors and continues. Ctrl-C cancels the running statement or
/// clears the typed text.
struct Conversation {
    private var session: ShellSession
    private let interruption: Interruption?
    private let editor: LineEditor
    private var history = HistoryFile()

    /// The current database, in an object that completion can read.
    private final class Place {
        var database: String
        init(_ database: String) { self.database = database }
    }
    private let place: Place

    init(_ session: ShellSession, _ target: ShellTarget) {
        self.session = session
        let (place, vocabulary) = (Place(session.database), NodeVocabulary(target))
        self.place = place
        interruption = Terminal.catchInterrupts()
        if let interruption { session.connection.heed(interruption) }
        editor = LineEditor(interruption, history: history.lines) { at in
            Completion.candidates(at: at, vocabulary.words(for: at, database: place.database))
        }
    }

    /// Until exit or the end of the input.
    mutating func run() {
        defer { try? session.finish() }
        while let text = nextStatement() {
            if let line = HistoryLine.of(text) {
                editor.remember(line)
                history.append(line)
            }
            do throws(ExitCode) {
                if try !session.execute(text) { return }
            } catch {
                // The error has been printed, and the interactive shell has no exit code.
            }
            place.database = session.database
        }
    }

    /// Reads lines until all brackets are closed; nil at the end of the input.
    private func nextStatement() -> String? {
        // A Ctrl-C that arrived while results were printed must not affect the next statement.
        _ = interruption?.take()
        let prompt = session.prompt
        let continued = String(repeating: ".", count: prompt.count - 1) + " "
        var lines = StatementLines()
        while true {
            switch editor.line(prompt: lines.isEmpty ? prompt : continued) {
            case .line(let line): if lines.add(line) { return lines.text }
            case .interrupted: lines = StatementLines()
            case .ended: return lines.isEmpty ? nil : lines.text
            }
        }
    }
}
