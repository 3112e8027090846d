/// Where and why JSON text was refused.
package struct JSONError: Error, Sendable, Equatable, CustomStringConvertible {
    package var message: String
    /// Counted from 1.
    package var line: Int
    /// In bytes, counted from 1.
    package var column: Int
    /// The same place in bytes from the start of the text; nil when the fault was found only in the MessagePack bytes made from
    /// the text.
    package var offset: Int?
    /// What the check of those MessagePack bytes found; nil when the fault is in the text itself.
    package var status: PayloadStatus?

    package var description: String { "\(message) (line \(line), column \(column))" }
}
