package io.nexadb;

/** A position in the log: the token of a response. */
record Position(long epoch, long lsn) {
    /** Returns the later position; {@code other} may be null. */
    Position max(Position other) {
        return other == null || (epoch == other.epoch ? lsn > other.lsn : epoch > other.epoch) ? this : other;
    }
}
