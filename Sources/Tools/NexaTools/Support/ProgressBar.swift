/// A progress line on stderr, for terminals only. Each line is drawn over the previous one.
enum ProgressBar {
    private static let width = 20

    /// `share` is the finished share, if it is known. The text is cut to the width of the terminal, because a line that wraps
    /// cannot be drawn over.
    static func draw(_ text: String, share: Double? = nil) {
        let line = share.map { bar($0) + " " + text } ?? text
        Console.prompt("\r\u{1B}[K" + line.prefix((Terminal.width(of: 2) ?? 80) - 1))
    }

    /// Removes the line, so that other output starts on an empty line.
    static func clear() { Console.prompt("\r\u{1B}[K") }

    private static func bar(_ share: Double) -> String {
        let full = Int(min(1, share) * Double(width))
        return "[" + String(repeating: "#", count: full) + String(repeating: ".", count: width - full) + "]"
    }
}
