import NexaBlockingClient
import NexaTransfer
import NexaWire

/// The indexes and the validator that are created after the documents are imported.
struct ImportCatalog {
    var indexes: [ImportIndex] = []
    var validator: ImportValidator?

    var isEmpty: Bool { indexes.isEmpty && validator == nil }

    /// Creates them. An index that the node refuses does not keep the others from being built.
    /// - Parameter omissions: Receives what the documents or the collection rule out. Only its
    ///   build shows whether a `2dsphere` index meets lines or polygons.
    /// - Parameter beforeExpiry: Called before the TTL indexes, which hide documents at once.
    func create(
        _ database: String, _ collection: String, over connection: FailoverConnection, _ line: ProgressLine,
        omissions: inout [String], beforeExpiry: () throws(TransferError) -> Void
    ) throws(TransferError) {
        var refusal: ClientError?
        func build(_ indexes: [ImportIndex]) throws(TransferError) {
            for index in indexes {
                do throws(ClientError) {
                    try index.build(database, collection, over: connection, line)
                } catch {
                    guard case .refused = error else { throw .client(error) }
                    omissions.append("index '\(index.text)': \(error.description)")
                    if !index.isGeospatial { refusal = refusal ?? error }
                }
            }
        }
        try build(indexes.filter { !$0.isTTL })
        var expiring: [ImportIndex] = []
        do throws(ClientError) {
            if try validator?.set(database, collection, over: connection) == false {
                omissions.append("validator: the collection has another one")
            }
            for index in indexes where index.isTTL {
                if let objection = try index.expiryObjection(database, collection, over: connection) {
                    omissions.append("index '\(index.text)': \(objection)")
                } else {
                    expiring.append(index)
                }
            }
        } catch {
            throw .client(error)
        }
        try beforeExpiry()
        try build(expiring)
        if let refusal { throw .client(refusal) }
    }

    /// Removes those that the node will refuse, and returns a line for each.
    mutating func removeInvalid() -> [String] {
        var lines = indexes.compactMap { each in each.objection.map { "index '\(each.text)': \($0)" } }
        indexes.removeAll { $0.objection != nil }
        if let reason = validator?.objection {
            lines.append("validator: \(reason)")
            validator = nil
        }
        return lines
    }
}
