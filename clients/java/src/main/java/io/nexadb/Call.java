package io.nexadb;

import io.nexadb.errors.ClosedException;
import io.nexadb.errors.ConnectionException;
import io.nexadb.errors.NexaException;
import io.nexadb.errors.NexaTimeoutException;
import io.nexadb.errors.QueueFullException;
import io.nexadb.errors.ServerSelectionException;
import io.nexadb.errors.UnknownOutcomeException;
import io.nexadb.options.ReadPreference;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicReference;

/**
 * One operation, from the selection of a node through all retries to its result. The timeout covers
 * all of it. However the future completes, the request in flight is abandoned.
 */
final class Call<R> extends CompletableFuture<R> {
    /** With less time left there is no retry, because its timeout would hide the real error. */
    private static final long ATTEMPT_MILLIS_MIN = 20;
    /** Reserved for the response after MOVED: a target holds a request until its timeout. */
    private static final long MOVED_RESPONSE_MILLIS = 50;
    /** The writes that can be repeated without an {@code op_id}. */
    private static final Set<RequestType> IDEMPOTENT = Set.of(
            RequestType.CREATE_CONSUMER, RequestType.ADVANCE_CONSUMER, RequestType.DROP_CONSUMER,
            RequestType.OPEN_CHANNEL, RequestType.CHANNEL_WRITE, RequestType.DROP_CHANNEL);

    /** Builds the exchange for one attempt from the fields and flags that the call adds. */
    interface Sender<R> {
        Sender<Frame> SINGLE = (request, node, extra, flags) -> Exchange.single(request.frame(node, extra, flags));

        Exchange<R> prepare(Request request, ServerInfo node, Map<String, Object> extra, int flags);
    }

    // A transaction adjusts these five before it starts a call.
    long deadline;
    boolean isWrite;
    byte[] opId;
    /** False if the caller handles retries. Errors then reach it unchanged. */
    boolean retries = true;
    /** The number of the transaction of which this is a statement, or 0. */
    long transaction;

    /** The database that decides the cluster. With null, the call stays on its session. */
    String database;
    /** A second database of the request, or null. With one, the caller handles MOVED. */
    String otherDatabase;
    /** The number of times that MOVED has sent it, or its transaction, to another cluster. */
    volatile int moves;
    /** The cluster of the latest attempt. */
    volatile Session session;
    /** The connection that several calls share while it is usable, or null. */
    AtomicReference<Connection> affinity;
    volatile ReadPreference preference;
    /** The connection of the latest attempt. If it is set before the start, no node is selected. */
    volatile Connection connection;
    /** Whether the latest attempt required a position that only a read had returned. */
    volatile boolean followsRead;

    private final Settings settings;
    private final Request request;
    private final Sender<R> sender;
    private volatile Future<?> selection;
    private volatile NexaException lastMoved;
    /** Set once the node has refused it for lack of a stream. */
    private volatile StreamQueue.Place place;
    // The rest is guarded by this.
    private Exchange<R> exchange;
    private Position after;
    private int tries;
    private int redirects;
    /** Whether an earlier attempt of this write may have been executed. */
    private boolean isInDoubt;
    private boolean isExpired;
    private long sentAt;
    private long sentAtWallClock;

    Call(Session session, Settings settings, Request request, Sender<R> sender) {
        this.session = session;
        this.settings = settings;
        this.request = request;
        this.sender = sender;
        this.deadline = Scheduler.deadline(settings.timeoutMillis());
        this.isWrite = request.type.isWrite();
        this.preference = isWrite ? ReadPreference.PRIMARY : settings.readPreference();
        boolean needsOpId = request.type.access == RequestType.Access.RETRYABLE_WRITE;
        this.opId = needsOpId && session.options.flag(Setting.RETRY_WRITES) ? session.newOpId() : null;
    }

    /** Returns a call of the same request, with the same deadline and {@code op_id}. */
    Call<R> duplicate() {
        Call<R> copy = new Call<>(session, settings, request, sender);
        copy.deadline = deadline;
        copy.opId = opId;
        copy.database = database;
        copy.otherDatabase = otherDatabase;
        return copy;
    }

    /** Makes this call the retry of a write with an unknown outcome. */
    synchronized void resume(Call<?> earlier) {
        session = earlier.session;
        opId = earlier.opId;
        sentAt = earlier.sentAt;
        sentAtWallClock = earlier.sentAtWallClock;
        isInDoubt = true;
    }

    /** Returns the future for the caller, which completes after the call has left the queue. */
    CompletableFuture<R> start() {
        if (session.inFlight.incrementAndGet() > session.maxQueue) {
            session.inFlight.decrementAndGet();
            return Futures.failed(new QueueFullException(session.maxQueue + " operations are in flight (maxQueue)"));
        }
        if (session.router.hasMoves() && database != null && transaction == 0) {
            session = session.router.ownerOf(database);
        }
        Future<?> timer = deadline >= Scheduler.NEVER
                ? null : Scheduler.after(deadline - Scheduler.now(), this::expire);
        CompletableFuture<R> result = Futures.handle(this, (value, error) -> {
            session.inFlight.decrementAndGet();
            if (timer != null) {
                timer.cancel(false);
            }
            if (error != null) {
                abandon();
            }
            return this;
        });
        schedule(isWrite && transaction == 0 ? session.writePauseMillis : 0);
        return result;
    }

    private void schedule(long pause) {
        if (pause > 0) {
            Scheduler.after(pause, () -> schedule(0));
        } else if (session.topology.isClosed()) {
            unreachable(new ClosedException("the client is closed"));
        } else if (!isDone()) {
            Connection chosen = !retries && connection != null ? connection : session.topology.ready(preference);
            if (chosen != null) {
                send(chosen);
                return;
            }
            boolean yields = mayReturnHome() && session.router.home.topology.isReachable();
            CompletableFuture<Connection> selected = session.topology.select(preference, yields);
            selection = selected;
            selected.whenComplete((found, error) -> {
                if (error == null) {
                    send(found);
                } else if (error instanceof NexaException failure) {
                    unreachable(failure);
                }
            });
        }
    }

    /** A write in doubt stays with its cluster, and so does a call that was just sent there. */
    private boolean mayReturnHome() {
        return session != session.router.home && database != null && transaction == 0 && moves == 0
                && !isInDoubt();
    }

    /** Called if no node was found. The configured cluster may know a later owner. */
    private void unreachable(NexaException error) {
        boolean isAbsent = error instanceof ServerSelectionException || error instanceof ClosedException;
        if (forgetIfGone() && isAbsent && mayReturnHome()) {
            handOver(session.router.home, 0);
        } else {
            finish(error);
        }
    }

    private boolean forgetIfGone() {
        boolean isGone = session != session.router.home && !session.topology.isReachable();
        if (isGone) {
            session.router.forget(database, session);
        }
        return isGone;
    }

    private void moved(NexaException error) {
        Session owner = session.router.follow(error, session);
        boolean isOwn = Router.isMoved(error, database);
        synchronized (this) {
            exchange = null;
            // This cluster would have recognized an earlier attempt, so none was executed.
            isInDoubt &= !isOwn;
        }
        lastMoved = error;
        long pause = moves == 0 ? 0 : Retry.backoff(moves, 20, 250);
        boolean isLate = pause > 0 && Scheduler.now() + pause + MOVED_RESPONSE_MILLIS >= deadline;
        if (owner == null || !isOwn || !retries || otherDatabase != null || isLate) {
            finish(error);
        } else {
            moves++;
            handOver(owner, pause);
        }
    }

    private void handOver(Session owner, long pause) {
        synchronized (this) {
            session = owner;
            tries = 0;
            redirects = 0;
        }
        schedule(pause);
    }

    private void send(Connection selected) {
        Connection chosen = place != null || request.type == RequestType.BEGIN
                ? Objects.requireNonNullElse(selected.node.leastLoaded(Integer.MAX_VALUE), selected) : selected;
        if (affinity != null) {
            chosen = affinity.updateAndGet(
                    usual -> usual != null && usual.node == selected.node && !usual.isRetired() ? usual : selected);
        }
        Exchange<R> attempt;
        try {
            synchronized (this) {
                if (isDone() || isExpired) {
                    return;
                }
                if (isInDoubt && !mayRepeatWrite(chosen.info)) {
                    throw new ConnectionException("the node may have forgotten its op_id, so it is not retried");
                }
                if (!isInDoubt && isWrite) {
                    sentAt = Scheduler.now();
                    sentAtWallClock = System.currentTimeMillis();
                }
                boolean wantsToken = transaction == 0 && (isWrite || preference != ReadPreference.PRIMARY);
                attempt = sender.prepare(request, chosen.info, extraFields(chosen), wantsToken ? Frame.TOKEN : 0);
                connection = chosen;
                exchange = attempt;
            }
        } catch (NexaException e) {
            finish(e);
            return;
        }
        attempt.whenComplete((value, error) -> received(attempt, value, (NexaException) error));
        chosen.send(attempt);
        if (isCompletedExceptionally()) {
            chosen.abandon(attempt);
        }
    }

    private Map<String, Object> extraFields(Connection chosen) {
        Document extra = new Document();
        boolean isRead = request.type.access == RequestType.Access.READ;
        boolean isBegin = request.type == RequestType.BEGIN;
        long timeout = Scheduler.remaining(deadline);
        if (timeout > 0 && !request.isStream && (request.type.access != RequestType.Access.NONE || isBegin)) {
            long reserved = request.reportsProgress ? responseMillis(timeout)
                    : lastMoved == null ? 0 : Math.min(timeout / 4, MOVED_RESPONSE_MILLIS);
            extra.put("timeout_ms", timeout - reserved);
        }
        if (settings.traceparent() != null) {
            extra.put("traceparent", settings.traceparent());
        }
        if (transaction != 0) {
            extra.put("txn", transaction);
        } else if (request.type.isWrite()) {
            extra.putAll(settings.writeConcern().toMap());
            if (opId != null) {
                extra.put("op_id", opId);
            }
        } else if (isRead || isBegin) {
            after = chosen.node.info.isStandalone() ? null : session.observed;
            followsRead = after != null && !after.equals(session.written);
            if (after != null) {
                extra.put("after", List.of(after.epoch(), after.lsn()));
            }
            if (isRead && settings.readConcern() != null) {
                extra.put("read_concern", settings.readConcern().name().toLowerCase(Locale.ROOT));
            }
            long staleness = session.options.number(Setting.MAX_STALENESS_SECONDS) * 1000L;
            if (staleness > 0 && (isRead || preference != ReadPreference.PRIMARY)) {
                extra.put("max_staleness_ms", staleness);
            }
        }
        return extra;
    }

    /** Returns the part of a timeout that is reserved for a response with the progress. */
    static long responseMillis(long timeout) {
        return Math.min(timeout / 4, 1000);
    }

    /**
     * Returns whether the node still knows the {@code op_id}. Only half of its window counts. The
     * wall clock is consulted because the monotonic one stops while the machine sleeps.
     */
    synchronized boolean isRemembered(ServerInfo node) {
        long age = Math.max(Scheduler.now() - sentAt, System.currentTimeMillis() - sentAtWallClock);
        return opId != null && age < node.opIdWindowMillis() / 2;
    }

    private boolean mayRepeatWrite(ServerInfo node) {
        return IDEMPOTENT.contains(request.type) ? session.options.flag(Setting.RETRY_WRITES) : isRemembered(node);
    }

    private void received(Exchange<R> attempt, R value, NexaException error) {
        Frame last = attempt.last;
        if (last != null && (isWrite || last.position() != null)) {
            session.record(last, isWrite);
        }
        if (error == null) {
            complete(value);
            return;
        }
        if (Router.isMoved(error)) {
            moved(error);
            return;
        }
        if (StreamQueue.isRefusal(error)) {
            Runnable overflow = () -> session.topology.overflow(attempt.connection.node);
            if (retries) {
                place = place != null ? place : attempt.connection.streamQueue.join(this, error);
                place.await(overflow, () -> schedule(0));
                return;
            }
            overflow.run();
        }
        session.topology.observe(attempt.connection, error);
        long pause = pauseAfter(attempt.connection, error);
        if (pause == Retry.NO) {
            finish(error);
        } else if (Scheduler.now() + pause + ATTEMPT_MILLIS_MIN < deadline) {
            schedule(pause);
        } else {
            finish(error instanceof ConnectionLostException ? timeout(error.getMessage()) : error);
        }
    }

    private synchronized long pauseAfter(Connection failed, NexaException error) {
        exchange = null;
        isInDoubt |= isWrite && Retry.leavesDoubt(error);
        if (error.code().equals("TOKEN_LOST") && after != null) {
            session.forget(after);
        } else if (error.code().equals("STALE_READ") || error.code().equals("CORRUPTION")) {
            preference = ReadPreference.PRIMARY;
        }
        boolean hasCredentials = session.options.hasCredentials();
        if (Retry.isRedirect(error, hasCredentials)) {
            redirects++;
        } else {
            tries++;
        }
        boolean mayResend = isWrite ? mayRepeatWrite(failed.info) : session.options.flag(Setting.RETRY_READS);
        return !retries ? Retry.NO : Retry.pause(error, new Retry.State(
                tries, redirects, isWrite, !failed.node.info.isStandalone(), mayResend, followsRead, hasCredentials));
    }

    private void expire() {
        boolean isSent;
        synchronized (this) {
            isExpired = true;
            isSent = exchange != null;
            isInDoubt |= isWrite && isSent;
        }
        if (!isSent) {
            forgetIfGone();
        }
        finish(moves > 1 && !isInDoubt() && lastMoved != null ? lastMoved
                : timeout(isSent ? "no response from " + connection.node.address : session.topology.toString()));
    }

    private NexaException timeout(String reason) {
        return place != null ? place.refusal : new NexaTimeoutException(request.type + " timed out: " + reason);
    }

    private void finish(NexaException error) {
        boolean isUnknown;
        synchronized (this) {
            isUnknown = retries && isInDoubt && !Retry.isVerdict(error);
        }
        if (error instanceof ConnectionLostException && session.topology.isClosed() && !isUnknown && retries) {
            completeExceptionally(new ClosedException("the client is closed"));
        } else {
            completeExceptionally(isUnknown ? new UnknownOutcomeException(error) : error);
        }
    }

    synchronized boolean isInDoubt() {
        return isInDoubt;
    }

    private void abandon() {
        Exchange<R> attempt;
        synchronized (this) {
            attempt = exchange;
        }
        if (attempt != null) {
            connection.abandon(attempt);
        }
        if (selection != null) {
            selection.cancel(false);
        }
    }
}
