/// The defaults that depend on the machine's memory, and whether the settings fit it.

extension ServerConfiguration {
    /// Below this `memory`, the minimums of work memory and connection buffers and the program
    /// itself take more than their shares.
    private static let proportionalByteCountMin: Int = 256 << 20

    /// Sets the defaults of `memory` and `max-buffers`, unless their names are among `given`.
    mutating func deriveMemoryDefaults(given: Set<String>, limit: MemoryLimit?) {
        memoryLimit = limit
        if let limit, !given.contains("memory"), limit.memory.value < memory.value {
            memory = limit.memory
            isMemoryFitted = true
        }
        if !given.contains("max-buffers") {
            bufferByteCountMax = ByteCount(max(bufferShare, 2 * frameByteCountMax.value))
        }
    }

    /// The part of `memory` that is planned for connection buffers.
    private var bufferShare: Int { max(memory.value / 8, 32 << 20) }

    /// The most memory that the process uses with these settings, under any load.
    package var peakByteCount: Int {
        let (value, floor) = (min(memory.value, 1 << 60), Self.proportionalByteCountMin)
        return max(value + value / 4, value / 2 + floor / 4 * 3) + max(0, min(bufferByteCountMax.value, 1 << 60) - bufferShare)
    }

    /// Where the value of `memory` comes from, if it was lowered to fit the machine.
    package var memoryOrigin: String? {
        guard isMemoryFitted, let memoryLimit else { return nil }
        return "80% of \(memoryLimit.text)"
    }

    /// What to change if the process can exceed its memory limit; nil if it cannot.
    package var memoryAdvice: String? {
        guard let limit = memoryLimit, peakByteCount > limit.byteCount else { return nil }
        let needed: String = ByteCount(((peakByteCount + (1 << 20) - 1) >> 20) << 20).text
        let raise: String = "give the node \(needed)" + (limit.isControlGroup ? " (MemoryMax=, or the container's limit)" : "")
        if memory.value > limit.memory.value { return "set memory = \(limit.memory.text), or \(raise)" }
        return bufferByteCountMax.value > bufferShare ? "lower memory, max-buffers or max-frame, or \(raise)" : raise
    }

    /// The warning of a node that can exceed its memory limit.
    package var memoryWarning: String? {
        guard let memoryLimit, let memoryAdvice else { return nil }
        return "with memory \(memory.text) and max-buffers \(bufferByteCountMax.text), heavy load can exceed "
            + "\(memoryLimit.text), and the system then kills the node: \(memoryAdvice)"
    }
}
