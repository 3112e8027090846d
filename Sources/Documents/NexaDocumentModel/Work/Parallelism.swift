/// The helpers that a request may use, and from which size on.
package struct Parallelism: Sendable {
    package let threads: any HelperThreads
    package let helperCountMax: Int
    /// The documents that a scan reads before it asks for helpers: about 2 ms of work.
    package var serialDocumentCount: Int = 8192
    /// The documents that a morsel should have: about 1 ms of work.
    package var morselDocumentCount: Int = 4096

    package init(_ threads: any HelperThreads, helperCountMax: Int) {
        self.threads = threads
        self.helperCountMax = helperCountMax
    }
}
