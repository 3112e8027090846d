import Glibc
import NexaSystem

/// Opens the store that a location names.
package enum ObjectStores {
    package struct Options: Sendable {
        /// The file with the encryption key; nil for a store without encryption.
        package var keyFile: String?
        /// The parent of the staging directory if `$TMPDIR` is unset and `/var/tmp` is not
        /// writable.
        package var spareDirectory: String?

        package init(keyFile: String? = nil, spareDirectory: String? = nil) {
            self.keyFile = keyFile
            self.spareDirectory = spareDirectory
        }
    }

    /// A location, credentials or a key file that cannot be used.
    package struct Misconfiguration: Error, Equatable, CustomStringConvertible {
        package let description: String

        package init(_ description: String) { self.description = description }
    }

    /// Whether `location` is a URL and not a directory.
    package static func isRemote(_ location: String) -> Bool { location.prefix { $0 != "/" }.hasSuffix(":") }

    /// Reads the credentials and the key, but sends no request and creates nothing.
    package static func open(_ location: String, _ options: Options) throws(Misconfiguration) -> any ObjectStore {
        let environment = ProcessEnvironment()
        let temporaryDirectory: String =
            environment.variable("TMPDIR") ?? (access("/var/tmp", W_OK) == 0 ? nil : options.spareDirectory) ?? "/var/tmp"
        let store: any ObjectStore
        let staging: PrivateStaging
        if isRemote(location) {
            let configuration: S3Configuration = try S3Configuration(S3URL(location), source: environment)
            try HTTPConnection.loadLibrary()
            let remote = S3Store(configuration, source: environment, temporaryDirectory: temporaryDirectory)
            (store, staging) = (remote, remote.privateStaging)
        } else {
            store = DirectoryStore(location, fileSystem: OwnerFileSystem(repository: location) ?? PosixFileSystem())
            staging = PrivateStaging(parent: temporaryDirectory, identity: absolutePath(location))
        }
        guard let path = options.keyFile else { return store }
        return EncryptedStore(store, key: try EncryptionKey(ProcessEnvironment.read(path), path: path), staging: staging)
    }

    /// Resolves no links, so that the result is the same before and after the directory is created.
    private static func absolutePath(_ path: String) -> String {
        var start: String = ""
        if !path.hasPrefix("/"), let current = getcwd(nil, 0) {
            start = String(cString: current)
            free(current)
        }
        return (start + "/" + path).split(separator: "/").filter { $0 != "." }.map { "/" + $0 }.joined()
    }
}
