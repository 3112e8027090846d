import Glibc
import NexaBlockingClient
import NexaSystem
import NexaWire

/// The progress of an import.
package struct ImportProgress: Sendable {
    package var counts: ImportCounts
    package var bytesDone: UInt64
    /// Nil if the size of the content is unknown.
    package var bytesTotal: UInt64?
    /// Time since this run began.
    package var elapsed: Duration
    /// The counts of earlier runs.
    package var countsBefore: ImportCounts
    package var bytesBefore: UInt64
    /// While the input is checked before the import: the bytes that were checked.
    package var bytesChecked: UInt64?

    /// Documents that were processed in this run.
    package var documentsThisRun: UInt64 {
        counts.written + counts.present + counts.rejected - countsBefore.written - countsBefore.present - countsBefore.rejected
    }
}

/// The result of an import, or of the part that this run has done.
package struct ImportSummary: Sendable {
    package enum End: Sendable {
        /// The whole input was processed.
        case complete
        /// The import was stopped.
        case stopped
        case failed(TransferError)
    }

    package var end: End
    package var progress: ImportProgress
    /// The first records that were rejected in this run.
    package var rejects: [Reject]
    /// Whether a later run can continue the import.
    package var isResumable: Bool
    /// Whether the import ended while the input was checked, so that nothing was dropped or written.
    package var endedInCheck = false
    /// Whether this run has dropped the collection.
    package var hasDropped: Bool = false
}

/// Runs an import. The calling thread reads the input and divides it into batches; other threads parse and send them.
package final class Importer {
    /// How often the position is saved, and the largest number of batches that may be sent between two saves.
    private static let recordNanoseconds: UInt64 = 200_000_000
    private static let leaseBatchCount: UInt64 = 1_024
    private static let tickNanoseconds: UInt64 = 100_000_000

    private let plan: ImportPlan
    private let endpoint: Endpoint
    /// The node that the user named, and the members of its cluster.
    package let topology: Topology
    private let isDryRun: Bool

    private let source: BatchSource
    private let stateFile: StateFile?
    private var state: ImportState
    /// An earlier run may have sent the batches before this one.
    private let doubtful: UInt64
    /// That of the earlier run's state.
    private let rewriteBefore: UInt64
    /// The position at which an earlier run ended; nil: this run begins the import.
    package let resumed: ImportPosition?
    /// Remarks for the user about unusual properties of the input; empty if there are none.
    package var remarks: [String] { source.remarks }
    private let countsBefore: ImportCounts
    private let exchange: ImportExchange
    /// The time and the position at the start of this run.
    private let began: (time: ContinuousClock.Instant, position: ImportPosition)
    private var lastRecorded = ContinuousClock.now
    /// The plan before anything was detected.
    private let givenPlan: ImportPlan
    private var bytesTotal: UInt64?
    /// The largest document that a dry run accepts.
    private var documentByteCountMax = DryRun.defaultDocumentByteCountMax
    /// Whether this run drops the collection: it was requested, and no batch was sent yet.
    private var drops: Bool { plan.dropsCollection && doubtful == 0 && !isDryRun }

    /// The form of the vectors in a file that holds nothing else.
    package var vectorRows: VectorRows? { plan.input.vectorRows }

    /// A warning for the user about the input, shown before the import.
    package var note: String? { source.note }

    /// The columns of a table; empty for other formats.
    package var columns: [String] { source.columns }

    /// What this run found in the records: mixed types, and values that were changed or not stored.
    package var warnings: [String] {
        let findings = exchange.findings
        var numeric = source.numericColumns
        if findings.matchedIDCount > 0 { numeric.columns.removeAll { $0.name == "_id" } }
        let hasStored = isDryRun || exchange.mayHaveWritten
        return exchange.census.warnings(columns: source.columns) + findings.warnings
            + (hasStored ? numeric.warning.map { [$0] } ?? [] : [])
    }

    /// Whether this run has stored a UUID as a string.
    package var hasConvertedUUIDs: Bool { exchange.findings.conversions[.uuid] > 0 }

    /// The columns of a sheet in which this run found a date cell.
    package var dateColumns: [String] { exchange.findings.dateColumns.sorted().map { source.columns[$0] } }

    /// Opens the input, and reads the state of an earlier run if there is one.
    package convenience init(
        _ plan: ImportPlan, _ endpoint: Endpoint, _ options: ClientConnection.Options, isDryRun: Bool = false
    ) throws(TransferError) {
        try self.init(try InputFile(path: plan.input.path), plan, endpoint, options, isDryRun: isDryRun)
    }

    private init(
        _ file: InputFile, _ plan: ImportPlan, _ endpoint: Endpoint, _ options: ClientConnection.Options, isDryRun: Bool
    ) throws(TransferError) {
        var options = options
        options.dialect = "envelope"
        options.features = ["op_id"]
        self.endpoint = endpoint
        topology = Topology([endpoint], options)
        self.isDryRun = isDryRun
        givenPlan = plan
        source = try BatchSource(file, plan.input, limits: plan.limits)
        bytesTotal = source.byteCount
        var plan = plan
        plan.input = source.plan
        self.plan = plan
        stateFile = isDryRun ? nil : try Self.stateFile(plan, source)
        let earlier = try stateFile?.read(forgetting: plan.startsAgain)
        if let earlier, let objection = earlier.objection(source.identity, plan.fixedSettings) {
            throw .unusable("\(plan.statePath ?? ""): \(objection); --restart starts over")
        }
        let settings = Dictionary(uniqueKeysWithValues: plan.fixedSettings.map { ($0.name, $0.value) })
        let begun = ImportState(
            id: ImportID(), input: source.identity, settings: settings, position: source.position,
            mayBeSent: source.position.batch)
        state = earlier ?? begun
        resumed = earlier?.position
        doubtful = state.mayBeSent
        rewriteBefore = state.rewriteBefore
        countsBefore = state.counts
        // Only the check before a drop reads a pipe twice.
        if !plan.dropsCollection || doubtful > 0 || isDryRun { file.forgetBeginning() }
        try source.resume(at: state.position)
        began = (.now, state.position)
        let rejects = isDryRun ? nil : try Self.rejectsFile(plan, source, stateFile, earlier)
        exchange = ImportExchange(
            batchCount: plan.connections * 4 + 2, ledger: ImportLedger(position: state.position, counts: state.counts),
            rejects: rejects, keepsOnError: plan.onError == .continue || isDryRun)
        exchange.noteStored(state.target.idTypes)
    }

    private static func stateFile(_ plan: ImportPlan, _ source: BatchSource) throws(TransferError) -> StateFile? {
        guard let path = plan.statePath else { return nil }
        return try StateFile(path: path, input: source.file.identity)
    }

    private static func rejectsFile(
        _ plan: ImportPlan, _ source: BatchSource, _ stateFile: StateFile?, _ earlier: ImportState?
    ) throws(TransferError) -> RejectsFile? {
        guard let path = plan.rejectsPath else { return nil }
        return try RejectsFile(
            path: path, input: plan.input, columns: source.columns,
            taken: [source.file.identity, stateFile?.identity].compactMap { $0 },
            earlier: earlier?.rejects)
    }

    /// Imports until the end of the input, a failure, or `tick` answers false. `tick` is called ten times a second.
    /// `didDrop` receives the catalog of the collection as soon as that is dropped.
    package func run(didDrop: (CollectionCatalog) -> Void = { _ in }, _ tick: (ImportProgress) -> Bool) throws(TransferError)
        -> ImportSummary
    {
        var leader: Endpoint = endpoint
        if !isDryRun {
            do throws(TransferError) {
                try check(try connect(), tick)
            } catch {
                if case .client = error { throw error }
                var end = ImportSummary.End.failed(error)
                if case .interrupted = error { end = .stopped }
                return ImportSummary(end: end, progress: try progress(), rejects: [], isResumable: false, endedInCheck: true)
            }
            leader = try begin(didDrop)
            try record(sending: max(state.mayBeSent, state.position.batch + Self.leaseBatchCount))
        }
        let threads = startSenders(leader)
        var failure: TransferError?
        var reachedEnd = false
        do throws(TransferError) { reachedEnd = try read(tick) } catch { failure = error }
        exchange.close()
        while !exchange.isDone(nanoseconds: Self.tickNanoseconds) {
            if !report(tick) { exchange.stop() }
        }
        for thread in threads { thread.join() }
        failure = exchange.firstFailure ?? failure
        let progress = try progress()
        let position = try exchange.standing(syncing: false).0
        var isWhole = reachedEnd && failure == nil && position == source.position
        // The node may have answered a resent batch from its memory of a collection that was dropped since.
        if isWhole, let refusal = try? targetRefusal(written: progress.counts.written) { (failure, isWhole) = (refusal, false) }
        // If nothing was done, there is nothing to resume.
        let isUntouched = resumed == nil && position == began.position && !exchange.mayHaveWritten
        var isResumable = stateFile != nil && !isWhole && !isUntouched
        do throws(TransferError) {
            if isResumable { try record(sending: state.mayBeSent) } else { try forget(restoring: !isWhole && !drops) }
        } catch {
            failure = failure ?? error
            isResumable = stateFile != nil
        }
        return ImportSummary(
            end: failure.map { .failed($0) } ?? (isWhole ? .complete : .stopped), progress: progress,
            rejects: exchange.sampledRejects, isResumable: isResumable, hasDropped: drops)
    }

    /// Ends an import that need not be resumed: syncs the rejects and removes the state file. `restoring`: this run has changed
    /// nothing, so the state that --restart has replaced is valid again.
    private func forget(restoring: Bool) throws(TransferError) {
        _ = try exchange.standing(syncing: true)
        if restoring, let replaced = stateFile?.forgotten { try stateFile?.write(replaced) } else { stateFile?.remove() }
    }

    // MARK: Before the first batch

    /// Throws if the import is resumed, and the collection lacks what the earlier runs have written.
    package func checkTarget() throws(TransferError) {
        if let refusal = try targetRefusal(written: countsBefore.written) { throw refusal }
    }

    private func targetRefusal(written: UInt64) throws(TransferError) -> TransferError? {
        guard resumed != nil, !plan.forcesResume, !drops else { return nil }
        let connection: FailoverConnection = try connect()
        var target: ImportTarget = state.target
        target.sampleID = target.sampleID ?? exchange.sampleID
        return try client { () throws(ClientError) in try target.objection(plan, written: written, connection) }.map {
            .unusable(
                "\(plan.statePath ?? ""): \($0); --restart starts over, --force-resume continues without the missing documents")
        }
    }

    /// Connects without retries, so that a wrong address fails at once.
    private func connect() throws(TransferError) -> FailoverConnection {
        try client { () throws(ClientError) in try FailoverConnection(topology, readsFromLeader: drops || resumed != nil) }
    }

    private func client<R>(_ body: () throws(ClientError) -> R) throws(TransferError) -> R {
        do throws(ClientError) { return try body() } catch { throw .client(error) }
    }

    /// Reads the input once in advance where a fault in it would cost data: all records before a drop, and the checksums of a
    /// compressed file, which come after the data that they protect.
    private func check(_ connection: FailoverConnection, _ tick: (ImportProgress) -> Bool) throws(TransferError) {
        var progress = try progress()
        var lastTick = ContinuousClock.now
        func goesOn(_ byteCount: UInt64) -> Bool {
            guard ContinuousClock.now - lastTick >= .nanoseconds(Int64(Self.tickNanoseconds)) else { return true }
            lastTick = .now
            progress.elapsed = .now - began.time
            progress.bytesChecked = byteCount
            return tick(progress)
        }
        if drops {
            try source.file.spool { goesOn(0) }
            try checkRecords(connection, while: goesOn)
        } else if source.isCompressed && source.file.isFile && resumed == nil {
            let window = try InputWindow(try InputFile(rereading: source.file), plan.input)
            while !window.isAtEnd {
                guard goesOn(window.offset) else { throw .interrupted }
                try window.fill()
                window.consume(window.bytes.count)
            }
            bytesTotal = window.offset
        }
    }

    /// Makes a dry run, and throws unless the input can take the place of the collection.
    private func checkRecords(_ connection: FailoverConnection, while goesOn: (UInt64) -> Bool) throws(TransferError) {
        let trial = try Importer(try InputFile(rereading: source.file), givenPlan, endpoint, .init(), isDryRun: true)
        trial.documentByteCountMax = try client { () throws(ClientError) in
            ImportSender.documentByteCountMax(of: try connection.usable())
        }
        let stops = plan.onError == .stop
        let summary = try trial.run { goesOn($0.bytesDone) && !(stops && $0.counts.rejected > 0) }
        if stops, let first = summary.rejects.first { throw .refused(first) }
        if let reject = trial.exchange.findings.brokenQuote { throw .unusable(reject.description) }
        switch summary.end {
        case .failed(let error): throw error
        case .stopped: throw .interrupted
        case .complete: bytesTotal = summary.progress.bytesDone
        }
        guard summary.progress.counts.written == 0 else { return }
        if let first = summary.rejects.first { throw .unusable("all records are refused, first \(first)") }
        // An empty input is mostly the output of a command that failed.
        if try request(.count, over: connection)?["count"]?.intValue ?? 0 > 0 {
            throw .unusable("\(source.file.name) has no records; to empty a collection, drop it in the shell")
        }
    }

    /// Drops the collection if requested. Returns the leader if it is known, otherwise the node.
    private func begin(_ didDrop: (CollectionCatalog) -> Void) throws(TransferError) -> Endpoint {
        let connection = try connect()
        if stateFile != nil {
            state.target.serverIDs = try client { () throws(ClientError) in try ImportTarget.serverIDs(connection) }
        }
        if drops {
            let catalog = try client { () throws(ClientError) in
                try CollectionCatalog(database: plan.database, collection: plan.collection) { type, payload throws(ClientError) in
                    try connection.request(type, payload).payload
                }
            }
            // Proves that the state can be saved. A run that resumes from this one drops the collection, too.
            try record(sending: 0)
            // The node refuses a write concern that it cannot meet before it drops anything.
            var options: [MessagePackValue.Entry] = []
            if case .nodes(let count)? = plan.writeConcern { options.append(.init("w", .int(Int64(count)))) }
            if plan.writeConcern == .majority { options.append(.init("w", "majority")) }
            do throws(TransferError) { _ = try request(.dropCollection, options, over: connection) } catch {
                try? forget(restoring: false)
                throw error
            }
            didDrop(catalog)
        }
        let node = try client { () throws(ClientError) in try connection.usable() }
        return node.isLeader ? node.endpoint : node.leaderHint ?? node.endpoint
    }

    /// The response to a request for the collection; nil if it does not exist.
    private func request(
        _ type: MessageType, _ options: [MessagePackValue.Entry] = [], over connection: FailoverConnection
    ) throws(TransferError) -> MessagePackValue? {
        let names: [MessagePackValue.Entry] = [
            .init("database", .string(plan.database)), .init("collection", .string(plan.collection)),
        ]
        do throws(ClientError) {
            return try connection.request(type, .map(names + options)).payload
        } catch {
            if ["NO_SUCH_COLLECTION", "NO_SUCH_DATABASE"].contains(error.code) { return nil }
            throw .client(error)
        }
    }

    // MARK: Batches

    private func startSenders(_ leader: Endpoint) -> [NexaThread] {
        let columns = source.columns
        let id = state.id
        let seen: SeenIDs? = isDryRun && plan.mode == .insert ? SeenIDs() : nil
        return (0..<plan.connections).map { _ in
            exchange.enter()
            return NexaThread(name: "import") { [plan, exchange, topology, isDryRun, documentByteCountMax] in
                if isDryRun {
                    DryRun(plan, columns: columns, importID: id, exchange, seen: seen, documentByteCountMax: documentByteCountMax)
                        .run()
                } else {
                    ImportSender(plan, columns: columns, importID: id, exchange, topology, leader: leader).run()
                }
            }
        }
    }

    /// Reads the input and passes the batches to the senders. True at the end of the input.
    private func read(_ tick: (ImportProgress) -> Bool) throws(TransferError) -> Bool {
        var lastTick = ContinuousClock.now
        while true {
            if ContinuousClock.now - lastTick >= .nanoseconds(Int64(Self.tickNanoseconds)) {
                lastTick = .now
                if !report(tick) {
                    exchange.stop()
                    return false
                }
            }
            switch exchange.room(for: source.position.batch, nanoseconds: Self.tickNanoseconds) {
            case .stopping: return false
            case .none: continue
            case .batch(let batch):
                do throws(TransferError) {
                    guard try source.next(batch, while: { report(tick) }) else { return true }
                } catch .interrupted {
                    exchange.stop()
                    return false
                }
                batch.isRepeat = batch.number < doubtful
                batch.isResentUpdate = batch.isRepeat && plan.mode != .insert
                if batch.number < rewriteBefore { batch.rewrite = .due }
                if stateFile != nil { try recordInTime(batch.number) }
                exchange.push(batch)
            }
        }
    }

    /// Saves the position if it is due, and always before a batch is sent that the saved state does not cover.
    private func recordInTime(_ batch: UInt64) throws(TransferError) {
        let isDue = ContinuousClock.now - lastRecorded >= .nanoseconds(Int64(Self.recordNanoseconds))
        if isDue || batch >= state.mayBeSent { try record(sending: max(state.mayBeSent, batch + Self.leaseBatchCount)) }
    }

    private func record(sending mayBeSent: UInt64) throws(TransferError) {
        guard let stateFile else { return }
        (state.position, state.counts, state.rejects) = try exchange.standing(syncing: true)
        state.mayBeSent = max(mayBeSent, state.position.batch)
        state.target.sampleID = state.target.sampleID ?? exchange.sampleID
        state.target.idTypes = exchange.storedIDTypes
        if plan.mode != .insert && state.position.batch > began.position.batch { state.rewriteBefore = doubtful }
        try stateFile.write(state)
        lastRecorded = .now
    }

    private func progress() throws(TransferError) -> ImportProgress {
        let (position, counts, _) = try exchange.standing(syncing: false)
        return ImportProgress(
            counts: counts, bytesDone: position.offset, bytesTotal: bytesTotal, elapsed: .now - began.time,
            countsBefore: countsBefore, bytesBefore: resumed?.offset ?? 0)
    }

    private func report(_ tick: (ImportProgress) -> Bool) -> Bool {
        guard let progress = try? progress() else { return true }
        return tick(progress)
    }
}
