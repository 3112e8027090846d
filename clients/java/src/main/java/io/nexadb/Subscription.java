package io.nexadb;

import io.nexadb.errors.CancelledException;
import io.nexadb.errors.ClosedException;
import io.nexadb.errors.ConnectionException;
import io.nexadb.errors.NexaException;
import io.nexadb.errors.NexaTimeoutException;
import io.nexadb.errors.ProtocolException;
import io.nexadb.errors.QueueFullException;
import io.nexadb.errors.ServerSelectionException;
import io.nexadb.errors.ValidationException;
import io.nexadb.options.ReadPreference;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;

/**
 * Feeds a change stream from a connection of its own, and resubscribes after the last event
 * received whenever that connection or its node fails. While the consumer lags, the socket is not
 * read; the node keeps only a position in its log.
 */
final class Subscription<T> {
    private static final int UNREAD_EVENTS_MAX = 64;
    /** Heartbeats advance the token of an idle stream, so that the log still reaches back to it. */
    private static final int HEARTBEAT_MILLIS = 5000;
    private static final Set<String> RESUMABLE = Set.of("SUBSCRIPTION_LOST", "OVERLOADED", "STALE_READ");

    /** Completes when the first subscription is confirmed. */
    private final CompletableFuture<Subscription<T>> opened = new CompletableFuture<>();
    final Mailbox<ChangeEvent<T>> events = new Mailbox<>(this::delivered);
    /** Null unless the stream has a named consumer. */
    final NamedConsumer consumer;
    /** The position up to which the consumer has seen everything. */
    volatile byte[] consumedToken;

    private final Scope scope;
    private final Document fields;
    private final Function<Object, T> convert;
    /** The session of the cluster that has the next events; null for that of the owner. */
    private volatile Session cluster;
    private volatile byte[] receivedToken;
    private volatile Connection connection;
    private volatile boolean isClosed;
    private volatile int failures;
    private volatile NexaException lastError;
    /** From HISTORY_LOST to the next subscription: that error, and the addresses asked. */
    private volatile NexaException historyLost;
    private final Set<Address> asked = ConcurrentHashMap.newKeySet();

    private Subscription(Scope scope, Document fields, Function<Object, T> convert) {
        scope.requireNoTransaction("a change stream", false);
        Keys.requireOrderInFilter(fields);
        this.scope = scope;
        this.consumer = fields.remove("consumer") instanceof String name ? new NamedConsumer(scope, name) : null;
        if (consumer != null && fields.containsKey("resume_after")) {
            throw new ValidationException("a change stream takes a consumer or resumeAfter, not both");
        }
        this.fields = Request.snapshot(new Document(fields))
                .append("database", scope.database()).append("heartbeat_ms", HEARTBEAT_MILLIS);
        this.convert = convert;
        Scheduler.limit(opened, Scheduler.deadline(scope.settings().timeoutMillis()),
                () -> opened.completeExceptionally(timeout()));
        opened.whenComplete((ignored, error) -> {
            if (error != null) {
                close();
            }
        });
    }

    static <T> CompletableFuture<Subscription<T>> open(Scope scope, Document fields, Function<Object, T> convert) {
        Subscription<T> subscription = new Subscription<>(scope, fields, convert);
        CompletableFuture<byte[]> start =
                subscription.consumer == null ? Futures.done(null) : subscription.consumer.create(isLive(fields));
        start.whenComplete((token, error) -> {
            if (error == null) {
                subscription.receivedToken = token;
                subscription.subscribe();
            } else {
                subscription.opened.completeExceptionally(error);
            }
        });
        subscription.opened.whenComplete((ignored, error) -> start.cancel(false));
        return subscription.opened;
    }

    /** Redirects that went in a circle end with the last one, as for any other request. */
    private NexaException timeout() {
        NexaException last = lastError;
        return failures > 1 && Router.isMoved(last) ? last : new NexaTimeoutException(
                "SUBSCRIBE_CHANGES timed out: " + (last == null ? scope.session().topology : last.getMessage()));
    }

    private static boolean isLive(Document fields) {
        return Boolean.TRUE.equals(fields.get("live"));
    }

    /** A PING selects the node, because it finds the successor of a leader that has frozen. */
    private void subscribe() {
        if (isClosed) {
            return;
        }
        // The read preference might select a node again that has stopped receiving changes.
        boolean wasStale = lastError != null && "stale".equals(lastError.details().get("reason"));
        Settings settings = wasStale ? scope.settings().with(ReadPreference.PRIMARY_PREFERRED) : scope.settings();
        Session known = cluster;
        boolean isKnown = known != null && !known.topology.isClosed();
        Call<Frame> ping = new Call<>(isKnown ? known : scope.session(), settings,
                new Request(RequestType.PING, Map.of()), Call.Sender.SINGLE);
        ping.database = isKnown ? null : scope.database();
        subscribeOn(Futures.handle(ping.start(), (pong, error) -> {
            boolean isGone = error != null && !ping.session.topology.isReachable();
            if (isGone) {
                scope.session().router.forget(scope.database(), ping.session);
            }
            cluster = isGone ? null : ping.session;
            return error == null ? Futures.done(ping.connection.node) : Futures.failed(error);
        }));
    }

    private void subscribeOn(CompletableFuture<Node> selected) {
        CompletableFuture<Connection> connected = Futures.compose(selected,
                node -> cluster.topology.connect(node, made -> connection = made).ready);
        Futures.compose(connected, this::listen).whenComplete((ignored, error) -> resume(error));
    }

    /** Returns a future that only ever fails. */
    private CompletableFuture<Void> listen(Connection own) {
        if (isClosed) {
            throw new ClosedException("the change stream is closed");
        }
        NexaException mismatch = cluster.topology.mismatch(own);
        if (mismatch != null) {
            throw mismatch;
        }
        Document request = receivedToken == null ? fields : new Document(fields).append("resume_after", receivedToken);
        String trace = scope.settings().traceparent();
        byte[] frame = new Request(RequestType.SUBSCRIBE_CHANGES, request)
                .frame(own.info, trace == null ? Map.of() : Map.of("traceparent", trace), 0);
        return own.send(new Exchange<Void>(frame, 1) {
            @Override
            void accept(Frame response) {
                if (response.type() != ResponseType.SUCCESS && response.type() != ResponseType.CHANGE_EVENT) {
                    reject(response);
                    return;
                }
                historyLost = null;
                asked.clear();
                try {
                    own.isPaused = true;
                    events.awaitRoom(UNREAD_EVENTS_MAX);
                    own.isPaused = false;
                    if (!isDone()) {
                        receive(response.document());
                    }
                } catch (NexaException e) {
                    fail(e);
                } catch (InterruptedException e) {
                    fail(new CancelledException("the reader of the change stream was interrupted", e));
                }
            }
        });
    }

    private void receive(Document event) {
        byte[] token = Frame.expect(event.get("resume_token"), byte[].class);
        failures = 0;
        if (event.get("operationType") instanceof String operation && !operation.equals("heartbeat")) {
            Document namespace =
                    operation.equals("ready") ? new Document() : Frame.expect(event.get("ns"), Document.class);
            Object document = event.get("fullDocument");
            events.put(new ChangeEvent<>(
                    operation, namespace.get("db", String.class), namespace.get("coll", String.class),
                    event.get("documentKey") instanceof Document key ? key.get("_id") : null,
                    document == null ? null : convert.apply(document), token, event));
        } else if (events.size() == 0) {
            consumedToken = token;
            if (consumer != null && "heartbeat".equals(event.get("operationType"))) {
                consumer.heartbeat(token);
            }
        }
        receivedToken = token;
        opened.complete(this);
    }

    private void delivered(ChangeEvent<T> event) {
        consumedToken = event.resumeToken();
        if (consumer != null) {
            consumer.delivered(event.resumeToken());
        }
    }

    private void resume(Throwable cause) {
        NexaException error = cause instanceof NexaException known
                ? known : new ProtocolException("the change stream failed: " + cause, cause);
        lastError = error;
        Connection old = connection;
        disconnect();
        if (error.code().equals("HISTORY_LOST")) {
            historyLost = error;
        }
        NexaException lost = historyLost;
        boolean isTransient = error instanceof ConnectionException || error instanceof NexaTimeoutException
                || error instanceof QueueFullException || error instanceof ServerSelectionException && opened.isDone()
                || RESUMABLE.contains(error.code()) || Retry.isRedirect(error, false);
        if (scope.session().topology.isClosed()) {
            // This also wakes a reader that waits for the consumer.
            ClosedException closed = new ClosedException("the client is closed");
            events.fail(closed, true);
            opened.completeExceptionally(closed);
        } else if (Router.isMoved(error) && old != null) {
            follow(error, old);
        } else if (lost != null && old != null && cluster != null && !isClosed) {
            asked.add(old.node.address);
            Node other = cluster.topology.otherThan(asked);
            if (other == null) {
                end(lost);
            } else {
                old.drained.thenRun(() -> Scheduler.after(0, () -> subscribeOn(Futures.done(other))));
            }
        } else if (isTransient && !ClusterIdentity.reportsMismatch(error)) {
            // The old reader may still be delivering an event, which moves the token.
            long pause = Retry.backoff(++failures, 20, 2000);
            (old == null ? Futures.done(null) : old.drained).thenRun(() -> Scheduler.after(pause, this::subscribe));
        } else {
            end(error);
        }
    }

    /** Continues on the cluster that MOVED names, once the old reader has ended. */
    private void follow(NexaException moved, Connection old) {
        // A stream without a token asks for the present, so it does not lag.
        cluster = scope.session().router.follow(moved, receivedToken == null ? cluster : null);
        if (cluster == null) {
            end(moved);
            return;
        }
        historyLost = null;
        asked.clear();
        long pause = failures++ == 0 ? 0 : Retry.backoff(failures, 20, 250);
        old.drained.thenRun(() -> {
            if (moved.details().get("resume_token") instanceof byte[] token) {
                receivedToken = token;
            }
            Scheduler.after(pause, this::subscribe);
        });
    }

    private void end(NexaException error) {
        events.fail(error, false);
        opened.completeExceptionally(error);
    }

    private void disconnect() {
        Connection own = connection;
        if (own != null) {
            own.close(new ClosedException("the change stream is closed"));
        }
    }

    void close() {
        isClosed = true;
        events.fail(new ClosedException("the change stream is closed"), true);
        disconnect();
    }
}
