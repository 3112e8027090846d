// Reads every byte of backups: each object once, however many backups name it. Then it checks that the store's own manifest in
// each backup names exactly the tables that the backup has, so that a store can be opened from it.
//
// It takes no lock: a backup that is deleted meanwhile is left out, and a missing object that only this backup needed is no
// damage.

import NexaObjectStore
import NexaStorage
import NexaSystem

package struct BackupVerification {
    package struct Report: Sendable {
        package var backupCount = 0
        package var objectCount = 0
        package var segmentCount: Int = 0
        /// The LSNs after which the WAL is not archived.
        package var gaps: [LSN] = []
        package var byteCount: UInt64 = 0
        /// One line for each fault; empty: everything is whole.
        package var damage: [String] = []
    }

    /// - Parameter names: the backups to verify; empty: all, and the WAL archive.
    /// - Parameter progress: called with the bytes read so far and the total.
    package static func run(
        _ repository: BackupRepository, _ names: [BackupName], progress: (UInt64, UInt64) -> Void = { _, _ in },
        isInterrupted: () -> Bool = { false }
    ) throws(BackupError) -> Report {
        func isThere(_ name: BackupName) -> Bool {
            do throws(StorageError) { return try repository.store.byteCount(of: repository.key(name)) != nil } catch {
                return true
            }
        }
        var report = Report()
        var manifests: [BackupManifest] = []
        let inventory: Inventory? = names.isEmpty ? try Inventory(repository) : nil
        if let inventory {
            (manifests, report.damage) = (inventory.backups, inventory.damage)
        } else {
            for name in names {
                do throws(BackupError) {
                    manifests.append(try repository.manifest(name))
                } catch {
                    if case .missing = error { throw error }
                    if error.isUnreachable { throw error }
                    report.damage.append(error.description)
                }
            }
        }
        let unreadableCount = report.damage.count
        var users: [BackupObject: [BackupName]] = [:]
        for manifest in manifests {
            for object in manifest.objects { users[object, default: []].append(manifest.name) }
        }
        let total: UInt64 = (users.keys.map(\.byteCount) + (inventory?.segments.map(\.byteCount) ?? [])).reduce(0, sum)
        for (object, names) in users.sorted(by: { $0.key.name < $1.key.name }) {
            if isInterrupted() { throw .interrupted }
            let path = repository.store.location(of: object.key)
            if let reason = try reason({ () throws(StorageError) in try repository.mismatch(of: object) }) {
                let names = names.filter(isThere)
                guard !names.isEmpty else { continue }
                report.damage.append("\(path): \(reason); needed by \(names.map(\.text).joined(separator: ", "))")
            }
            report.objectCount += 1
            report.byteCount = Self.sum(report.byteCount, object.byteCount)
            progress(report.byteCount, total)
        }
        manifests.removeAll { !isThere($0.name) }
        report.backupCount = manifests.count + unreadableCount
        // The comparison of the manifests reads objects, so it makes sense only if all objects are whole.
        for manifest in report.damage.isEmpty ? manifests : [] {
            let reason: String? = try reason { () throws(StorageError) in
                try manifest.contradiction(in: StoreView.layout.directory, StoreView(manifest, in: repository))
            }
            if let reason, isThere(manifest.name) { report.damage.append("\(manifest.name): \(reason)") }
        }
        guard let inventory else { return report }
        let damage: [String] = try ArchiveCheck(repository: repository, inventory: inventory).run(
            threadCount: 4, isInterrupted: isInterrupted
        ) {
            byteCount in
            report.segmentCount += 1
            report.byteCount = sum(report.byteCount, byteCount)
            progress(report.byteCount, total)
        }
        report.damage += damage
        if let live = inventory.timelines.max(by: { $0.completeUntil < $1.completeUntil }), live.head != nil,
            live.backups.isEmpty,
            !inventory.bases.isEmpty
        {
            report.damage.append("the timeline of epoch \(live.epoch) was archived last, but has no backup to replay its WAL on")
        }
        report.gaps = inventory.timelines.prefix(1).flatMap { timeline in
            timeline.windows.dropLast().filter(\.backup.name.isScheduled).map(\.end)
        }
        return report
    }

    /// Why the check failed, which includes an error while reading; nil if it passed.
    private static func reason(_ check: () throws(StorageError) -> String?) throws(BackupError) -> String? {
        do throws(StorageError) {
            return try check()
        } catch {
            if BackupError.storage(error).isUnreachable { throw .storage(error) }
            return error.description
        }
    }

    /// The sum, limited to `.max`: a damaged manifest may claim any size for a file.
    private static func sum(_ left: UInt64, _ right: UInt64) -> UInt64 {
        let (sum, isTooLarge) = left.addingReportingOverflow(right)
        return isTooLarge ? .max : sum
    }
}
