import Glibc
import NexaStorage
import NexaSystem
import NexaTable
import NexaWAL
import NexaWire

/// The results of checking a closed store.
struct StoreCheckReport {
    var verified: VerifyReport
    /// Damaged places, one line each, with file and offset.
    var damage: [String] = []
    /// Harmless findings: tables that are not in the manifest, and an incomplete record at the end of the log after a crash.
    var remarks: [String] = []
    var segmentCount = 0
    /// The number of indexes that were compared with their documents.
    var indexCount = 0
}

/// Checks a closed store. First the storage engine verifies it by following manifest, tables and log, as in a recovery. If that
/// stops at a damaged place, the remaining files are checked one by one, so that the report contains all damage.
struct StoreCheck {
    let layout: StoreLayout
    let fileSystem: any FileSystem

    /// False if there is neither a manifest nor a marker file.
    func holdsStore() throws(StorageError) -> Bool {
        try fileSystem.list(layout.directory).contains {
            ManifestFileName.marker($0) != nil || ManifestFileName.manifestID($0) != nil
        }
    }

    func run(progress: (VerifyProgress) -> Void) -> StoreCheckReport {
        var report = StoreCheckReport(
            verified: Engine.verify(directory: layout.directory, fileSystem: fileSystem, progress: progress))
        report.damage = report.verified.problems.map(\.description)
        let state = manifestState()
        inspectTables(state, &report)
        inspectLog(&report)
        // Indexes can only be compared if all files are readable.
        if report.damage.isEmpty { report.indexCount = checkIndexes(&report) }
        if !report.verified.logSummary.isEmpty { report.remarks.append("log: " + report.verified.logSummary) }
        return report
    }

    /// The state from the manifest; nil if it is damaged, which the report contains already.
    private func manifestState() -> ManifestState? {
        guard let manifest = try? ManifestReader.read(directory: layout.directory, fileSystem: fileSystem) else { return nil }
        return manifest.state
    }

    /// A missing directory is empty: the engine reports the files that it lacks.
    private func list(_ directory: String, _ report: inout StoreCheckReport) -> [String] {
        do throws(StorageError) {
            return try fileSystem.exists(directory) ? fileSystem.list(directory) : []
        } catch {
            if !report.damage.contains(error.description) { report.damage.append(error.description) }
            return []
        }
    }

    /// The checksums were verified through the page cache, which keeps the pages of a failed write.
    /// Direct reads leave those pages alone, as they may be the only intact copy.
    private func compareWithDisk(_ path: String) -> String? {
        func problem(_ reason: String) -> String {
            "\(path) is damaged on disk (\(reason)), but intact in the page cache. Before the machine restarts, copy the "
                + "file, sync the copy and rename it over the original."
        }
        let pieceByteCount: Int = 1 << 20
        do throws(StorageError) {
            let (cached, direct): (any File, any ReadableFile) = (
                try fileSystem.open(path, .read), try fileSystem.openDirect(path)
            )
            defer { cached.closeOrLog() }
            defer { direct.closeOrLog() }
            let memory: UnsafeMutableRawPointer = .allocate(byteCount: 2 * pieceByteCount, alignment: 16)
            defer { memory.deallocate() }
            for offset in stride(from: 0, to: try cached.byteCount(), by: pieceByteCount) {
                let count: Int = try cached.read(into: .init(start: memory, count: pieceByteCount), at: offset)
                guard try direct.read(into: .init(start: memory + pieceByteCount, count: count), at: offset) == count,
                    memcmp(memory, memory + pieceByteCount, count) == 0
                else {
                    return problem("it differs within 1 MiB after offset \(offset)")
                }
            }
            return nil
        } catch {
            return problem(error.description)
        }
    }

    /// Checks the tables that are not in the manifest, and compares the others with the disk. Without
    /// a manifest, checks all tables.
    private func inspectTables(_ state: ManifestState?, _ report: inout StoreCheckReport) {
        for name in list(layout.tableDirectory, &report) {
            guard let number = StoreLayout.tableNumber(name) else {
                report.remarks.append("\(Path.join(layout.tableDirectory, name)): not a file of the store")
                continue
            }
            if let state {
                if state.files[number] == nil {
                    report.remarks.append("\(layout.tablePath(number)): no manifest names it; the node removes it when it starts")
                } else if let problem = compareWithDisk(layout.tablePath(number)) {
                    if !report.damage.contains(where: { $0.contains(name) }) { report.damage.append(problem) }
                }
            } else if let problem = check(tableAt: layout.tablePath(number)) {
                report.damage.append(problem)
            } else {
                report.verified.tableCount += 1
            }
        }
    }

    private func check(tableAt path: String) -> String? {
        do throws(StorageError) {
            try TableReader.open(path: path, fileSystem: fileSystem, cache: BlockCache(capacity: 1 << 20)).verify()
            return nil
        } catch {
            return error.description
        }
    }

    /// Reads every segment from start to end. Whether an incomplete record at the end of a file is damage, only recovery can
    /// decide. A damaged record that is followed by complete ones is reported here if recovery stopped earlier.
    private func inspectLog(_ report: inout StoreCheckReport) {
        let names = list(layout.logDirectory, &report).filter { LogFileName.segmentID($0) != nil }
        report.segmentCount = names.count
        guard !report.damage.isEmpty else { return }
        for name in names {
            let path = Path.join(layout.logDirectory, name)
            var found: [String] = []
            do throws(StorageError) {
                try LogInspector.inspect(path: path, fileSystem: fileSystem) { finding in
                    // The newest file may have been created in advance and still be empty.
                    if case .badHeader = finding, name == names.last { return }
                    if let text = Self.text(finding) { found.append("\(path): \(text)") }
                }
            } catch {
                found.append(error.description)
            }
            report.damage += found
        }
    }

    private static func text(_ finding: LogFinding) -> String? {
        switch finding {
        case .header, .record, .note, .rest: nil
        case .badHeader(let reason): "header: \(reason)"
        case .unsupported(_, let offset, let reason): "offset \(offset): \(reason)"
        case .contradiction(let offset, let reason): "offset \(offset): \(reason)"
        case .damage(let offset, let byteCount, let fault): "offset \(offset), \(byteCount) bytes: \(fault)"
        }
    }
}
