import NexaWire

/// The content of a state file: the id of an import, its input and settings, and the completed position.
///
/// Invariant: all records before `position` are in the collection or among the rejects. Which later
/// ones are in the collection only the import's channels know. A later record that a channel has
/// passed without writing it is in `refusals`, or fails again when it is parsed.
package struct ImportState: Equatable, Sendable {
    /// Rises when this version could not continue an earlier one's import exactly.
    static let version: Int64 = 3
    static let beginning: String = "{\n  \"version\": \(version),\n  \"import_id\""
    /// No number of an import is larger. A larger one means that the file was edited, and sums could overflow.
    private static let numberMax: UInt64 = 1 << 53

    package var id: ImportID
    package var input: InputIdentity
    package var settings: [String: String]
    package var position: ImportPosition
    package var counts = ImportCounts()
    package var rejects: RejectsFile.Mark?
    /// As last acknowledged. The node's offsets may be larger; if one is smaller, it has lost batches.
    package var channels: ImportChannels = ImportChannels()
    /// Why the node has rejected records from `position` on.
    package var refusals: [RefusedRun] = []
    /// Whether a run has continued after rejected records.
    var skipsRejects: Bool = false
    var target = ImportTarget()

    /// The state as readable JSON.
    package var text: String {
        func number(_ value: UInt64) -> MessagePackValue { .int(Int64(value)) }
        var fields: MessagePackValue = [
            "version": .int(Self.version), "import_id": .string(id.text),
            "input": [
                "bytes": input.byteCount.map(number) ?? .null, "modified_ns": input.modifiedNanoseconds.map { .int($0) } ?? .null,
                "prefix_bytes": .int(Int64(input.prefixByteCount)), "prefix_hash": .uint(input.prefixHash),
            ],
            "settings": .map(settings.sorted { $0.key < $1.key }.map { .init($0.key, .string($0.value)) }),
            "position": [
                "batch": number(position.batch), "offset": number(position.offset), "record": number(position.record),
                "line": position.line.map(number) ?? .null,
            ],
            "counts": ["written": number(counts.written), "rejected": number(counts.rejected)],
            "channels": .array(channels.offsets.map { each in .array(each.map { $0.map(number) ?? .null }) }),
            "refusals": .array(
                refusals.map { [number($0.records.lowerBound), number($0.records.upperBound), .string($0.reason)] }),
            "skips_rejects": .bool(skipsRejects),
        ]
        if target != ImportTarget(), case .map(let entries) = fields {
            let value: MessagePackValue = [
                "sample_id": target.sampleID?.value ?? .null,
                "id_types": target.idTypes.map { .int(Int64($0.rawValue)) } ?? .null,
            ]
            fields = .map(entries + [.init("target", value)])
        }
        if let rejects, case .map(let entries) = fields {
            func part(_ part: RejectsFile.Mark.Part) -> MessagePackValue {
                ["inode": .uint(part.inode), "bytes": number(part.byteCount)]
            }
            let mark: MessagePackValue = [
                "path": .string(rejects.path), "records": part(rejects.records), "reasons": part(rejects.reasons),
            ]
            fields = .map(entries + [.init("rejects", mark)])
        }
        return JSONText.write(fields, indent: 2) + "\n"
    }

    package init(
        id: ImportID, input: InputIdentity, settings: [String: String], position: ImportPosition,
        counts: ImportCounts = ImportCounts(), rejects: RejectsFile.Mark? = nil
    ) {
        self.id = id
        self.input = input
        self.settings = settings
        self.position = position
        self.counts = counts
        self.rejects = rejects
    }

    /// Whether `text` is the state of an import, of any version.
    static func isOne(_ text: String) -> Bool { Self.fields(text).flatMap(Self.importID) != nil }

    private static func fields(_ text: String) -> MessagePackValue? {
        (try? JSONParser.parse(text)).flatMap { try? MessagePackValue(decoding: $0) }
    }

    private static func importID(_ fields: MessagePackValue) -> ImportID? {
        fields["import_id"]?.stringValue.flatMap(ImportID.init)
    }

    /// Nil if `text` is not a state of this version.
    package init?(text: String) {
        guard let fields = Self.fields(text) else { return nil }
        func number(_ path: String..., max: UInt64 = Self.numberMax) -> UInt64? {
            var value: MessagePackValue? = fields
            for name in path { value = value?[name] }
            return Self.number(value, max: max)
        }
        guard fields["version"]?.intValue == Self.version, let id = Self.importID(fields),
            let prefixByteCount = number("input", "prefix_bytes"), let hash = fields["input"]?["prefix_hash"],
            let batch = number("position", "batch"), let offset = number("position", "offset"),
            let record = number("position", "record"), let written = number("counts", "written"),
            let rejected = number("counts", "rejected"), let settings = fields["settings"]?.mapValue,
            let offsets = fields["channels"]?.arrayValue, let refused = fields["refusals"]?.arrayValue
        else { return nil }
        self.id = id
        input = InputIdentity(
            byteCount: number("input", "bytes"), modifiedNanoseconds: fields["input"]?["modified_ns"]?.intValue,
            prefixByteCount: Int(prefixByteCount), prefixHash: Self.unsigned(hash))
        self.settings = [:]
        for entry in settings { self.settings[entry.key.stringValue ?? ""] = entry.value.stringValue ?? "" }
        position = ImportPosition(batch: batch, offset: offset, record: record, line: number("position", "line"))
        counts = ImportCounts(written: written, rejected: rejected)
        for each in offsets {
            guard let lanes = each.arrayValue, !lanes.isEmpty else { return nil }
            channels.offsets.append(lanes.map { Self.number($0) })
        }
        for each in refused {
            guard let run = each.arrayValue, run.count == 3, let start = Self.number(run[0]), let end = Self.number(run[1]),
                start < end, let reason = run[2].stringValue
            else { return nil }
            refusals.append(RefusedRun(start..<end, reason: reason))
        }
        skipsRejects = fields["skips_rejects"] == true
        target.sampleID = fields["target"]?["sample_id"].flatMap { DocumentKey($0) }
        target.idTypes = number("target", "id_types", max: 255).map { IDTypes(rawValue: UInt8($0)) }
        func part(_ name: String) -> RejectsFile.Mark.Part? {
            guard let inode = fields["rejects"]?[name]?["inode"], let byteCount = number("rejects", name, "bytes") else {
                return nil
            }
            return RejectsFile.Mark.Part(inode: Self.unsigned(inode), byteCount: byteCount)
        }
        if let path = fields["rejects"]?["path"]?.stringValue, let records = part("records"), let reasons = part("reasons") {
            rejects = RejectsFile.Mark(path: path, records: records, reasons: reasons)
        }
    }

    private static func number(_ value: MessagePackValue?, max: UInt64 = numberMax) -> UInt64? {
        value?.intValue.flatMap { UInt64(exactly: $0) }.flatMap { $0 <= max ? $0 : nil }
    }

    private static func unsigned(_ value: MessagePackValue) -> UInt64 {
        if case .uint(let number) = value { return number }
        return UInt64(bitPattern: value.intValue ?? 0)
    }

    /// Whether `other` settings may accept a record after `position` that was rejected or left out.
    func mayAcceptMore(with other: [String: String]) -> Bool {
        if skipsRejects { return other != settings }
        let skipped: LineNumbers? = settings[ImportPlan.skippedRows].flatMap { LineNumbers($0) }
        let skippedNow: LineNumbers = other[ImportPlan.skippedRows].flatMap { LineNumbers($0) } ?? LineNumbers()
        return skipped?.firstLine(from: position.line ?? 1, before: .max, notIn: skippedNow) != nil
    }

    /// The reason why an import of `input` with `settings` cannot continue from this state; nil if it can.
    package func objection(_ input: InputIdentity, _ settings: [(name: String, value: String)]) -> String? {
        if let difference = input.difference(from: self.input) {
            return "the input is not the one that was read before: \(difference)"
        }
        let skipped = { (text: String?) in text.flatMap { LineNumbers($0) } ?? LineNumbers() }
        let skippedNow = skipped(settings.first { $0.name == ImportPlan.skippedRows }?.value)
        if let late = skippedNow.firstLine(
            before: position.line ?? 0, notIn: skipped(self.settings[ImportPlan.skippedRows]))
        {
            return "line \(late) was read before \(ImportPlan.skippedRows) named it"
        }
        let changed = settings.filter { setting in
            if setting.name == ImportPlan.skippedRows { return false }
            let earlier = self.settings[setting.name] ?? ""
            return earlier != setting.value && !(earlier.isEmpty && ImportPlan.settingsThatMayCome.contains(setting.name))
        }.map(\.name)
        return changed.isEmpty ? nil : "\(changed.joined(separator: ", ")) is not what it was when the import began"
    }
}
