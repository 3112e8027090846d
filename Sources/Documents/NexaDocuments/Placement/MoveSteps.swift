// The steps of a move, as the mover sends them and the nodes dispatch them. docs/internals/moves.md
// lists their arguments.

/// A step of MOVE_OUT, on the source.
package enum MoveOutStep: String, Sendable {
    case status, begin, schema, scan, log, fence, release, abort, confirm, drop
}

/// A step of MOVE_IN, on the target.
package enum MoveInStep: String, Sendable {
    case check, begin, schema, write, hash, ready, discard
}
