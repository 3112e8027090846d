extension Engine {
    /// The number of live tables, each of which keeps a file descriptor once it has been read.
    /// Unlike `metrics`, this does not wait for writers.
    package var tableCount: Int { views.load().view.version.levels.reduce(0) { $0 + $1.count } }
}
