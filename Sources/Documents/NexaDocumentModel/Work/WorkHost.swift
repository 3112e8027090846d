import NexaSystem

/// What work memory and temporary files need of the storage engine. As a protocol, it lets this
/// module compile in parallel with the engine.
package protocol WorkHost: AnyObject, Sendable {
    var fileSystem: any FileSystem { get }
    /// The name under which a temporary file is created, and then unlinked.
    var spillPath: String { get }
    var memoryByteCount: Int { get }

    /// Whether the disk budget lets temporary files grow by so many bytes.
    func admitsTemporary(byteCount: Int) -> Bool
    /// Takes so many more bytes from the block cache; a negative count returns them.
    func lendCache(_ byteCount: Int)
}
