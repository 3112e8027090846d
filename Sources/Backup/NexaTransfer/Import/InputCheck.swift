import NexaSystem
import NexaWire

/// Reads a file once in advance: the checksums of a compressed one come after the data that they
/// protect, and text in another encoding may show that only in its last line. An import that
/// skips rejected records skips those with invalid text too.
struct InputCheck {
    struct Outcome {
        /// The first fault of the text.
        let fault: String?
        /// The size of the content of a compressed file; nil for other input.
        let byteCount: UInt64?
    }

    private let plan: ImportPlan
    private let source: BatchSource
    private let checksText: Bool

    init(_ plan: ImportPlan, _ source: BatchSource) {
        self.plan = plan
        self.source = source
        checksText = plan.input.format.isText && plan.input.kind != .xlsx && plan.onError == .stop
    }

    /// Calls `tick` every `interval` with the number of bytes checked, and throws if it answers false.
    func run(every interval: Duration, _ tick: (UInt64) -> Bool) throws(TransferError) -> Outcome {
        guard source.file.isFile else { return Outcome(fault: checksText ? source.textFault : nil, byteCount: nil) }
        guard checksText || source.isCompressed else { return Outcome(fault: nil, byteCount: nil) }
        var lastTick: ContinuousClock.Instant = .now
        let window: InputWindow = try InputWindow(try InputFile(rereading: source.file), plan.input)
        var check = TextCheck(source.form, line: 1)
        try window.fill(to: InputIdentity.prefixByteCountMax)
        if checksText { _ = try InputText(plan.input, window) }
        // A wrong checksum would be the cause of a fault in the text.
        while check.fault == nil || source.isCompressed {
            if ContinuousClock.now - lastTick >= interval {
                lastTick = .now
                guard tick(window.offset) else { throw .interrupted }
            }
            window.consume(checksText ? check.scan(window.bytes, isLast: window.isAtEnd) : window.bytes.count)
            if window.isAtEnd { break }
            try window.fill()
        }
        return Outcome(fault: check.fault, byteCount: source.isCompressed ? window.offset : nil)
    }
}
