package io.nexadb;

import java.util.concurrent.atomic.AtomicLong;

/**
 * Numbers the ObjectIds of a process: the seconds, followed by a counter of 24 bits. The number only
 * grows, so a counter that wraps carries into the seconds, and a clock that is set back has no effect.
 */
final class ObjectIdSequence {
    static final int COUNTER_BITS = 24;

    private final AtomicLong last = new AtomicLong();
    private final int firstCounter;

    /** Each second begins with {@code firstCounter}. */
    ObjectIdSequence(int firstCounter) {
        this.firstCounter = firstCounter;
    }

    long next(long nowSeconds) {
        return last.accumulateAndGet(
                nowSeconds << COUNTER_BITS | firstCounter, (previous, least) -> Math.max(previous + 1, least));
    }
}
