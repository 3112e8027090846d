import ArgumentParser
import NexaBackup
import NexaStorage
import NexaSystem
import NexaWire

/// `nexadb backup list DIRECTORY`.
struct BackupList: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "List the backups in a repository, oldest first.",
        discussion: """
            NEW is the size of the files that the backup does not share with an earlier one. If WAL is archived, \
            the restorable windows follow on stderr; --windows prints them instead of the backups.

            EXIT CODES  0 shown, 1 some cannot be read, 3 there are no backups in that directory.
            """)

    @OptionGroup var repository: RepositoryOptions
    @Flag(help: "List the ranges of moments that can be restored.") var windows: Bool = false
    @Flag(help: "Print a JSON array.") var json = false

    func run() throws {
        let (inventory, ranges): (Inventory, [RestorableWindow]) = try ToolExit.backingUp {
            let opened: BackupRepository = try repository.open()
            let inventory: Inventory = try Inventory(opened)
            return (inventory, windows || !json ? try inventory.restorableWindows(in: opened) : [])
        }
        let damage: [String] = inventory.damage + inventory.unreadable.map(\.reason)
        let rows: [any ListedRow] = windows ? ranges : inventory.backups.map(BackupRow.init)
        if json {
            Console.say(JSONText.write(.array(rows.map { .map($0.value) })))
        } else {
            let isWhole: Bool = inventory.backups.allSatisfy { $0.database == nil }
            let titles: [String] = windows ? RestorableWindow.titles : BackupRow.titles.dropLast(isWhole ? 1 : 0)
            for line in Console.columns([titles] + rows.map { Array($0.cells.prefix(titles.count)) }) { Console.say(line) }
            for range in windows || inventory.segments.isEmpty ? [] : ranges { Console.note(range.text) }
        }
        for line in damage { Console.complain(line) }
        if !damage.isEmpty { throw ToolExit.failed }
    }
}

/// Cells of a table or fields of JSON.
protocol ListedRow {
    var cells: [String] { get }
    var value: [MessagePackValue.Entry] { get }
}

extension RestorableWindow: ListedRow {
    static let titles: [String] = ["FROM", "TO", "FIRST-LSN", "LAST-LSN", "EPOCH"]

    var cells: [String] { [Moment.text(from), Moment.text(to), "\(lsns.lowerBound)", "\(lsns.upperBound)", "\(epoch)"] }

    var value: [MessagePackValue.Entry] {
        [
            .init("from", .string(Moment.text(from))), .init("to", .string(Moment.text(to))),
            .init("first_lsn", .uint(lsns.lowerBound)), .init("last_lsn", .uint(lsns.upperBound)), .init("epoch", .uint(epoch)),
        ]
    }

    var text: String { "restorable: \(cells[0]) to \(cells[1]) (LSN \(cells[2]) to \(cells[3]), epoch \(epoch))" }
}

struct BackupRow: ListedRow {
    let manifest: BackupManifest

    init(_ manifest: BackupManifest) { self.manifest = manifest }

    static let titles = ["NAME", "TIME", "EPOCH", "LSN", "FILES", "BYTES", "NEW", "FROM", "DATABASE"]

    var cells: [String] {
        let checkpoint = manifest.checkpoint
        return [
            manifest.name.text, BackupName.time(manifest.createdAt / 1_000_000), "\(checkpoint.point.epoch)",
            "\(checkpoint.point.lsn)",
            "\(checkpoint.files.count)", Console.bytes(checkpoint.byteCount), Console.bytes(manifest.newByteCount),
            manifest.source, manifest.database ?? "(all)",
        ]
    }

    var value: [MessagePackValue.Entry] {
        let checkpoint = manifest.checkpoint
        return [
            .init("name", .string(manifest.name.text)), .init("time", .string(BackupName.time(manifest.createdAt / 1_000_000))),
            .init("epoch", .uint(checkpoint.point.epoch)), .init("lsn", .uint(checkpoint.point.lsn)),
            .init("files", .int(Int64(checkpoint.files.count))), .init("bytes", .uint(checkpoint.byteCount)),
            .init("new_bytes", .uint(manifest.newByteCount)), .init("source", .string(manifest.source)),
            .init("store", .string(checkpoint.storeUUID.description)),
            .init("database", manifest.database.map { .string($0) } ?? .null),
        ]
    }
}
