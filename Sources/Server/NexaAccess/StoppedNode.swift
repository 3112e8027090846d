/// Changes the accounts of a node that does not run: for its first admin, and for one who lost the password. It needs no log-in,
/// because a process that may write the data directory could change all data anyway.

import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaSettings
import NexaStorage
import NexaSystem

package enum StoppedNode {
    /// Opens the data in `directory` (made when there is none), changes its accounts and closes it again.
    package static func changeAccounts<Result>(
        in directory: String, _ methods: (Engine) -> IndexAccessMethods, _ body: (Catalog) throws(DocumentError) -> Result
    ) throws -> Result {
        let fileSystem = PosixFileSystem()
        if try CoordinationFile.load(directory: directory, fileSystem: fileSystem) != nil {
            throw StartError(
                "\(directory) belongs to a cluster node: manage users on the running leader")
        }
        ProcessSetup.prepare()
        try ProcessSetup.createDirectories(above: directory)
        try DataFolder.check(directory)
        try ProcessSetup.checkRestored(directory, fileSystem)
        let engine = try Engine.open(
            directory: directory, fileSystem: fileSystem, options: .documents(memoryByteCount: 64 << 20))
        let outcome = Swift.Result { () throws -> Result in
            do {
                return try body(try DocumentStore(engine: engine, accessMethods: methods(engine)).catalog)
            } catch let error as DocumentError {
                throw StartError(error.message)
            }
        }
        try engine.close()
        return try outcome.get()
    }
}
