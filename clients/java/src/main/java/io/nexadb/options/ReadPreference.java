package io.nexadb.options;

/** Which nodes serve reads. On any of them a client reads its own writes. */
public enum ReadPreference {
    /** The leader. */
    PRIMARY,
    /** The leader, or a follower while there is none. */
    PRIMARY_PREFERRED,
    /** A follower. A node outside a cluster also qualifies. */
    SECONDARY,
    /** A follower, or the leader while there is none. */
    SECONDARY_PREFERRED,
    /** Any node within {@code localThresholdMS} of the fastest. */
    NEAREST
}
