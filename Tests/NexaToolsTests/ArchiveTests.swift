// The WAL archive on disks in memory: competing archivers, crashes, retention and the formats.

import NexaBackup
import NexaReplication
import NexaStorage
import NexaSystem
import NexaTestKit
import Testing

struct ArchiveTests {
    private let options = EngineOptions(memoryByteCount: 8 << 20)

    private func position(_ engine: Engine, _ lsn: LSN) -> Archiver.Position {
        Archiver.Position(origin: Origin(store: engine.storeUUID, cluster: .none), committed: lsn, leads: false)
    }

    private func drain(_ archiver: Archiver, _ position: Archiver.Position) throws {
        while try archiver.step(position, now: 1) != .caughtUp {}
        try archiver.writeHead(completeUntil: 1, origin: position.origin)
    }

    /// Two archivers that rarely look at each other's work, on a disk that loses what is not synced.
    @Test func everyRecordIsRestorableAfterCompetingArchiversAndCrashes() throws {
        let seed = SeededGenerator.seed(default: UInt64.random(in: 0 ... .max))
        print("ArchiveTests seed \(seed)")
        var generator = SeededGenerator(seed: seed)
        var options = options
        options.retention["archive"] = 1
        let engine = try Engine.open(directory: "/data", fileSystem: CrashFileSystem(), options: options)
        defer { try? engine.close() }
        var disk = CrashFileSystem()
        var creation = BackupCreation(
            try BackupRepository.openOrCreate("/repo", fileSystem: disk), from: StoreSource(engine),
            BackupCreation.Options(name: BackupName("base")!, createdAt: 0, source: "test"))
        _ = try creation.run()
        var (model, models, archivers): ([String: String], [LSN: [String: String]], [Archiver?]) = ([:], [0: [:]], [nil, nil])
        for round in 0..<60 {
            if generator.below(8) == 0 {
                try engine.beginEpoch(engine.epoch + 1)
            } else {
                let (key, value) = ("key\(generator.below(10))", String(repeating: "\(round)", count: 1 + generator.below(300)))
                try engine.writeDurably { $0.put(key, value) }
                model[key] = value
            }
            models[engine.durableLSN] = model
            if generator.below(10) == 0 {
                (disk, archivers) = (disk.crashClone(keepUnsynced: 0.5, seed: generator.next()), [nil, nil])
            }
            guard generator.below(2) == 0 || round == 59 else { continue }
            let (index, now) = (generator.below(2), position(engine, engine.durableLSN))
            let archiver = try archivers[index] ?? Archiver(engine, BackupRepository.open("/repo", fileSystem: disk), at: now)
            archivers[index] = archiver
            if generator.below(3) == 0 { try archiver.refresh(now) }
            try drain(archiver, now)
        }
        let repository = try BackupRepository.open("/repo", fileSystem: disk.crashClone(keepUnsynced: 0, seed: 1))
        #expect(try BackupVerification.run(repository, []).damage.isEmpty)
        for lsn in [0, 60] + (0..<TestScale.count(20, small: 4)).map({ _ in LSN(generator.below(60)) }) {
            let target = CrashFileSystem()
            let plan = try RecoveryPlan(.lsn(lsn), from: nil, epoch: nil, local: nil, in: repository)
            #expect(try BackupRestore(plan, into: "/new", fileSystem: target, .init(seconds: 0)).run().epoch == engine.epoch + 1)
            let restored = try Engine.open(directory: "/new", fileSystem: target, options: self.options)
            let pairs = try restored.contents().map {
                (String(decoding: $0.key, as: UTF8.self), String(decoding: $0.value, as: UTF8.self))
            }
            #expect(Dictionary(uniqueKeysWithValues: pairs) == models[lsn], "LSN \(lsn)")
            try restored.close()
        }
    }

    /// The leader's position is read before the listing, and its clients keep writing in between.
    @Test func aRolledBackLeaderIsRefusedThoughItsNewWritesReachTheEndOfTheArchive() throws {
        let disk = CrashFileSystem()
        let repository = try BackupRepository.openOrCreate("/repo", fileSystem: CrashFileSystem())
        let owner = try Engine.open(directory: "/data", fileSystem: disk, options: options)
        defer { try? owner.close() }
        var stale = position(owner, try owner.writeDurably { $0.put("a", "both") })
        stale.leads = true
        let archiver = try Archiver(owner, repository, at: stale)
        try drain(archiver, stale)
        let copy = try Engine.open(directory: "/data", fileSystem: disk.crashClone(keepUnsynced: 1, seed: 1), options: options)
        defer { try? copy.close() }
        try drain(archiver, position(owner, try owner.writeDurably { $0.put("b", "owner") }))

        #expect(try Archiver(owner, repository, at: stale).next == stale.committed + 1)
        for _ in 0..<3 {
            let error = #expect(throws: BackupError.self) { try Archiver(copy, repository, at: stale) }
            #expect(error?.description.contains("rolled back") == true)
            try copy.writeDurably { $0.put("b", "copy") }
        }
    }

    /// One record a second. A moment is restorable if a backup precedes it and every record between them is kept.
    @Test func retentionKeepsEveryMomentSinceTheCutoffAndLittleElse() {
        let seed = SeededGenerator.seed(default: UInt64.random(in: 0 ... .max))
        print("ArchiveTests seed \(seed)")
        var generator = SeededGenerator(seed: seed)
        let history = EpochHistory([EpochStart(epoch: 1, firstLSN: 1)])!
        for _ in 0..<200 {
            var segments: [StoredSegment] = []
            while segments.last?.name.last ?? 0 < 100 {
                let end = segments.last?.name.last ?? 0
                let name = SegmentName(
                    epoch: 1, first: end + 1 - min(end, LSN(generator.below(2))), last: end + 1 + LSN(generator.below(9)))
                segments.append(StoredSegment(name: name, byteCount: 1))
            }
            let backups = Set((0...generator.below(6)).map { _ in LSN(generator.below(100)) }).sorted().map { lsn in
                BackupManifest(
                    name: generator.below(4) == 0 ? BackupName("manual\(lsn)")! : BackupName(scheduledAt: Int64(lsn)),
                    createdAt: Int64(lsn), source: "", newByteCount: 0, clusterID: .none,
                    checkpoint: CheckpointManifest(
                        storeUUID: StoreUUID(high: 1, low: 1), point: LogPoint(epoch: 1, lsn: lsn, chain: 0),
                        epochs: history.entries,
                        files: []))
            }
            let cutoff = LSN(generator.below(100))
            let timeline = Timeline(history, segments: segments, backups: backups, head: nil)
            let retention = Retention(timelines: [timeline], backups: backups, cutoff: Int64(cutoff), own: history)
            let kept = backups.filter { !retention.expiredBackups.contains($0.name) }
            let records = Set(
                segments.filter { !retention.isExpired(logKey: $0.name.key) }.flatMap { $0.name.first...$0.name.last })
            for moment in max(cutoff, backups[0].lsn)...100 {
                #expect(kept.contains { $0.lsn <= moment && ($0.lsn..<moment).allSatisfy { records.contains($0 + 1) } })
            }
            #expect(retention.expiredBackups.allSatisfy { $0.text.hasPrefix("auto-") })
            let old = kept.filter { $0.name.text.hasPrefix("auto-") && $0.lsn <= cutoff }
            #expect(old.count <= 1 && records.min()! + 10 >= (old.first ?? kept[0]).lsn)
        }
    }

    /// Daily backups, retained for a week. For a while the clock is wrong, and each jump is
    /// followed by a backup.
    @Test func noWrongClockExpiresABackupThatAMomentWithinTheRetentionNeeds() {
        let seed = SeededGenerator.seed(default: UInt64.random(in: 0 ... .max))
        print("ArchiveTests seed \(seed)")
        var generator = SeededGenerator(seed: seed)
        let (history, hour): (EpochHistory, Int64) = (EpochHistory([EpochStart(epoch: 1, firstLSN: 1)])!, 3_600_000_000)
        for _ in 0..<TestScale.count(500, small: 100) {
            let error = [1, 30, 47, 200, 90_000][generator.below(5)] * hour * (generator.below(2) == 0 ? 1 : -1)
            let start = Int64(2 + generator.below(600))
            let wrong = start..<start + 1 + Int64(generator.below(300))
            // Only a jump of more than an interval is recognized without a recorded step.
            let recordsSteps = abs(error) < 100 * hour || generator.below(2) == 0
            var (backups, steps): ([BackupManifest], [ClockStep]) = ([], [])
            func clock(_ hours: Int64) -> Int64 { (400_000 + hours) * hour + (wrong.contains(hours) ? error : 0) }
            // The LSN is the true time in hours.
            for now in 1...1_500 as ClosedRange<Int64> {
                if recordsSteps, clock(now) - clock(now - 1) != hour {
                    let before = ClockStep.Reading(time: clock(now - 1) + hour, lsn: LSN(now - 1))
                    steps.append(ClockStep(from: before, to: .init(time: clock(now), lsn: LSN(now - 1)), epoch: 1))
                }
                if let last = backups.last(where: { $0.takenAt <= clock(now) }), clock(now) - last.takenAt < 24 * hour {
                    continue
                }
                backups.append(
                    BackupManifest(
                        name: BackupName(scheduledAt: now), createdAt: clock(now), source: "", newByteCount: 0, clusterID: .none,
                        checkpoint: CheckpointManifest(
                            storeUUID: StoreUUID(high: 1, low: 1), point: LogPoint(epoch: 1, lsn: LSN(now), chain: 0),
                            epochs: history.entries, files: [])))
                let timeline = Timeline(history, segments: [], backups: backups, head: nil, steps: steps)
                let cutoff = Retention.cutoff(on: timeline, interval: 24 * hour, retention: 168 * hour) ?? .min
                let retention = Retention(
                    timelines: [timeline], backups: backups, cutoff: min(cutoff, clock(now) - 168 * hour), own: history)
                backups.removeAll { retention.expiredBackups.contains($0.name) }
                #expect(Int64(backups[0].lsn) <= max(1, now - 168), "\(error / hour) h during \(wrong), at \(now)")
            }
            #expect(backups.count <= 9, "\(error / hour) h during \(wrong)")
        }
    }

    @Test func aHeaderHasTheDocumentedLayoutAndEveryBitIsChecked() throws {
        var header = SegmentHeader(
            name: SegmentName(epoch: 3, first: 10, last: 12),
            origin: Origin(store: StoreUUID(high: 21, low: 22), cluster: ClusterID(high: 23, low: 24)),
            history: EpochHistory([EpochStart(epoch: 1, firstLSN: 1), EpochStart(epoch: 3, firstLSN: 9)])!)
        (header.previousChain, header.chain, header.time, header.followsGap) = (31, 32, 33, true)
        let bytes = header.encoded()
        let words: [UInt8] = [1, 2, 1, 3, 10, 12, 31, 32, 33, 21, 22, 23, 24, 1, 1, 3, 9]
        #expect(Array(bytes.dropLast(8)) == Array("NXARCH\r\n".utf8) + words.flatMap { [$0, 0, 0, 0, 0, 0, 0, 0] })
        #expect(header.name.key == "log/00000000000000000003-00000000000000000010-00000000000000000012.wal")
        func decoded(_ bytes: [UInt8]) -> SegmentHeader? { bytes.withUnsafeBytes { try? SegmentHeader(decoding: $0) } }
        #expect(decoded(bytes) == header)
        for bit in 0..<8 * bytes.count {
            var changed = bytes
            changed[bit / 8] ^= 1 << (bit % 8)
            #expect(decoded(changed) == nil && decoded(Array(bytes.prefix(bit / 8))) == nil)
        }
        for key in ["log/3-10-12.wal", header.name.key + ".1.part", "log/", "log/.wal", "log/--.wal", SegmentName.headKey(3)] {
            #expect(SegmentName(key: key) == nil)
        }
    }

    @Test func theLagIsNeverUnderstatedHoweverLongTheOutage() {
        var lag = ArchiveLag()
        for second in 1...10_000 as ClosedRange<UInt64> { lag.observe(committed: second, at: second) }
        for next in [1, 5_000, 10_000] as [LSN] { #expect(lag.nanoseconds(of: next, now: 10_000) >= 10_000 - next) }
        lag.advance(to: 10_001)
        #expect(lag.nanoseconds(of: 10_001, now: 20_000) == 0)
    }

    @Test func momentsAreReadWithAZoneOrAsAnAge() throws {
        let now: Int64 = 1_795_701_900_000_000
        #expect(Moment.text(now + 7) == "2026-11-26T14:05:00.000007Z")
        for text in ["2026-11-26T14:05:00Z", "2026-11-26 15:05 +01:00", "20261126T140500Z", "0s"] {
            #expect(try Moment.parse(text, now: now) == now)
        }
        for text in ["120m", "2h ago", "2 hours ago", "7200 s"] {
            #expect(try Moment.parse(text, now: now) == now - 7_200_000_000)
        }
        for text in ["", "2026-11-26", "2026-11-26 14:05", "10", "5ms", "-5m", "99999999999999999999d", "1969-01-01T00:00Z"] {
            #expect(throws: BackupError.self) { try Moment.parse(text, now: now) }
        }
    }
}
