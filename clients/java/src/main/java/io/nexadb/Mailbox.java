package io.nexadb;

import io.nexadb.errors.NexaException;
import java.lang.ref.Reference;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/**
 * A queue from a connection's reader to one consumer. A cancelled {@link #take} consumes nothing,
 * and a failure is delivered after the items that preceded it.
 */
final class Mailbox<V> {
    private final Queue<V> items = new ArrayDeque<>();
    /** Sees each item as it is handed out, under the lock. */
    private final Consumer<V> onTake;
    private Taker taker;
    private NexaException failure;

    /** Completes once: by the mailbox or by the consumer, whichever detaches it under the lock. */
    private final class Taker extends CompletableFuture<V> {
        /** Keeps the cursor or stream from being cleaned while only this future is referenced. */
        private final Object owner;

        Taker(Object owner) {
            this.owner = owner;
        }

        private boolean detach() {
            synchronized (Mailbox.this) {
                boolean isAttached = taker == this;
                taker = isAttached ? null : taker;
                return isAttached;
            }
        }

        void deliver(V item, Throwable error) {
            if (error == null) {
                super.complete(item);
            } else {
                super.completeExceptionally(error);
            }
            Reference.reachabilityFence(owner);
        }

        @Override
        public boolean cancel(boolean mayInterrupt) {
            return detach() ? super.cancel(mayInterrupt) : isCancelled();
        }

        @Override
        public boolean complete(V value) {
            return detach() && super.complete(value);
        }

        @Override
        public boolean completeExceptionally(Throwable error) {
            return detach() && super.completeExceptionally(error);
        }
    }

    Mailbox(Consumer<V> onTake) {
        this.onTake = onTake;
    }

    synchronized CompletableFuture<V> take(Object owner) {
        if (taker != null) {
            return Futures.failed(new IllegalStateException("the previous read has not completed"));
        } else if (!items.isEmpty()) {
            onTake.accept(items.peek());
            notifyAll();
            return Futures.done(items.poll());
        } else if (failure != null) {
            return Futures.failed(failure);
        }
        taker = new Taker(owner);
        return taker;
    }

    void put(V item) {
        Taker waiting;
        synchronized (this) {
            waiting = taker;
            taker = null;
            if (waiting == null) {
                if (failure == null) {
                    items.add(item);
                }
                return;
            }
            onTake.accept(item);
        }
        waiting.deliver(item, null);
    }

    /** Ends the mailbox. With {@code discards}, unread items and an earlier failure are dropped. */
    void fail(NexaException error, boolean discards) {
        Taker waiting;
        synchronized (this) {
            if (discards) {
                items.clear();
            }
            failure = failure == null || discards ? error : failure;
            waiting = taker;
            taker = null;
            notifyAll();
        }
        if (waiting != null) {
            waiting.deliver(null, error);
        }
    }

    synchronized int size() {
        return items.size();
    }

    /**
     * Blocks the producer until there are fewer than {@code capacity} items, or none are wanted.
     */
    synchronized void awaitRoom(int capacity) throws InterruptedException {
        while (items.size() >= capacity && failure == null) {
            wait();
        }
    }
}
