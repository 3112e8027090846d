/// How a user cancels the request whose answer is awaited.
package struct Interruption: Sendable {
    /// Becomes readable when `take` has something to read.
    package let descriptor: Int32
    /// Reads everything that came; true if an interruption was in it.
    package let take: @Sendable () -> Bool

    package init(descriptor: Int32, take: @escaping @Sendable () -> Bool) {
        self.descriptor = descriptor
        self.take = take
    }
}
