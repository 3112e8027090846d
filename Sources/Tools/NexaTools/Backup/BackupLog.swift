import ArgumentParser
import NexaBackup
import NexaWire

extension LogListing.Operation: ExpressibleByArgument {}

/// `nexadb backup log REPOSITORY`.
struct BackupLog: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "log", abstract: "List what the WAL records, to find the moment before a mistake.",
        discussion: """
            A row counts the writes of one kind to one collection within one second. TIME and LSN are those of its first \
            record, so restore --before-lsn LSN returns to just before the row.

            A time is ISO 8601 with a zone, or an age such as '10m ago'.

            EXAMPLES
              nexadb backup log /backups/shop --from '1h ago' --operation delete
              nexadb backup log /backups/shop --log-from /var/lib/nexadb --collection orders --records

            EXIT CODES  0 shown, 1 the WAL is damaged or has a gap, 3 there is no WAL, 4 the timeline is ambiguous.
            """)
    private static let widths: [Int] = [29, 13, 13, 19, 10]

    @OptionGroup var repository: RepositoryOptions
    @OptionGroup var log: LogOptions
    @Option(help: ArgumentHelp("Earliest time.", valueName: "time")) var from: String?
    @Option(help: ArgumentHelp("Latest time.", valueName: "time")) var to: String?
    @Option(help: "Only this database.") var database: String?
    @Option(help: "Only collections of this name.") var collection: String?
    @Option(help: "Only this operation; can be repeated.") var operation: [LogListing.Operation] = []
    @Flag(help: "Do not merge the records of one second.") var records: Bool = false
    @Flag(help: "Print JSON Lines.") var json: Bool = false

    func validate() throws { _ = try period() }

    private func period() throws -> ClosedRange<Int64> {
        let start: Int64 = try from.map { try LogOptions.time($0, of: "--from") } ?? 0
        let end: Int64 = try to.map { try LogOptions.time($0, of: "--to") } ?? .max
        guard start <= end else { throw ValidationError("--from is later than --to") }
        return start...end
    }

    func run() throws {
        let period: ClosedRange<Int64> = try period()
        var (hasGap, isEmpty): (Bool, Bool) = (false, true)
        try ToolExit.backingUp {
            var listing = LogListing(try reader())
            if !json { say(["TIME", "LSN", "LAST-LSN", "OPERATION", "COUNT", "TARGET"]) }
            try listing.run(during: period, byRecord: records) { gap in
                hasGap = true
                Console.complain(gap)
            } _: { row in
                guard database ?? row.database == row.database, collection ?? row.name == row.name,
                    operation.isEmpty || operation.contains(row.operation)
                else { return }
                isEmpty = false
                show(row)
            }
        }
        if isEmpty {
            Console.note("no write matches" + (collection?.contains(".") == true ? "; name the database with --database" : ""))
        }
        if hasGap { throw ToolExit.failed }
    }

    private func reader() throws(BackupError) -> LogReader {
        let opened: BackupRepository = try repository.open()
        let (inventory, local): (Inventory, LocalLog?) = (try Inventory(opened, database: database), try log.local())
        guard local != nil || !inventory.segments.isEmpty else {
            throw .missing("\(opened.location) holds no archived WAL: --log-from DATA-DIR reads a node's own")
        }
        let timeline: Timeline = try inventory.timeline(for: .latest, epoch: log.epoch, in: opened)
        let others: [Timeline] = inventory.timelines.filter { $0.epoch != timeline.epoch && $0.head != nil }
        if !others.isEmpty {
            let epochs: String = others.map { "--epoch \($0.epoch)" }.joined(separator: ", ")
            Console.note("this is the timeline of epoch \(timeline.epoch); others: \(epochs)")
        }
        for step in timeline.steps.suffix(10) { Console.note("the clock jumped \(step.description)") }
        let reader = LogReader(opened, timeline, local: local)
        try reader.checkLocalLog()
        if let local, let backup = timeline.backups.first, local.last < backup.lsn {
            Console.note("the WAL in \(local.directory) ends before the oldest backup: it may be of another store")
        }
        return reader
    }

    private func show(_ row: LogListing.Row) {
        let time: String? = row.time.map(Moment.text)
        guard json else {
            let target: String = [row.database, row.name].compactMap(\.self).joined(separator: ".")
            return say([time ?? "-", "\(row.firstLSN)", "\(row.lastLSN)", row.operation.rawValue, "\(row.count)", target])
        }
        func text(_ value: String?) -> MessagePackValue { value.map { .string($0) } ?? .null }
        Console.say(
            JSONText.write([
                "time": text(time), "lsn": .uint(row.firstLSN), "last_lsn": .uint(row.lastLSN),
                "operation": .string(row.operation.rawValue), "count": .int(Int64(row.count)), "database": text(row.database),
                "name": text(row.name),
            ]))
    }

    /// Fixed widths, because rows are printed as they are read.
    private func say(_ cells: [String]) {
        Console.say(zip(cells, Self.widths).map { Console.left($0 + " ", $1) }.joined() + cells[Self.widths.count])
    }
}
