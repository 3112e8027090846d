import NexaSystem

/// Where the replay of the WAL stops.
package enum RecoveryTarget: Equatable, Sendable {
    /// Before the first write that is later than this time, in microseconds since 1970.
    case time(Int64)
    /// After this record.
    case lsn(LSN)
    case latest
}
