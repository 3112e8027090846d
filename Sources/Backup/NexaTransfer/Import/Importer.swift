import Glibc
import NexaBlockingClient
import NexaSystem
import NexaWire

/// Runs an import. The calling thread reads the input and divides it into batches; other threads parse and send them.
package final class Importer {
    /// How often the position is saved. A resumed run parses the batches after it again.
    private static let recordNanoseconds: UInt64 = 200_000_000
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
    /// As this run has found it, with the node's offsets once it has begun.
    private var state: ImportState
    /// The state of an earlier run.
    private let earlier: ImportState?
    private let checkpoint: ImportCheckpoint
    private let channels: ChannelKeeper
    /// The position at which an earlier run ended; nil: this run begins the import.
    package var resumed: ImportPosition? { earlier?.position }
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
        var warnings: [String] = exchange.census.warnings(columns: source.columns) + findings.warnings
        if hasStored, let warning = numeric.warning { warnings.append(warning) }
        if let failure = channels.dropFailure {
            warnings.append("warning: the import's channels could not be dropped: \(failure)")
        }
        return warnings
    }

    /// The columns of a sheet in which this run found a date cell.
    package var dateColumns: [String] { exchange.findings.dateColumns.sorted().map { source.columns[$0] } }

    /// Opens the input, and reads the state of an earlier run if there is one.
    package init(
        _ plan: ImportPlan, _ endpoint: Endpoint, _ options: ClientConnection.Options, isDryRun: Bool = false
    ) throws(TransferError) {
        let file: InputFile = try InputFile(path: plan.input.path)
        var options = options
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
        var state: ImportState =
            earlier ?? ImportState(id: ImportID(), input: source.identity, settings: settings, position: source.position)
        state.settings = settings
        state.skipsRejects = state.skipsRejects || plan.onError == .continue
        state.channels.addLanes(count: plan.connections)
        self.state = state
        self.earlier = earlier
        replacement = plan.dropsCollection && !isDryRun ? Replacement(plan, id: state.id) : nil
        if let replacement { plan.collection = replacement.staging }
        self.plan = plan
        countsBefore = state.counts
        file.forgetBeginning()
        try source.resume(at: state.position)
        began = (.now, state.position)
        let rejects = try Self.rejectsFile(plan, source, stateFile, earlier)
        exchange = ImportExchange(batchCount: plan.connections * 4 + 2, from: state, rejects: rejects)
        checkpoint = ImportCheckpoint(state, stateFile, exchange)
        channels = ChannelKeeper(plan, topology, exchange)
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
    /// The checkpoint outlives the last record: the caller ends with `complete`, or, if the import
    /// replaces the collection, with `replace` or `abandonReplacement`.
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
                return ImportSummary(end: end, progress: progress(), rejects: [], isResumable: false, endedInCheck: true)
            }
            leader = try begin()
            try checkpoint.save()
        }
        let threads = startSenders(leader)
        var failure: TransferError?
        var reachedEnd = false
        do throws(TransferError) { reachedEnd = try read(tick) } catch { failure = error }
        exchange.close()
        while !exchange.isDone(nanoseconds: Self.tickNanoseconds) {
            if !tick(progress()) { exchange.stop() }
        }
        for thread in threads { thread.join() }
        failure = exchange.firstFailure ?? failure
        let position: ImportPosition = exchange.standing.position
        let isWhole: Bool = reachedEnd && failure == nil && position == source.position
        // If nothing was done, there is nothing to resume.
        let isUntouched = resumed == nil && position == began.position && !exchange.mayHaveWritten
        var isResumable = stateFile != nil && (isWhole || !isUntouched)
        do throws(TransferError) {
            if isWhole && replacement == nil {
                try releaseChannels()
            } else if isResumable {
                try checkpoint.save()
            } else {
                try forget(after: failure)
            }
            if isWhole || isResumable { dropReplacedChannels(after: failure) }
        } catch {
            failure = failure ?? error
            isResumable = stateFile != nil
        }
        return ImportSummary(
            end: failure.map { .failed($0) } ?? (isWhole ? .complete : .stopped), progress: progress(),
            rejects: exchange.sampledRejects, isResumable: isResumable)
    }

    /// Removes the checkpoint, once every step after the last record has succeeded.
    package func complete() { stateFile?.remove() }

    /// Saves the end of the input as the position, and drops the channels.
    private func releaseChannels() throws(TransferError) {
        try exchange.syncRejects()
        let lanes: [Lane] = exchange.openedLanes
        // A later run has nothing to send, and must not miss the channels.
        for lane in lanes { exchange.note(offset: 0, of: lane) }
        try checkpoint.save()
        channels.drop(lanes, of: state.id, in: plan)
    }

    /// Ends an import that cannot be resumed: syncs the rejects, and removes its channels and state file.
    private func forget(after failure: TransferError?) throws(TransferError) {
        try exchange.syncRejects()
        if replacement == nil { channels.drop(exchange.openedLanes, of: state.id, in: plan, after: failure) }
        // This run has changed nothing, so the state that --restart has replaced is valid again.
        if replacement == nil, let replaced = stateFile?.forgotten {
            try stateFile?.write(replaced)
        } else {
            stateFile?.remove()
        }
    }

    /// Drops the channels of the import that --restart has replaced.
    private func dropReplacedChannels(after failure: TransferError?) {
        guard let replaced = stateFile?.forgotten, replacement == nil,
            ["--database", "the collection"].allSatisfy({ replaced.settings[$0] == state.settings[$0] })
        else { return }
        channels.drop(replaced.channels.lanes, of: replaced.id, in: plan, after: failure)
    }

    // MARK: Replacing the collection

    /// Throws unless the staging collection has what a complete run has written.
    package func checkReplacement(_ counts: ImportCounts) throws(TransferError) {
        guard let replacement else { return }
        try checkTarget(written: counts.written)
        guard counts.written == 0 else { return }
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
        channels.drop(exchange.openedLanes, of: state.id, in: replacement.plan)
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
            summary.progress.counts = ImportCounts(written: 0, rejected: summary.progress.counts.rejected)
            summary.progress.countsBefore = ImportCounts(written: 0, rejected: countsBefore.rejected)
        }
        let connection: FailoverConnection = try connect()
        try client { () throws(ClientError) in try replacement.discard(over: connection) }
    }

    // MARK: Before the first batch

    /// Throws if the user may not do the steps after the last record: indexes, a validator, the rename.
    package func checkPermissions(changesCatalog: Bool) throws(TransferError) {
        guard !isDryRun, changesCatalog || replacement != nil else { return }
        let connection: FailoverConnection = try connect()
        let collections: [String] = replacement.map { [$0.plan.collection, $0.staging] } ?? [plan.collection]
        try TargetCheck(plan, over: connection).requirePermissions(on: collections)
    }

    /// Throws if the import is resumed, and the collection lacks what the earlier runs have written.
    package func checkTarget() throws(TransferError) {
        if resumed != nil { try checkTarget(written: countsBefore.written) }
    }

    private func checkTarget(written: UInt64) throws(TransferError) {
        guard !plan.forcesResume else { return }
        let connection: FailoverConnection = try connect()
        var target: ImportTarget = state.target
        target.sampleID = exchange.sampleID
        try TargetCheck(plan, over: connection).requireDocuments(of: target, written: written, isResumed: resumed != nil)
    }

    /// Connects without retries, so that a wrong address fails at once.
    private func connect() throws(TransferError) -> FailoverConnection {
        let readsFromLeader: Bool = replacement != nil || resumed != nil
        return try client { () throws(ClientError) in try FailoverConnection(topology, readsFromLeader: readsFromLeader) }
    }

    private func checkInput(_ tick: (ImportProgress) -> Bool) throws(TransferError) {
        guard resumed == nil else { return }
        let interval: Duration = .nanoseconds(Int64(Self.tickNanoseconds))
        let outcome: InputCheck.Outcome = try InputCheck(plan, source).run(every: interval) { (bytesChecked: UInt64) -> Bool in
            var current: ImportProgress = self.progress()
            current.bytesChecked = bytesChecked
            return tick(current)
        }
        if let byteCount = outcome.byteCount { bytesTotal = byteCount }
        if let fault = outcome.fault { throw .unusable("\(source.file.name): \(fault)") }
    }

    /// Returns the leader if it is known, otherwise the node.
    private func begin() throws(TransferError) -> Endpoint {
        let connection = try connect()
        try client { () throws(ClientError) in try replacement?.begin(over: connection) }
        let node = try client { () throws(ClientError) in try connection.usable() }
        let leader: Endpoint = node.isLeader ? node.endpoint : node.leaderHint ?? node.endpoint
        if let earlier { try channels.reclaim(of: earlier, into: &state, at: leader) }
        return leader
    }

    // MARK: Batches

    private func startSenders(_ leader: Endpoint) -> [NexaThread] {
        let columns = source.columns
        let seen: SeenIDs? = isDryRun && plan.mode == .insert ? SeenIDs() : nil
        return (0..<plan.connections).map { index in
            exchange.enter()
            return NexaThread(name: "import") { [plan, state, exchange, checkpoint, topology, isDryRun] in
                if isDryRun {
                    DryRun(plan, columns: columns, importID: state.id, exchange, seen: seen).run()
                } else {
                    let lane = Lane(index: index, count: plan.connections)
                    ImportSender(plan, columns: columns, lane: lane, from: state, exchange, checkpoint, topology, leader: leader)
                        .run()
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
                if !tick(progress()) {
                    exchange.stop()
                    return false
                }
            }
            switch exchange.room(for: source.position.batch, nanoseconds: Self.tickNanoseconds) {
            case .stopping: return false
            case .none: continue
            case .batch(let batch):
                do throws(TransferError) {
                    guard try source.next(batch, while: { tick(progress()) }) else { return true }
                } catch .interrupted {
                    exchange.stop()
                    return false
                }
                exchange.push(batch)
                if ContinuousClock.now - lastRecorded >= .nanoseconds(Int64(Self.recordNanoseconds)) {
                    try checkpoint.save()
                    lastRecorded = .now
                }
            }
        }
    }

    private func progress() -> ImportProgress {
        let (position, counts) = exchange.standing
        return ImportProgress(
            counts: counts, bytesDone: position.offset, bytesTotal: bytesTotal, elapsed: .now - began.time,
            countsBefore: countsBefore, bytesBefore: resumed?.offset ?? 0)
    }
}
