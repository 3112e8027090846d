// The thread that scrubs the tables, and that reports damage, whoever found it.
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

package final class Scrubber: Sendable {
    private static let fileName = "damaged-tables"
    /// A pass begins no sooner than this many times the duration of the last pass after its start.
    private static let periodFactor: UInt64 = 5
    private static let periodNanosecondsMin: UInt64 = 100_000_000

    let scrubbedByteCount = Atomic<UInt64>(0)
    let passCount = Atomic<UInt64>(0)

    private let store: DocumentStore
    private let logger: Logger
    private let isReplicated: Bool
    private let byteRate: Int
    private let intervalNanoseconds: UInt64
    private let path: String
    private let condition = NexaCondition()
    nonisolated(unsafe) private var isStopping = false  // guarded by `condition`
    nonisolated(unsafe) private var hasNews = true  // guarded by `condition`
    private let thread = Mutex<NexaThread?>(nil)
    /// The tables whose damage was logged.
    private let reported = Mutex<Set<UInt64>>([])

    init(_ store: DocumentStore, _ configuration: ServerConfiguration, logger: Logger) {
        self.store = store
        self.logger = logger
        isReplicated = configuration.replicates
        byteRate = configuration.scrubByteRate.value
        intervalNanoseconds = UInt64(min(configuration.scrubInterval.milliseconds, 1 << 40)) * 1_000_000
        path = Path.join(configuration.dataDirectory, Self.fileName)
        guard let bytes = try? store.engine.fileSystem.readAll(path, byteCountMax: 1 << 20) else { return }
        for name in String(decoding: bytes, as: UTF8.self).split(separator: "\n") {
            if let number = StoreLayout.tableNumber(String(name)) { store.engine.scrub(table: number, isDirect: true) }
        }
        if store.engine.damagedTables.isEmpty { try? store.engine.fileSystem.remove(path) }
    }

    /// Number of tables that were found damaged since the store was opened.
    package var foundCount: Int { reported.withLock { $0.union(store.engine.damagedTables.map(\.number)).count } }

    package func start() {
        store.engine.setDamageObserver { [self] in signal { hasNews = true } }
        thread.withLock { $0 = NexaThread(name: "nexa-scrub") { self.run() } }
    }

    /// Returns after the read that is in progress.
    func stop() {
        store.engine.setDamageObserver(nil)
        signal { isStopping = true }
        thread.withLock { $0.take() }?.join()
    }

    private func signal(_ change: () -> Void) {
        condition.withLock {
            change()
            condition.signal()
        }
    }

    private func run() {
        NexaThread.lowerPriority(to: .maintenance)
        var next = byteRate > 0 ? MonotonicClock.nanoseconds() : .max
        while sleep(until: next) {
            let start = MonotonicClock.nanoseconds()
            guard pass() else { break }
            let duration = MonotonicClock.nanoseconds() - start
            next = start + max(intervalNanoseconds, Self.periodFactor * duration, Self.periodNanosecondsMin)
        }
        report()
    }

    /// False when the node stops.
    private func pass() -> Bool {
        for number in store.engine.tableNumbers where !reported.withLock({ $0.contains(number) }) {
            var readAt = MonotonicClock.nanoseconds()
            store.engine.scrub(table: number, isDirect: true) { byteCount in
                scrubbedByteCount.add(UInt64(byteCount), ordering: .relaxed)
                defer { readAt = MonotonicClock.nanoseconds() }
                return sleep(until: readAt + UInt64(byteCount) * 1_000_000_000 / UInt64(byteRate))
            }
            guard sleep(until: 0) else { return false }
        }
        passCount.add(1, ordering: .relaxed)
        return true
    }

    /// Reports new damage while it waits. False when the node stops.
    private func sleep(until deadline: UInt64) -> Bool {
        while true {
            let (stops, reports) = condition.withLock { () -> (Bool, Bool) in
                while !isStopping, !hasNews, case let now = MonotonicClock.nanoseconds(), now < deadline {
                    _ = condition.wait(nanoseconds: deadline - now)
                }
                defer { hasNews = false }
                return (isStopping, hasNews)
            }
            guard reports, !stops else { return !stops }
            report()
        }
    }

    private func report() {
        let engine = store.engine
        let new = engine.damagedTables.map(\.number).filter { number in reported.withLock { $0.insert(number).inserted } }
        guard !new.isEmpty else { return }
        let names = engine.damagedTables.map { StoreLayout.tableName($0.number) + "\n" }.joined()
        // Without the file, the first pass after a start finds the damage again.
        try? engine.fileSystem.replace(path, with: Array(names.utf8))
        for number in new {
            // A read sees one block. The message is to name the collections of all damaged blocks.
            engine.scrub(table: number, isDirect: false) { _ in !condition.withLock { isStopping } }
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
