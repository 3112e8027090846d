import Logging
import NexaStorage

/// Logs the decisions of the disk budget: each change of write admission, and each holder that
/// yields. A volume can stay at a watermark for good, so a holder is logged once in ten minutes.
struct SpaceLog {
    private static let repeatNanoseconds: UInt64 = 600_000_000_000

    private let logger: Logger
    private var wasLow = false
    private var logged: [SpaceHolder: (count: UInt64, nanoseconds: UInt64)] = [:]

    init(logger: Logger) { self.logger = logger }

    mutating func report(_ engine: Engine, now: UInt64) {
        let (status, problem) = (engine.spaceStatus, engine.spaceProblem)
        for holder in SpaceHolder.allCases {
            guard let count = status.yieldCounts[holder] else { continue }
            if let last = logged[holder], last.count == count || now - last.nanoseconds < Self.repeatNanoseconds { continue }
            logged[holder] = (count, now)
            logger.warning(
                "low on disk space: \(Self.consequence(for: holder))",
                metadata: ["holder": "\(holder.rawValue)", "reserve_mebibytes": "\(status.reserveByteCount >> 20)"])
        }
        guard wasLow != (problem != nil) else { return }
        wasLow.toggle()
        if let problem {
            logger.error("writes that add data are refused", metadata: ["reason": "\(problem)"])
        } else {
            logger.notice("disk space is available again: accepting writes")
        }
    }

    private static func consequence(for holder: SpaceHolder) -> String {
        switch holder {
        case .spareSegments: "spare WAL segments were removed"
        case .changeLog: "the change log is shorter than change-log-bytes"
        case .consumers: "WAL was released that named consumers have not acknowledged"
        case .temporaryFiles: "requests that spill to disk fail"
        case .checkpoints: "a checkpoint was released, and its backup or snapshot transfer starts again"
        case .startupHold, .slots: "WAL was released that followers may need; they then fetch a snapshot"
        case .archive: "WAL that is not archived was released"
        }
    }
}
