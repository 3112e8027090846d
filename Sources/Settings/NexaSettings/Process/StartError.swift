/// Why a node or witness could not start. The message names the cause and the remedy.
package struct StartError: Error, CustomStringConvertible {
    package let description: String
    package init(_ description: String) { self.description = description }
}
