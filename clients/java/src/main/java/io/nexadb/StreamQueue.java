package io.nexadb;

import io.nexadb.errors.NexaException;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * The reads that a node refused because a connection has {@code max-streams} open streams, in FIFO
 * order.
 *
 * <p>Only the first is retried, because the node runs a query up to its first chunk before it
 * refuses it: at once, then whenever a stream ends or a backoff has passed. The streams may belong
 * to threads that wait here, so after two refused retries it asks for an overflow connection. See
 * "Streams" in clients/conformance/README.md.
 */
final class StreamQueue {
    /** Guarded by this. */
    private final Set<Place> places = new LinkedHashSet<>();

    static boolean isRefusal(NexaException error) {
        return error.code().equals("OVERLOADED") && error.getMessage().contains("max-streams");
    }

    /** Queues a call until it completes. */
    Place join(CompletableFuture<?> call, NexaException refusal) {
        Place place = new Place(refusal);
        synchronized (this) {
            places.add(place);
        }
        call.whenComplete((value, error) -> leave(place));
        return place;
    }

    private synchronized void leave(Place place) {
        boolean wasFirst = first() == place;
        places.remove(place);
        if (wasFirst) {
            signal();
        }
    }

    /** Wakes the first read. */
    synchronized void signal() {
        if (!places.isEmpty()) {
            first().wake.complete(null);
        }
    }

    private synchronized Place first() {
        return places.isEmpty() ? null : places.iterator().next();
    }

    /** The place of one read. */
    final class Place {
        final NexaException refusal;
        private volatile CompletableFuture<Void> wake = new CompletableFuture<>();
        private int retries;

        private Place(NexaException refusal) {
            this.refusal = refusal;
        }

        /** Runs {@code retry} when the read should be sent again, on a thread that holds no lock. */
        void await(Runnable overflow, Runnable retry) {
            CompletableFuture<Void> woken = wake;
            if (first() == this) {
                if (retries > 1) {
                    overflow.run();
                }
                Scheduler.after(retries == 0 ? 0 : Retry.backoff(retries, 20, 1000), () -> woken.complete(null));
            }
            retries++;
            woken.thenRun(() -> Scheduler.after(0, () -> {
                wake = new CompletableFuture<>();
                retry.run();
            }));
        }
    }
}
