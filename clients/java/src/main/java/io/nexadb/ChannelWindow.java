package io.nexadb;

import io.nexadb.errors.ChannelGapException;
import io.nexadb.errors.NexaException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicReference;

/**
 * The batches of a channel that are not acknowledged yet. They are sent in order and settle in
 * order, so the error that ends the writer is that of the first batch that failed. One thread calls
 * the methods; batches settle on I/O threads.
 */
final class ChannelWindow {
    /** The state of a channel in a response. */
    record State(long sequence, String offset, long written, long rejected) {
        static State of(Document fields) {
            Object offset = fields.get("source_offset");
            return new State(number(fields, "sequence"), offset == null ? null : Frame.expect(offset, String.class),
                    number(fields, "written"), number(fields, "rejected"));
        }
    }

    private final Scope scope;
    /** The fields that all batches share. */
    private final Document common;
    private final AtomicReference<Connection> affinity = new AtomicReference<>();
    /** For each batch, a future that completes normally once it has settled. */
    private final Deque<CompletableFuture<Void>> pending = new ArrayDeque<>();
    private final Set<CompletableFuture<?>> attempts = ConcurrentHashMap.newKeySet();
    private long sequence;
    private boolean hasThrown;
    private volatile int frameBytes;
    private volatile State committed;
    private volatile Throwable failure;
    /** Holds new batches back until none is in flight, or each would overtake a resent one. */
    private volatile boolean hasGap;

    /** Opens the channel. */
    ChannelWindow(Scope scope, String collection, String name) {
        this.scope = scope;
        common = Document.of("collection", collection).append("name", Arguments.present("channel", name));
        Document opened = Futures.await(() -> scope.start(RequestType.OPEN_CHANNEL, () -> new Document(common),
                (request, node, extra, flags) -> {
                    frameBytes = node.maxFrame();
                    return Call.Sender.SINGLE.prepare(request, node, extra, flags);
                })).document();
        committed = State.of(opened);
        common.append("owner", number(opened, "owner"));
    }

    private static long number(Document fields, String name) {
        return Frame.expect(fields.get(name), Long.class);
    }

    int frameBytes() {
        return frameBytes;
    }

    State committed() {
        return committed;
    }

    /** Returns the error that has ended the writer if {@link #check} has thrown it, or null. */
    Throwable thrown() {
        return hasThrown ? failure : null;
    }

    /** Throws the error that has ended the writer. */
    void check() {
        if (failure != null) {
            hasThrown = true;
            // The stack of an I/O thread says nothing about the call that failed.
            throw Futures.unchecked(failure instanceof NexaException ? failure.fillInStackTrace() : failure);
        }
    }

    /** Blocks until at most {@code count} batches are in flight. An interrupt cancels no batch. */
    void await(int count) {
        while (!pending.isEmpty() && (pending.size() > count || hasGap)) {
            Futures.await(pending.getFirst()::copy);
            pending.removeFirst();
        }
        if (pending.isEmpty()) {
            hasGap = false;
        }
        check();
    }

    void push(Map<String, Object> fields) {
        Document batch = new Document(common).append("sequence", ++sequence);
        batch.putAll(fields);
        CompletableFuture<Void> previous = pending.isEmpty() ? Futures.done(null) : pending.getLast();
        boolean mayBeEarly = !previous.isDone();
        CompletableFuture<State> first = attempt(batch);
        pending.add(first.handle((state, error) -> {
            boolean isEarly = mayBeEarly && error instanceof ChannelGapException;
            if (isEarly) {
                hasGap = true;
            }
            return isEarly;
        }).thenCombine(previous, (isEarly, settled) -> isEarly && failure == null ? attempt(batch) : first)
                .thenCompose(last -> last.handle(this::settle)));
    }

    private CompletableFuture<State> attempt(Document batch) {
        CompletableFuture<State> attempt = Futures.map(
                scope.start(RequestType.CHANNEL_WRITE, () -> batch, Call.Sender.SINGLE, affinity),
                frame -> State.of(frame.document()));
        attempts.add(attempt);
        attempt.whenComplete((state, error) -> attempts.remove(attempt));
        return attempt;
    }

    private Void settle(State state, Throwable error) {
        if (error == null) {
            committed = state.sequence() > committed.sequence() ? state : committed;
        } else if (failure == null) {
            String rollback = "a failover rolled back acknowledged batches: the channel must be opened again";
            failure = error instanceof ChannelGapException gap
                    ? new ChannelGapException(gap.code(), rollback, gap.details()) : error;
            attempts.forEach(attempt -> attempt.cancel(false));
        }
        return null;
    }
}
