import NexaShell

extension Console {
    /// The end of a message about a name that does not exist; empty if no known name is close.
    static func suggestion(for name: String, among known: [String]) -> String {
        ShellWords.nearest(to: name, among: known).map { "; did you mean '\($0)'?" } ?? ""
    }
}
