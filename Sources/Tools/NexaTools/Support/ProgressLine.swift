import Glibc

/// Shows the progress of a long operation on stderr: on a terminal as a bar; otherwise, if requested, as a new line every few
/// seconds. Used by one thread.
final class ProgressLine {
    private enum Style {
        case none, bar, lines
    }

    private static let lineSeconds = 5.0
    private static let barSeconds = 0.2

    private let style: Style
    private var lastShown: Double?
    private var isDrawn = false

    init(isWanted: Bool, isQuiet: Bool = false) {
        style = isQuiet ? .none : Console.isErrorTerminal ? .bar : isWanted ? .lines : .none
    }

    /// - Parameters:
    ///   - share: The finished share, if it is known.
    ///   - isEnd: Shows the line even if the last one was shown a moment ago.
    func show(at seconds: Double, share: Double?, isEnd: Bool = false, text: @autoclosure () -> String) {
        guard style != .none else { return }
        guard isEnd || seconds - (lastShown ?? 0) >= (style == .bar ? Self.barSeconds : Self.lineSeconds) else { return }
        lastShown = seconds
        if style == .bar {
            ProgressBar.draw(text(), share: share)
            isDrawn = true
        } else {
            Console.note(text())
        }
    }

    /// Removes the bar, so that other output starts on an empty line.
    func clear() {
        if isDrawn { ProgressBar.clear() }
        isDrawn = false
    }
}
