import NexaBlockingClient
import NexaWire

package struct ExportSummary: Sendable {
    package var documents: UInt64
    package var bytes: UInt64
    /// Number of fields of a delimited file that need a formula escape.
    package var formulas: UInt64
    /// The requested fields that no exported document has.
    package var missingFields: [String]
    /// Messages about the types that the file does not show.
    package var typeNotes: [String]
    /// What the file does not contain.
    package var catalog: CollectionCatalog
    package var elapsed: Duration
    /// The export was stopped, and there is no file.
    package var isStopped: Bool

    package var indexes: [MessagePackValue] { catalog.indexes }
}

/// Writes the result of a query to a file. All documents are from one snapshot. Used by one thread.
package struct Exporter {
    private let plan: ExportPlan
    private let connection: ClientConnection
    private var writer: DocumentWriter
    private var documents: UInt64 = 0
    /// Receives the documents until the columns are known; nil if they are.
    private var spool: DocumentSpool?

    /// Output has left that a second run cannot replace.
    private var hasOutput: Bool = false

    private init(_ plan: ExportPlan, _ connection: ClientConnection) {
        self.plan = plan
        self.connection = connection
        writer = DocumentWriter(plan)
    }

    /// Exports all documents, or until `tick` returns false; it is called after each chunk with the
    /// number so far. After a failover the export starts again, from a snapshot of the new leader.
    package static func run(
        _ plan: ExportPlan, _ endpoint: Endpoint, _ options: ClientConnection.Options, notify: @escaping (String) -> Void,
        _ tick: (UInt64, Duration) -> Bool
    ) throws(TransferError) -> ExportSummary {
        var options = options
        // With `import`, the node also returns a document that exceeds its max-frame.
        options.features = ["stream", "import"]
        let topology = Topology([endpoint], options)
        var hasOutput: Bool = false
        let result: Result<ExportSummary, TransferError>
        do throws(ClientError) {
            result = try FailoverConnection(topology, notify: notify).read(plan.database, hasOutput: hasOutput) {
                connection throws(ClientError) in
                var exporter = Exporter(plan, connection)
                let result: Result<ExportSummary, TransferError> = Result { () throws(TransferError) in try exporter.run(tick) }
                hasOutput = exporter.hasOutput
                if case .failure(.client(let error)) = result { throw error }
                return result
            }
        } catch {
            if hasOutput, topology.isClustered, FailureClass(error) != .permanent {
                notify("the output is incomplete: only an export to a file can start again on another node")
            }
            throw .client(error)
        }
        return try result.get()
    }

    private mutating func run(_ tick: (UInt64, Duration) -> Bool) throws(TransferError) -> ExportSummary {
        let began = ContinuousClock.now
        let catalog = ExportCatalog(plan: plan, connection: connection)
        let omitted = try client { () throws(ClientError) in try catalog.read() }
        if plan.format.isDelimited && plan.fields.isEmpty { spool = try DocumentSpool() }
        let file = try ExportFile(path: plan.path, compression: plan.compression)
        do throws(TransferError) {
            if spool == nil { writer.begin(file.buffer) }
            var isWhole = try copy(to: file) { documents in tick(documents, .now - began) }
            // Checked after the query, so that a collection that is dropped meanwhile is noticed too.
            if isWhole && documents == 0 { try client { () throws(ClientError) in try catalog.requireCollection() } }
            if isWhole { isWhole = try copySpool(to: file) { documents in tick(documents, .now - began) } }
            writer.end(file.buffer)
            if isWhole { try file.finish() } else { file.abandon() }
            return ExportSummary(
                documents: documents, bytes: file.byteCount, formulas: writer.formulaCount,
                missingFields: documents == 0 ? [] : writer.missingFields.map(\.name),
                typeNotes: writer.census.notes(plan, columns: writer.columns.map(\.name)), catalog: omitted,
                elapsed: .now - began,
                isStopped: !isWhole)
        } catch {
            hasOutput = !file.canStartAgain
            file.abandon()
            throw error
        }
    }

    /// False if `goOn` ended the export early.
    private mutating func copy(to file: ExportFile, _ goOn: (UInt64) -> Bool) throws(TransferError) -> Bool {
        connection.enqueue(.query, plan.query())
        var scans = false
        var credit: MessagePackValue?
        while true {
            let reply = try client { () throws(ClientError) in try connection.receiveRaw() }
            switch reply.type {
            case .success:
                try write(reply.payload, to: file)
                return true
            case .streamStart: credit = ["stream": try Self.stream(reply.payload), "credit": 1]
            case .streamChunk:
                guard let list = RecordEncoder.find("documents", in: reply.payload) else { throw Self.unreadable }
                try write(list, to: file)
                guard goOn(documents) else { return false }
                guard let credit else { throw Self.unreadable }
                try client { () throws(ClientError) in try connection.sendUnanswered(.cursorCredit, credit) }
            case .streamEnd: return true
            case .error:
                guard let payload = try? MessagePackValue(decoding: reply.payload) else { throw Self.unreadable }
                // The node cannot sort so many documents.
                if payload["code"] == "RESULT_TOO_LARGE", !scans, documents == 0, plan.filter != nil, plan.sort == nil {
                    scans = true
                    connection.enqueue(.query, plan.query(scans: true))
                    continue
                }
                throw .client(.refused(Refusal(payload: payload)))
            default: throw .client(.protocolViolation("\(reply.type.name) in response to QUERY"))
            }
        }
    }

    /// Writes the spooled documents, if there is a spool. False if `goOn` ended the export early.
    private mutating func copySpool(to file: ExportFile, _ goOn: (UInt64) -> Bool) throws(TransferError) -> Bool {
        guard let spool = spool.take() else { return true }
        writer = DocumentWriter(plan, foundFields: spool.fields)
        writer.begin(file.buffer)
        let total = documents
        documents = 0
        while let chunk = try spool.next() {
            try write(chunk, to: file)
            guard goOn(total) else { return false }
        }
        return true
    }

    private static var unreadable: TransferError { .client(.protocolViolation("malformed response")) }

    private static func stream(_ payload: UnsafeRawBufferPointer) throws(TransferError) -> MessagePackValue {
        guard let stream = (try? MessagePackValue(decoding: payload))?["stream"] else { throw unreadable }
        return stream
    }

    private mutating func write(_ list: UnsafeRawBufferPointer, to file: ExportFile) throws(TransferError) {
        var reader = MessagePackReader(list)
        do throws(MessagePackError) {
            for _ in 0..<(try reader.readArrayHeader()) {
                let document = try reader.readRawValue()
                if let spool { try spool.noteFields(of: document) } else { try writer.write(document, into: file.buffer) }
                documents += 1
            }
        } catch {
            throw Self.unreadable
        }
        try spool?.append(list)
        try file.flushIfFull()
    }
}
