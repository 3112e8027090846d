import CTerminal
import Glibc
import NexaBlockingClient
import NexaShell

/// Reads lines at the prompt. If libedit is installed (Debian: libedit2), it provides arrow keys, a history and completion;
/// otherwise lines are read directly from the terminal.
///
/// Only one editor per process, on the main thread, because there is one terminal.
final class LineEditor {
    enum Input {
        case line(String)
        /// Ctrl-C: the typed text is discarded.
        case interrupted
        case ended
    }

    private var edit: OpaquePointer?
    private let candidates: (CompletionPlace) -> [Completion.Candidate]

    init(_ interruption: Interruption?, history: [String], candidates: @escaping (CompletionPlace) -> [Completion.Candidate]) {
        self.candidates = candidates
        let context = Unmanaged.passUnretained(self).toOpaque()
        edit = nexa_edit_open(
            "nexadb", interruption?.descriptor ?? -1, Int32(HistoryFile.lineCountMax),
            { context, edit, before in
                Unmanaged<LineEditor>.fromOpaque(context!).takeUnretainedValue().complete(edit!, String(cString: before!))
            }, context)
        for line in history { remember(line) }
    }

    deinit {
        if let edit { nexa_edit_close(edit) }
    }

    func line(prompt: String) -> Input {
        guard let edit else {
            Console.prompt(prompt)
            return readLine(strippingNewline: true).map { .line($0) } ?? .ended
        }
        var text: UnsafePointer<CChar>?
        // libedit reads the prompt each time it redraws the line, so the prompt must stay in memory during the call.
        let end = prompt.withCString { nexa_edit_line(edit, $0, &text) }
        switch Int(end) {
        case NEXA_EDIT_LINE: return .line(String(cString: text!))
        case NEXA_EDIT_INTERRUPTED:
            Console.note("^C")
            return .interrupted
        default:
            Console.note("")
            return .ended
        }
    }

    /// Adds a statement to the history.
    func remember(_ line: String) {
        if let edit { nexa_edit_remember(edit, line) }
    }

    /// Handles the Tab key: inserts the letters that all candidates have in common; if there are none, lists the candidates.
    private func complete(_ edit: OpaquePointer, _ before: String) {
        let place = CompletionPlace(before: before)
        let candidates = candidates(place)
        let insertion = Completion.insertion(candidates, typed: place.typed)
        if !insertion.isEmpty {
            nexa_edit_insert(edit, insertion)
        } else if candidates.count > 1 {
            nexa_edit_show(edit, ColumnLayout.text(candidates.map(\.text), width: Terminal.width(of: 1) ?? 80))
        }
    }
}
