/// Decides, without I/O, how an HTTP connection continues: whether it stays open after a response, and what happens to an
/// unread body.
///
///     head ─► (body ─►) end             in: the next request may arrive before the previous one is answered
///     answer's head ─► answer's end     out: in the order of the requests
///
/// Invariants: after an answer that announces the end of the connection no request is accepted. If an answer was sent before
/// its request's body was complete, a limited number of further bytes is received and dropped, so that the client finishes
/// sending and reads the answer.

import NIOCore

package struct ConnectionLife {
    /// What to do with received data.
    package enum Input: Equatable { case forward, drop, cut }
    /// What to do after an answer.
    package enum Ending: Equatable { case goOn, drain, close }

    private struct Pending {
        var keepsAlive: Bool
        var isOld: Bool
    }

    /// Limit of body bytes that are received and dropped.
    package static let droppedByteCountMax = 256 << 10

    /// Requests whose answers are not complete, oldest first.
    private var pending = CircularBuffer<Pending>(initialCapacity: 2)
    /// The newest request has not arrived completely.
    private var isReceiving = false
    private var droppedByteCount = 0
    /// No more input is accepted.
    package private(set) var isOver = false
    /// A request came after one that was to be the last: it and everything after it are ignored.
    private var isIgnoring = false

    package init() {}

    // MARK: In

    package mutating func head(_ head: RequestHead) -> Input {
        guard !isOver, !isIgnoring, pending.last?.keepsAlive ?? true else {
            isIgnoring = true
            return .drop
        }
        isReceiving = true
        pending.append(Pending(keepsAlive: head.keepsAlive, isOld: head.isOld))
        return .forward
    }

    package mutating func body(_ byteCount: Int) -> Input {
        guard !isOver, !isIgnoring else { return .drop }
        guard isUnread else { return .forward }
        droppedByteCount += byteCount
        return droppedByteCount > Self.droppedByteCountMax ? .cut : .drop
    }

    package mutating func end() -> Input {
        isReceiving = false
        return isOver || isIgnoring ? .drop : .forward
    }

    /// The input is not valid HTTP, or not wanted any more: the next answer, if there is one, is the last.
    package mutating func fail() { isOver = true }

    /// The node is stopping: the newest request is the last. Answers whether no answer is owed, so that the connection can close.
    package mutating func stop() -> Bool {
        guard !pending.isEmpty else { return true }
        pending[pending.index(before: pending.endIndex)].keepsAlive = false
        return false
    }

    /// Whether the next step is the client's: a new request, or more of one.
    package var awaitsClient: Bool { pending.isEmpty || isReceiving }

    /// Whether a body is arriving whose request was already answered.
    package var isUnread: Bool { isReceiving && pending.isEmpty }

    // MARK: Out

    /// Decides how the head of the answer to the oldest request is written. `isFramed`: the head says where the answer ends.
    package mutating func answerHead(closes: Bool, isFramed: Bool) -> (closes: Bool, isOld: Bool) {
        guard let first = pending.first else { return (true, false) }
        let keepsAlive = first.keepsAlive && !closes && !isOver && (isFramed || !first.isOld)
        pending[pending.startIndex].keepsAlive = keepsAlive
        return (!keepsAlive, first.isOld)
    }

    package mutating func answerEnd() -> Ending {
        guard pending.popFirst()?.keepsAlive == true else {
            isOver = true
            return .close
        }
        droppedByteCount = 0
        return isUnread ? .drain : .goOn
    }
}
