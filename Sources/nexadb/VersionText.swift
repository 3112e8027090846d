import CMachine
import NexaBackup
import NexaSettings
import NexaStorage
import NexaWire

/// The output of `nexadb --version`. Programs parse the first line, so its format must not change.
enum VersionText {
    static var lines: [String] {
        [
            "nexadb \(NodeIdentity.currentVersion)", "commit \(commit ?? "unknown")",
            "formats: protocol \(FrameHeader.currentVersion), log \(StoreFormats.log), table \(StoreFormats.table), backup \(BackupManifest.version)",
        ]
    }

    /// The commit from a note in the program file, which `Tests/scripts/release.sh` adds when linking. systemd and debuggers
    /// read the same note.
    private static var commit: String? {
        var byteCount = 0
        guard let note = nexa_machine_package_note(&byteCount) else { return nil }
        let json = try? JSONParser.parse(UnsafeRawBufferPointer(start: note, count: byteCount))
        return json.flatMap { try? MessagePackValue(decoding: $0) }?["commit"]?.stringValue
    }
}
