// The job that scrubs the tables, and that reports damage, whoever found it.
//
// A pass reads every table from the device at `scrub-rate`. The next pass begins `scrub-interval` after the start of the last
// one, or later: the scrub is active for at most a fifth of the time.
//
// The numbers of damaged tables are kept in DIR/damaged-tables. A node that starts verifies these tables before it takes part
// in elections, instead of counting as healthy until the first pass reaches them.

import Logging
import NexaDocuments
import NexaSettings
import NexaStorage
import NexaSystem
import NexaTable
import Synchronization

/// `@unchecked Sendable`: only `step` uses the variables.
package final class Scrubber: Job, @unchecked Sendable {
    private static let fileName = "damaged-tables"
    /// A pass begins no sooner than this many times the duration of the last pass after its start.
    private static let periodFactor: UInt64 = 5
    private static let periodNanosecondsMin: UInt64 = 100_000_000

    package let priority = JobPriority.idle
    let scrubbedByteCount = Atomic<UInt64>(0)
    let passCount = Atomic<UInt64>(0)

    private let store: DocumentStore
    private let logger: Logger
    private let isReplicated: Bool
    private let byteRate: Int
    private let intervalNanoseconds: UInt64
    private let path: String
    private let isStopping = Atomic<Bool>(false)
    /// The running pass: when it began, and the tables that remain.
    private var pass: (start: UInt64, tables: ArraySlice<UInt64>)?
    private var table: TableScrub?
    /// When the next read or pass is due, in `MonotonicClock`.
    private var due: UInt64 = 0
    /// The tables whose damage was logged.
    private let reported = Mutex<Set<UInt64>>([])

    init(_ store: DocumentStore, _ configuration: ServerConfiguration, logger: Logger) {
        self.store = store
        self.logger = logger
        isReplicated = configuration.replicates
        byteRate = configuration.scrubByteRate.value
        intervalNanoseconds = UInt64(min(configuration.scrubInterval.milliseconds, 1 << 40)) * 1_000_000
        path = Path.join(configuration.dataDirectory, Self.fileName)
        // The file only saves time: without it the first pass finds the damage again.
        guard let bytes = try? store.engine.fileSystem.readAll(path, byteCountMax: 1 << 20) else { return }
        for name in String(decoding: bytes, as: UTF8.self).split(separator: "\n") {
            if let number = StoreLayout.tableNumber(String(name)) { store.engine.scrub(table: number, isDirect: true) }
        }
        if store.engine.damagedTables.isEmpty { store.engine.fileSystem.removeOrLog(path) }
    }

    /// Number of tables that were found damaged since the store was opened.
    package var foundCount: Int { reported.withLock { $0.union(store.engine.damagedTables.map(\.number)).count } }

    package var progress: JobProgress? { pass.map { _ in JobProgress("scrub", isRoutine: true) } }

    package func start(on scheduler: JobScheduler) {
        let handle = scheduler.add(self)
        store.engine.setDamageObserver { scheduler.wake(handle) }
        scheduler.wake(handle)
    }

    /// The job ends with its next step.
    func stop() {
        store.engine.setDamageObserver(nil)
        isStopping.store(true, ordering: .relaxed)
    }

    package func step() -> JobStep {
        guard !isStopping.load(ordering: .relaxed) else { return .done }
        report()
        let now = MonotonicClock.nanoseconds()
        guard byteRate > 0 else { return .poll(periodNanoseconds: 3_600_000_000_000) }
        guard now >= due else { return .sleep(nanoseconds: due - now) }
        if pass == nil { pass = (now, store.engine.tableNumbers[...]) }
        if let byteCount = table?.step() {
            scrubbedByteCount.add(UInt64(byteCount), ordering: .relaxed)
            due = now + UInt64(byteCount) * 1_000_000_000 / UInt64(byteRate)
        } else if let number = pass!.tables.popFirst() {
            table = reported.withLock { $0.contains(number) } ? nil : TableScrub(store.engine, table: number, isDirect: true)
        } else {
            let start = pass!.start
            (pass, table) = (nil, nil)
            due = start + max(intervalNanoseconds, Self.periodFactor * (now - start), Self.periodNanosecondsMin)
            passCount.add(1, ordering: .relaxed)
        }
        return .worked
    }

    /// Logs new damage. Also called once the scheduler has stopped.
    func report() {
        let engine = store.engine
        let new = engine.damagedTables.map(\.number).filter { number in reported.withLock { $0.insert(number).inserted } }
        guard !new.isEmpty else { return }
        let names = engine.damagedTables.map { StoreLayout.tableName($0.number) + "\n" }.joined()
        // Without the file, the first pass after a start finds the damage again.
        IOErrorLog.attempt("recording damaged tables") { () throws(StorageError) in
            try engine.fileSystem.replace(path, with: Array(names.utf8))
        }
        for number in new {
            // A read sees one block. The message is to name the collections of all damaged blocks.
            engine.scrub(table: number, isDirect: false) { _ in !isStopping.load(ordering: .relaxed) }
            guard let damage = engine.damagedTables.first(where: { $0.number == number }) else { continue }
            let report = DamageReport([damage], catalog: store.catalog.view, isReplicated: isReplicated)
            logger.error(
                "a table is damaged",
                metadata: [
                    "file": "\(damage.corruption.file)", "offset": "\(damage.corruption.offset)",
                    "reason": "\(damage.corruption.reason)", "affects": "\(report.affected)", "remedy": "\(report.remedy)",
                ])
        }
    }
}
