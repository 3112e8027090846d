/// The timeouts of a connection, checked by its event loop's periodic timer, so that no request
/// needs a timer or a clock call of its own.
///
/// Times are milliseconds on the loop's coarse clock, which advances with each tick (a quarter of a
/// second). Timeouts are accurate to one tick.

import NexaCommands

/// The timeout that has expired.
package enum TimeLimitPassed: Equatable, Sendable {
    /// No first request, or no required login, arrived after the connection was opened.
    case handshake
    /// A frame was started but not completed.
    case frame
    /// The client is not reading its responses.
    case writeStall
    /// No request came for a long time.
    case idle

    package var text: String {
        switch self {
        case .handshake: "no request or login arrived in time after connecting (handshake-timeout)"
        case .frame: "timed out receiving the request (frame-timeout)"
        case .writeStall: "the client did not read its responses in time (write-timeout)"
        case .idle: "the connection was idle for too long (idle-timeout)"
        }
    }
}

package struct ConnectionClock: Sendable {
    private var openedAt: UInt64
    private var lastRequestAt: UInt64
    private var hasServed = false
    /// If set, the handshake timeout runs until login rather than until the first request.
    package var awaitsLogIn = false
    private var frameBeganAt: UInt64?
    /// How much of the frame had arrived at `frameBeganAt`.
    private var frameByteCount = 0
    private var stalledAt: UInt64?
    private var takenByteCount: Int64 = 0

    package init(now: UInt64) {
        openedAt = now
        lastRequestAt = now
    }

    /// Records a complete request.
    @inline(__always)
    package mutating func served(at now: UInt64) {
        hasServed = true
        lastRequestAt = now
    }

    /// Records whether a partial frame remains after all complete frames were consumed.
    @inline(__always)
    package mutating func partialFrame(_ isPartial: Bool, at now: UInt64) {
        if !isPartial {
            frameBeganAt = nil
        } else if frameBeganAt == nil {
            frameBeganAt = now
            frameByteCount = 0
        }
    }

    /// `byteCount` bytes of the partial frame have arrived. The frame timeout applies to each
    /// `ConnectionLimits.progressByteCount` of them, so a slow link can carry a frame of any size.
    package mutating func received(_ byteCount: Int, at now: UInt64) {
        guard frameBeganAt != nil, byteCount >= frameByteCount + ConnectionLimits.progressByteCount else { return }
        frameByteCount = byteCount
        restartFrame(at: now)
    }

    /// Restarts the frame timeout after a wait for buffer space, which is not the client's fault.
    package mutating func restartFrame(at now: UInt64) {
        frameBeganAt = now
        served(at: now)
    }

    /// No responses wait for the client to receive them.
    package mutating func allTaken() { stalledAt = nil }

    /// Responses wait for the client, which has received `byteCount` bytes since it connected. Only
    /// a larger count than last time is progress: a client that sends more requests but receives no
    /// responses is stalled.
    package mutating func taken(_ byteCount: Int64, at now: UInt64) {
        guard stalledAt == nil || byteCount > takenByteCount else { return }
        stalledAt = now
        takenByteCount = byteCount
    }

    /// The timeout that has expired at `now`, if any.
    package func passed(_ limits: ConnectionLimits, isBusy: Bool, at now: UInt64) -> TimeLimitPassed? {
        func isOver(_ since: UInt64, _ limit: UInt64) -> Bool { limit > 0 && now &- since > limit }
        if let stalledAt, isOver(stalledAt, limits.writeStallMilliseconds) { return .writeStall }
        if isBusy { return nil }
        if let frameBeganAt, isOver(frameBeganAt, limits.frameMilliseconds) { return .frame }
        if !hasServed || awaitsLogIn, isOver(openedAt, limits.handshakeMilliseconds) { return .handshake }
        if isOver(lastRequestAt, limits.idleMilliseconds) { return .idle }
        return nil
    }
}
