import NexaDocumentModel

/// The inner side of a join or a union: rows that may depend on the current outer row, through the
/// variables of `let` and a `JoinField`. Confined to one thread at a time.
protocol RowSource: AnyObject {
    /// Passes rows to `sink`, and returns `more` after the last one. After `stop` or `pause` the
    /// next call continues.
    func feed(to sink: Stage) throws(DocumentError) -> Flow
    /// Ends the run, in any state. The next `feed` begins another one.
    func restart()
    /// Releases the engine's memory while the stream waits.
    func park()
    /// Frees what it keeps for later runs, because there are none.
    func finish()
}

extension RowSource {
    func finish() {}
}
