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
    /// Whether the import ended while the input was checked, so that nothing was written.
    package var endedInCheck = false
}

/// Runs an import. The calling thread reads the input and divides it into batches; other threads parse and send them.
package final class Importer {
    /// How often the position is saved, and the largest number of batches that may be sent between two saves.
    private static let recordNanoseconds: UInt64 = 200_000_000
    private static let leaseBatchCount: UInt64 = 1_024
    private static let tickNanoseconds: UInt64 = 100_000_000

    /// Names the collection that is written, which is the staging one if there is a `replacement`.
    private let plan: ImportPlan
    private let replacement: Replacement?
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
    private var bytesTotal: UInt64?
    /// Whether the rename was sent and may have taken effect, although it has failed.
    package private(set) var mayHaveReplaced: Bool = false

    /// The collection that receives the documents.
    package var collection: String { plan.collection }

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

    /// The columns of a sheet in which this run found a date cell.
    package var dateColumns: [String] { exchange.findings.dateColumns.sorted().map { source.columns[$0] } }

    /// Opens the input, and reads the state of an earlier run if there is one.
    package init(
        _ plan: ImportPlan, _ endpoint: Endpoint, _ options: ClientConnection.Options, isDryRun: Bool = false
    ) throws(TransferError) {
        let file: InputFile = try InputFile(path: plan.input.path)
        var options = options
        options.dialect = "envelope"
        options.features = ["op_id", "import"]
        self.endpoint = endpoint
        topology = Topology([endpoint], options)
        self.isDryRun = isDryRun
        source = try BatchSource(file, plan.input, limits: plan.limits)
        bytesTotal = source.byteCount
        var plan = plan
        plan.input = source.plan
        if let field = plan.idField { plan.idField = try columnName(field, among: source.columns, option: "--id-field") }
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
        replacement = plan.dropsCollection && !isDryRun ? Replacement(plan, id: state.id) : nil
        if let replacement { plan.collection = replacement.staging }
        self.plan = plan
        resumed = earlier?.position
        doubtful = state.mayBeSent
        rewriteBefore = state.rewriteBefore
        countsBefore = state.counts
        file.forgetBeginning()
        try source.resume(at: state.position)
        began = (.now, state.position)
        let rejects = try Self.rejectsFile(plan, source, stateFile, earlier)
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
    /// An import that replaces the collection must then `replace` or `abandonReplacement`.
    package func run(_ tick: (ImportProgress) -> Bool) throws(TransferError) -> ImportSummary {
        var leader: Endpoint = endpoint
        if !isDryRun {
            // A wrong address fails before the input is read.
            _ = try connect()
            do throws(TransferError) {
                try checkInput(tick)
            } catch {
                var end = ImportSummary.End.failed(error)
                if case .interrupted = error { end = .stopped }
                return ImportSummary(end: end, progress: try progress(), rejects: [], isResumable: false, endedInCheck: true)
            }
            leader = try begin()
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
        if isWhole, resumed != nil, replacement == nil {
            do throws(TransferError) { try checkTarget(written: progress.counts.written) } catch {
                (failure, isWhole) = (error, false)
            }
        }
        // If nothing was done, there is nothing to resume.
        let isUntouched = resumed == nil && position == began.position && !exchange.mayHaveWritten
        var isResumable = stateFile != nil && (isWhole ? replacement != nil : !isUntouched)
        do throws(TransferError) {
            if isResumable { try record(sending: state.mayBeSent) } else { try forget(restoring: !isWhole && replacement == nil) }
        } catch {
            failure = failure ?? error
            isResumable = stateFile != nil
        }
        return ImportSummary(
            end: failure.map { .failed($0) } ?? (isWhole ? .complete : .stopped), progress: progress,
            rejects: exchange.sampledRejects, isResumable: isResumable)
    }

    /// Ends an import that need not be resumed: syncs the rejects and removes the state file. `restoring`: this run has changed
    /// nothing, so the state that --restart has replaced is valid again.
    private func forget(restoring: Bool) throws(TransferError) {
        _ = try exchange.standing(syncing: true)
        if restoring, let replaced = stateFile?.forgotten { try stateFile?.write(replaced) } else { stateFile?.remove() }
    }

    // MARK: Replacing the collection

    /// Throws unless the staging collection has what a complete run has written.
    package func checkReplacement(_ counts: ImportCounts) throws(TransferError) {
        guard let replacement else { return }
        try checkTarget(written: counts.written + counts.present)
        guard counts.written + counts.present == 0 else { return }
        // An empty input is mostly the output of a command that failed.
        let connection: FailoverConnection = try connect()
        if try client({ () throws(ClientError) in try replacement.oldDocumentCount(over: connection) }) > 0 {
            throw .unusable("\(source.file.name) has no records; to empty a collection, drop it in the shell")
        }
    }

    /// Renames the staging collection. Returns what the old collection had besides its documents.
    package func replace() throws(TransferError) -> CollectionCatalog {
        guard let replacement else { preconditionFailure("the plan drops the collection") }
        let connection: FailoverConnection = try connect()
        guard try client({ () throws(ClientError) in try replacement.isIntact(over: connection) }) else {
            throw .incomplete(
                "\(replacement.staging) was dropped or renamed meanwhile: has another import of the collection begun?")
        }
        let old: CollectionCatalog = try client { () throws(ClientError) in try replacement.oldCatalog(over: connection) }
        do throws(ClientError) { try replacement.publish(over: connection) } catch {
            mayHaveReplaced = FailureClass(error) != .permanent || [nil, "STORAGE_FAILED"].contains(error.code)
            throw .client(error)
        }
        stateFile?.remove()
        mayHaveReplaced = true
        try client { () throws(ClientError) in try replacement.removeMarker(over: connection) }
        return old
    }

    /// Drops the staging collection of a run that has not replaced the collection, unless the same
    /// command can finish it.
    package func abandonReplacement(_ summary: inout ImportSummary) throws(TransferError) {
        guard let replacement, !summary.endedInCheck else { return }
        if summary.isResumable {
            switch summary.end {
            case .stopped, .failed(.system), .failed(.interrupted): return
            case .failed(.client(let error)) where FailureClass(error) != .permanent: return
            default: break
            }
        }
        stateFile?.remove()
        summary.isResumable = false
        if !mayHaveReplaced {
            summary.progress.counts = ImportCounts(written: 0, present: 0, rejected: summary.progress.counts.rejected)
            summary.progress.countsBefore = ImportCounts(written: 0, present: 0, rejected: countsBefore.rejected)
        }
        let connection: FailoverConnection = try connect()
        try client { () throws(ClientError) in try replacement.discard(over: connection) }
    }

    // MARK: Before the first batch

    /// Throws if the import is resumed, and the collection lacks what the earlier runs have written.
    package func checkTarget() throws(TransferError) {
        if resumed != nil { try checkTarget(written: countsBefore.written) }
    }

    private func checkTarget(written: UInt64) throws(TransferError) {
        guard !plan.forcesResume else { return }
        let connection: FailoverConnection = try connect()
        var target: ImportTarget = state.target
        target.sampleID = target.sampleID ?? exchange.sampleID
        guard let objection = try client({ () throws(ClientError) in try target.objection(plan, written: written, connection) })
        else { return }
        guard resumed != nil else { throw .incomplete("\(objection): does another command write to \(plan.collection)?") }
        let force: String = replacement == nil ? ", --force-resume continues without the missing documents" : ""
        throw .unusable("\(plan.statePath ?? ""): \(objection); --restart starts over\(force)")
    }

    /// Connects without retries, so that a wrong address fails at once.
    private func connect() throws(TransferError) -> FailoverConnection {
        let readsFromLeader: Bool = replacement != nil || resumed != nil
        return try client { () throws(ClientError) in try FailoverConnection(topology, readsFromLeader: readsFromLeader) }
    }

    private func client<R>(_ body: () throws(ClientError) -> R) throws(TransferError) -> R {
        do throws(ClientError) { return try body() } catch { throw .client(error) }
    }

    /// Reads a file once in advance: the checksums of a compressed one come after the data that they
    /// protect, and text in another encoding may show that only in its last line. An import that
    /// skips rejected records skips those with invalid text too.
    private func checkInput(_ tick: (ImportProgress) -> Bool) throws(TransferError) {
        guard resumed == nil else { return }
        let checksText: Bool = plan.input.format.isText && plan.input.kind != .xlsx && plan.onError == .stop
        var fault: String?
        if source.file.isFile {
            if checksText || source.isCompressed { fault = try readAhead(checksText: checksText, tick) }
        } else if checksText {
            fault = source.textFault
        }
        if let fault { throw .unusable("\(source.file.name): \(fault)") }
    }

    /// Returns the first fault of the text.
    private func readAhead(checksText: Bool, _ tick: (ImportProgress) -> Bool) throws(TransferError) -> String? {
        var progress: ImportProgress = try progress()
        var lastTick: ContinuousClock.Instant = .now
        let window: InputWindow = try InputWindow(try InputFile(rereading: source.file), plan.input)
        var check = TextCheck(source.form, line: 1)
        try window.fill(to: InputIdentity.prefixByteCountMax)
        if checksText { _ = try InputText(plan.input, window) }
        // A wrong checksum would be the cause of a fault in the text.
        while check.fault == nil || source.isCompressed {
            if ContinuousClock.now - lastTick >= .nanoseconds(Int64(Self.tickNanoseconds)) {
                lastTick = .now
                progress.elapsed = .now - began.time
                progress.bytesChecked = window.offset
                guard tick(progress) else { throw .interrupted }
            }
            window.consume(checksText ? check.scan(window.bytes, isLast: window.isAtEnd) : window.bytes.count)
            if window.isAtEnd { break }
            try window.fill()
        }
        if source.isCompressed { bytesTotal = window.offset }
        return check.fault
    }

    /// Returns the leader if it is known, otherwise the node.
    private func begin() throws(TransferError) -> Endpoint {
        let connection = try connect()
        if stateFile != nil {
            state.target.serverIDs = try client { () throws(ClientError) in try ImportTarget.serverIDs(connection) }
        }
        try client { () throws(ClientError) in try replacement?.begin(over: connection) }
        let node = try client { () throws(ClientError) in try connection.usable() }
        return node.isLeader ? node.endpoint : node.leaderHint ?? node.endpoint
    }

    // MARK: Batches

    private func startSenders(_ leader: Endpoint) -> [NexaThread] {
        let columns = source.columns
        let id = state.id
        let seen: SeenIDs? = isDryRun && plan.mode == .insert ? SeenIDs() : nil
        return (0..<plan.connections).map { _ in
            exchange.enter()
            return NexaThread(name: "import") { [plan, exchange, topology, isDryRun] in
                if isDryRun {
                    DryRun(plan, columns: columns, importID: id, exchange, seen: seen).run()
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
