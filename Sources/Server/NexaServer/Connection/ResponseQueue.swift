/// The outgoing responses of one connection, in sending order.
///
///     bytes  | sendable | response of a write | later responses ... |
///                       ^ Mark(offset, lsn): the rest is held until `lsn` is acknowledged
///
/// Invariants: offsets count from the connection's first response byte and only increase. Marks are
/// ordered by offset and their LSNs never decrease, so the first unacknowledged mark ends the
/// sendable prefix. Reads need no mark: a read that follows an unacknowledged write of its
/// connection reads at that write's LSN and is queued behind its response.
///
/// A mark with a concern covers one response that needs more than local durability. `settle`
/// releases it or replaces it with an ERROR.

import NexaCommands
import NexaSystem
import NexaWire

package struct ResponseQueue: ~Copyable {
    /// From `offset` on nothing may be sent before `lsn` is acknowledged.
    private struct Mark {
        var offset: UInt64
        var lsn: LSN
        var requests: HeldRequests
        /// What the response waits for besides `lsn`; the response's bytes end at `end`.
        var concern: ResponseConcern?
        var end: UInt64 = 0
    }

    /// Whole frames, appended by commands.
    package let bytes: OutputBytes
    /// Offset of the first byte in `bytes`.
    private var start: UInt64 = 0
    private var marks: [Mark] = []
    private var firstMark = 0
    /// Marks with a concern that is not settled.
    package private(set) var concernCount = 0

    package init(bytes: OutputBytes = OutputBytes(capacity: 64)) { self.bytes = bytes }

    /// Bytes that have not been handed to the socket.
    package var byteCount: Int { bytes.byteCount }
    /// Bytes that have been handed to the socket since the connection began.
    package var sentByteCount: UInt64 { start }
    /// Whether any response waits for the WAL.
    package var isHeld: Bool { firstMark < marks.count }
    /// The newest position that a response waits for, 0 when none does.
    package var heldLSN: LSN { isHeld ? marks[marks.count - 1].lsn : 0 }

    /// Whether the first response waits for an LSN above `acknowledged` and none waits for other
    /// nodes, so that nothing can happen until the WAL advances.
    package func isBlocked(at acknowledged: LSN) -> Bool {
        isHeld && concernCount == 0 && marks[firstMark].offset == start && marks[firstMark].lsn > acknowledged
    }

    /// The response that begins at `byteOffset` in `bytes` waits until `lsn` is acknowledged. Then
    /// the latency of its request is recorded as `latencyClass`; nil: more responses to the request
    /// follow, and it is recorded with the last one.
    package mutating func hold(
        from byteOffset: Int, until lsn: LSN, arrival: UInt64, _ latencyClass: LatencyClass?, tag: RequestTag = RequestTag()
    ) {
        defer { invariant(heldLSN >= lsn, "a response is held until its own LSN is acknowledged") }
        let requestCount = latencyClass == nil ? 0 : 1
        if isHeld {
            let last = marks.count - 1
            if latencyClass == nil || latencyClass == marks[last].requests.latencyClass {
                if marks[last].lsn >= lsn {
                    // Already behind a mark that is acknowledged later.
                    marks[last].requests.count += requestCount
                    return
                }
                if marks[last].requests.arrival == arrival && marks[last].concern == nil {
                    // The requests of one socket read commit in one round, so one mark with the
                    // last LSN covers them.
                    marks[last].lsn = lsn
                    marks[last].requests.count += requestCount
                    return
                }
            }
        }
        let requests = HeldRequests(arrival: arrival, tag: tag, latencyClass: latencyClass, count: requestCount)
        marks.append(Mark(offset: start + UInt64(byteOffset), lsn: max(lsn, heldLSN), requests: requests))
    }

    /// The same for a response that also waits for `concern`. It has to be the last one in `bytes`.
    package mutating func hold(
        from byteOffset: Int, until lsn: LSN, arrival: UInt64, _ latencyClass: LatencyClass?, tag: RequestTag = RequestTag(),
        concern: ResponseConcern
    ) {
        concernCount += 1
        let count: Int = latencyClass == nil ? 0 : 1
        marks.append(
            Mark(
                offset: start + UInt64(byteOffset), lsn: max(lsn, heldLSN),
                requests: HeldRequests(arrival: arrival, tag: tag, latencyClass: latencyClass, count: count), concern: concern,
                end: start + UInt64(bytes.byteCount)))
    }

    /// Moves the last response, which begins at `byteOffset` and has no mark, ahead of the held
    /// ones. That copies them, so it stays behind more than 64 KiB.
    package mutating func passHeld(from byteOffset: Int) {
        guard isHeld, case let first = Int(marks[firstMark].offset - start), bytes.byteCount - first <= 64 << 10 else { return }
        let moved: [UInt8] = Array(bytes.bytes[byteOffset...]) + bytes.bytes[first..<byteOffset]
        let shift = UInt64(bytes.byteCount - byteOffset)
        bytes.truncate(to: first)
        bytes.append(moved)
        for index: Int in firstMark..<marks.count {
            marks[index].offset += shift
            marks[index].end += shift
        }
    }

    /// Oldest first.
    var heldRequests: [HeldRequests] { marks[firstMark...].map(\.requests) }

    /// The response that was held last has a profile.
    mutating func countProfile() { marks[marks.count - 1].requests.profileCount += 1 }

    /// Ends a burst: its responses now only wait.
    package mutating func markReady(at now: UInt64) {
        var index: Int = marks.count - 1
        while index >= firstMark, marks[index].requests.readyAt == 0 {
            marks[index].requests.readyAt = now
            index -= 1
        }
    }

    /// The earliest deadline of the concerns that are not settled; nil: none has a deadline.
    package var earliestConcernDeadline: UInt64? {
        guard concernCount > 0 else { return nil }
        return marks[firstMark...].lazy.compactMap { $0.concern?.deadline }.min()
    }

    /// Evaluates every pending concern. A met one releases its response; a failed one replaces the
    /// response with an ERROR frame. Responses up to `acknowledged` wait only for other nodes from
    /// `now` on.
    package mutating func settle(acknowledged: LSN = 0, now: UInt64 = 0, _ judge: (ResponseConcern) -> ResponseConcern.Verdict) {
        guard concernCount > 0 else { return }
        for index in firstMark..<marks.count {
            if marks[index].requests.durableAt == 0, marks[index].lsn <= acknowledged { marks[index].requests.durableAt = now }
            guard let concern = marks[index].concern else { continue }
            switch judge(concern) {
            case .wait: continue
            case .met: break
            case .failed(let error): replace(index, requestID: concern.requestID, error)
            }
            marks[index].concern = nil
            concernCount -= 1
        }
    }

    /// Replaces the response at a mark with an ERROR.
    private mutating func replace(_ index: Int, requestID: UInt32?, _ error: WireError) {
        let from = Int(marks[index].offset - start)
        let to = Int(marks[index].end - start)
        marks[index].requests.error = error.code
        let behind = Array(bytes.bytes[to...])
        bytes.truncate(to: from)
        bytes.writeErrorFrame(error, requestID: requestID)
        let change = bytes.byteCount - to
        bytes.append(behind)
        for later in marks.indices[(index + 1)...] {
            marks[later].offset = UInt64(Int(marks[later].offset) + change)
            marks[later].end = UInt64(max(0, Int(marks[later].end) + change))
        }
    }

    /// Returns the number of bytes that are sendable once `acknowledged` is reached. Drops the
    /// marks up to it, and reports to `passed` the requests behind each.
    package mutating func release(_ acknowledged: LSN, passed: (HeldRequests) -> Void) -> Int {
        while firstMark < marks.count, marks[firstMark].lsn <= acknowledged, marks[firstMark].concern == nil {
            passed(marks[firstMark].requests)
            firstMark += 1
        }
        if firstMark == marks.count {
            if marks.capacity > 64 { marks = [] } else { marks.removeLast(firstMark) }
            firstMark = 0
            return bytes.byteCount
        }
        if firstMark >= 32 {
            marks.removeFirst(firstMark)
            firstMark = 0
        }
        return Int(marks[firstMark].offset - start)
    }

    /// The first `count` bytes were handed to the socket.
    package mutating func consume(_ count: Int) {
        bytes.removeFirst(count)
        start += UInt64(count)
        assert(!isHeld || start <= marks[firstMark].offset, "no byte of a held response is sent")
    }

    /// Drops all responses from the first unacknowledged mark on. After a WAL failure they could
    /// acknowledge writes that are not durable.
    package mutating func dropHeld() {
        guard isHeld else { return }
        bytes.truncate(to: Int(marks[firstMark].offset - start))
        marks.removeAll()
        firstMark = 0
        concernCount = 0
    }

    /// Gives memory back when nothing is queued; for idle connections.
    package mutating func shrink() {
        if bytes.isEmpty { bytes.removeAll(keepingCapacity: false) }
        if !isHeld { marks = [] }
    }
}
