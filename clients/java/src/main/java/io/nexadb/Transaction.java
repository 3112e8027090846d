package io.nexadb;

import io.nexadb.errors.ClosedException;
import io.nexadb.errors.ConnectionException;
import io.nexadb.errors.NexaException;
import io.nexadb.errors.NexaTimeoutException;
import io.nexadb.errors.ServerException;
import io.nexadb.errors.TransactionAbortedException;
import io.nexadb.errors.TransactionLostException;
import io.nexadb.errors.UnknownOutcomeException;
import io.nexadb.errors.ValidationException;
import io.nexadb.options.ReadConcern;
import io.nexadb.options.ReadPreference;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Runs a function in a transaction until it commits. Each {@link Attempt} has its own number,
 * connection and {@code op_id}; its statements are never retried on their own.
 *
 * <p>It runs on the cluster of its first statement's database. So once the client knows of a move,
 * BEGIN waits for that statement.
 */
final class Transaction {
    private static final long ATTEMPT_MILLIS_MIN = 20;

    private final Scope scope;
    private final Session session;
    private final boolean isReadOnly;
    private final long deadline;
    // The attempts run one after another, which orders the accesses to these fields.
    private ReadPreference preference;
    private byte[] retryToken;
    /** The cluster on which {@link #retryToken} is valid. */
    private Session retrySession;
    private int attempts;
    private int moves;

    Transaction(Scope scope, boolean isReadOnly) {
        scope.requireNoTransaction("another transaction", !isReadOnly);
        this.scope = scope;
        this.session = scope.session();
        this.isReadOnly = isReadOnly;
        this.deadline = Scheduler.deadline(scope.settings().timeoutMillis());
        boolean mayUseFollower = isReadOnly && scope.settings().readConcern() != ReadConcern.LINEARIZABLE;
        this.preference = mayUseFollower ? scope.settings().readPreference() : ReadPreference.PRIMARY;
    }

    /** Runs the function on the calling thread. */
    <R> R run(Function<Scope, R> function) {
        while (true) {
            Attempt attempt = new Attempt();
            RuntimeException thrown;
            try {
                R result = function.apply(Futures.await(attempt::begin));
                if (result instanceof CompletionStage<?>) {
                    throw new ValidationException("a function that returns a future needs AsyncDatabase.transaction");
                }
                Futures.await(attempt::commit);
                return result;
            } catch (RuntimeException e) {
                thrown = e;
            } finally {
                attempt.release();
            }
            RuntimeException error = thrown;
            if (attempt.apart == null) {
                long pause = pauseAfter(attempt, error);
                Futures.await(() -> Scheduler.sleep(pause));
            } else {
                Futures.await(() -> requireTogether(attempt, error));
            }
        }
    }

    <R> CompletableFuture<R> runAsync(Function<Scope, CompletionStage<R>> function) {
        CompletableFuture<List<R>> boxed = Futures.repeat(() -> {
            Attempt attempt = new Attempt();
            CompletableFuture<R> body = Futures.compose(attempt.begin(), inner -> limited(function.apply(inner)));
            CompletableFuture<R> committed =
                    Futures.compose(body, result -> Futures.map(attempt.commit(), ignored -> result));
            return Futures.handle(committed, (result, error) -> {
                attempt.release();
                if (error == null) {
                    return Futures.done(Optional.of(Collections.singletonList(result)));
                }
                CompletableFuture<Void> ready = attempt.apart == null
                        ? Scheduler.sleep(pauseAfter(attempt, error)) : requireTogether(attempt, error);
                return Futures.map(ready, ignored -> Optional.empty());
            });
        });
        return Futures.map(boxed, list -> list.get(0));
    }

    /** The stage may wait for something other than a statement, which no other timer covers. */
    private <R> CompletableFuture<R> limited(CompletionStage<R> stage) {
        CompletableFuture<R> copy = Arguments.present("the result of the function", stage).toCompletableFuture().copy();
        Scheduler.limit(copy, deadline, () -> copy.completeExceptionally(timeout()));
        return copy;
    }

    private static NexaException timeout() {
        return new NexaTimeoutException("the transaction timed out, and has not committed");
    }

    /**
     * Returns the pause before the next attempt, or throws. The attempt's own failure decides,
     * because the function may have replaced it with an exception of its own.
     */
    private long pauseAfter(Attempt attempt, Throwable thrown) {
        if (!(attempt.failure() instanceof NexaException error) || !attempt.isRetryable(error)) {
            throw Futures.unchecked(thrown);
        }
        if (error.details().get("retry") instanceof byte[] token) {
            retryToken = token;
            retrySession = attempt.opening.session;
        }
        preference = attempt.opening.preference;
        long pause = Router.isMoved(error)
                ? Retry.backoff(++moves, 10, 250) : Retry.backoff(++attempts, 1, 50) + Retry.requestedPause(error);
        if (Scheduler.now() + pause + ATTEMPT_MILLIS_MIN >= deadline) {
            throw error;
        }
        return pause;
    }

    /** Both databases of an attempt may have moved, while the client has heard of only one. */
    private CompletableFuture<Void> requireTogether(Attempt attempt, Throwable thrown) {
        Scope limited = scope.withTimeout(Scheduler.remaining(deadline));
        return Futures.compose(limited.areTogether(attempt.database, attempt.apart),
                areTogether -> areTogether ? Futures.done(null) : Futures.failed(thrown));
    }

    private Call<Frame> call(RequestType type, Document fields) {
        return call(type, fields, Call.Sender.SINGLE);
    }

    private Call<Frame> call(RequestType type, Document fields, Call.Sender<Frame> sender) {
        Call<Frame> call = new Call<>(session, scope.settings(), new Request(type, fields), sender);
        call.deadline = deadline;
        return call;
    }

    /** One run of the function. Its first fatal error is kept, even if the function catches it. */
    final class Attempt {
        private final long number = session.counter.incrementAndGet();
        private final Call<Frame> opening;
        /** The database of the first statement. */
        private volatile String database;
        /** The database of a statement that was not sent because it seems to be elsewhere. */
        private volatile String apart;
        // Guarded by this.
        /** The statements that wait for a deferred BEGIN, in order; null if none has to. */
        private Queue<CompletableFuture<Void>> queued;
        private final Set<CursorExchange> cursors = new HashSet<>();
        private Throwable failure;
        private int running;
        private boolean hasWrites;
        private boolean hasEnded;
        private boolean isCommitting;
        private boolean isCommitted;

        Attempt() {
            Document fields = Document.of("txn", number);
            if (isReadOnly) {
                // A former leader would otherwise serve a stale snapshot.
                fields.append("read_only", true).append("require_leader", preference == ReadPreference.PRIMARY);
            }
            opening = call(RequestType.BEGIN, fields, this::prepareBegin);
            opening.retries = false;
            opening.moves = moves;
            opening.preference = preference;
        }

        private Exchange<Frame> prepareBegin(Request request, ServerInfo node, Map<String, Object> extra, int flags) {
            if (retrySession == opening.session) {
                extra.put("retry", retryToken);
            }
            return Call.Sender.SINGLE.prepare(request, node, extra, flags);
        }

        CompletableFuture<Scope> begin() {
            Scope inner = new Scope(session, scope.database(), scope.settings(), this);
            if (!session.router.hasMoves()) {
                return Futures.map(fatal(opening.start()), ignored -> inner);
            }
            synchronized (this) {
                queued = new ArrayDeque<>();
            }
            return Futures.done(inner);
        }

        /** Sends a statement, after BEGIN if that was deferred. */
        private <R> CompletableFuture<R> enter(Call<R> call) {
            CompletableFuture<Void> turn = null;
            boolean isFirst;
            synchronized (this) {
                checkHealthy();
                isFirst = database == null;
                database = !isFirst ? database : call.database == null ? scope.database() : call.database;
                if (queued != null) {
                    turn = new CompletableFuture<>();
                    queued.add(turn);
                }
            }
            if (turn == null) {
                return send(call);
            }
            CompletableFuture<R> statement = Futures.compose(turn, ignored -> send(call));
            if (isFirst) {
                opening.database = database;
                fatal(opening.start()).whenComplete((frame, error) -> admit(error));
            }
            return statement;
        }

        private void admit(Throwable error) {
            while (true) {
                CompletableFuture<Void> turn;
                boolean isOver;
                synchronized (this) {
                    isOver = hasEnded;
                    turn = queued.poll();
                    if (turn == null) {
                        queued = null;
                        // The ABORT of an earlier release may have preceded BEGIN.
                        if (isOver && !isCommitting) {
                            abort();
                        }
                        return;
                    }
                }
                Futures.settle(turn, null, isOver ? new ClosedException("the transaction has ended") : error);
            }
        }

        private <R> CompletableFuture<R> send(Call<R> call) {
            Session cluster = opening.session;
            // Without a directory, only the configured cluster redirects every name. Another would create it.
            if (cluster != session && call.database != null && !call.database.equals(database)
                    && session.router.ownerOf(call.database) != cluster && !cluster.topology.hasDirectory()) {
                NexaException error = spanning(call.database);
                synchronized (this) {
                    apart = failure == null ? call.database : apart;
                    report(error, true);
                }
                throw error;
            }
            call.session = cluster;
            call.connection = opening.connection;
            return call.start();
        }

        private NexaException spanning(Object other) {
            return new ServerException("UNSUPPORTED", "a transaction cannot span clusters: '" + database + "' and '"
                    + other + "' are on different ones", Map.of());
        }

        private <R> CompletableFuture<R> fatal(CompletableFuture<R> step) {
            return Futures.handle(step, (value, error) -> {
                report(error, true);
                return step;
            });
        }

        /** Runs a statement. {@code builder} encodes it, so its errors count as the statement's. */
        <R> CompletableFuture<R> run(RequestType type, Supplier<Call<R>> builder) {
            synchronized (this) {
                if (hasEnded) {
                    throw new ClosedException("the transaction has ended");
                }
                checkHealthy();
                hasWrites |= type.isWrite();
                running++;
            }
            CompletableFuture<R> statement = Futures.call(() -> {
                Call<R> call = builder.get();
                call.transaction = number;
                call.retries = false;
                call.deadline = Math.min(call.deadline, deadline);
                return enter(call);
            });
            return Futures.handle(statement, (value, error) -> {
                NexaException spans = Router.isMoved(error) && !Router.isMoved(error, database)
                        ? spanning(((NexaException) error).details().get("database")) : null;
                synchronized (this) {
                    report(spans == null ? error : spans, type.isWrite() || spans != null);
                    running--;
                    if (value instanceof CursorExchange cursor) {
                        cursors.add(cursor);
                    }
                }
                return spans == null ? statement : Futures.failed(spans);
            });
        }

        /**
         * Runs a write of several steps as one statement: the attempt cannot commit while it is
         * running, nor after it has failed.
         */
        <R> CompletableFuture<R> hold(Supplier<CompletableFuture<R>> write) {
            synchronized (this) {
                if (hasEnded) {
                    return Futures.failed(new ClosedException("the transaction has ended"));
                }
                running++;
            }
            CompletableFuture<R> outcome = Futures.call(write);
            return Futures.handle(outcome, (value, error) -> {
                synchronized (this) {
                    report(error, true);
                    running--;
                }
                return outcome;
            });
        }

        /**
         * Records an error if it ends the attempt. A read may fail on its own; a write may not.
         * Once COMMIT may be sent, a cursor's error must not cause a retry, which could commit twice.
         */
        synchronized void report(Throwable error, boolean isFatal) {
            if (failure == null && (isFatal || !hasEnded && error instanceof NexaException e && isRetryable(e))) {
                failure = error;
            }
        }

        synchronized Throwable failure() {
            return failure;
        }

        boolean isRetryable(NexaException error) {
            return switch (error.code()) {
                case "TRANSACTION_CONFLICT", "TRANSACTION_LOST", "STALE_READ", "OVERLOADED", "MOVED" -> true;
                case "TOKEN_LOST" -> opening.followsRead;
                default -> error instanceof ConnectionException
                        || opening.connection != null && Retry.isRedirect(error, session.options.hasCredentials());
            };
        }

        private void checkHealthy() {
            if (failure instanceof NexaException error && isRetryable(error)) {
                throw error;
            } else if (failure != null) {
                throw aborted("an earlier statement failed: " + failure);
            }
        }

        private NexaException aborted(String reason) {
            return new TransactionAbortedException(
                    "TRANSACTION_ABORTED", "the transaction was aborted because " + reason, Map.of());
        }

        CompletableFuture<Void> commit() {
            Call<Frame> commit = call(RequestType.COMMIT, Document.of("txn", number));
            synchronized (this) {
                hasEnded = true;
                checkHealthy();
                if (running > 0) {
                    throw aborted("its function returned while statements were running");
                } else if (Scheduler.now() >= deadline) {
                    throw timeout();
                } else if (opening.connection == null) {
                    return Futures.done(null);
                }
                isCommitting = true;
                commit.isWrite = hasWrites;
            }
            commit.opId = commit.isWrite ? session.newOpId() : null;
            commit.retries = false;
            commit.session = opening.session;
            commit.connection = opening.connection;
            // The token of a follower's snapshot keeps later reads from going back in time.
            commit.preference = commit.isWrite ? ReadPreference.PRIMARY : opening.preference;
            CompletableFuture<Frame> sent = commit.start();
            CompletableFuture<Frame> outcome = Futures.handle(sent,
                    (frame, error) -> error instanceof NexaException && commit.isInDoubt() ? resolve(commit) : sent);
            return Futures.map(fatal(outcome), ignored -> {
                synchronized (this) {
                    isCommitted = true;
                }
                return null;
            });
        }

        /** Asks the leader about a COMMIT until it has committed or is TRANSACTION_LOST. */
        private CompletableFuture<Frame> resolve(Call<Frame> commit) {
            return Futures.repeat(() -> {
                Call<Frame> call = call(RequestType.COMMIT, new Document());
                call.resume(commit);
                return Futures.handle(call.start(), (frame, error) -> {
                    if (!(error instanceof NexaException known) || error instanceof TransactionLostException) {
                        return error == null ? Futures.done(Optional.of(frame)) : Futures.failed(error);
                    }
                    long pause = Retry.backoff(++attempts, 10, 250);
                    if (Scheduler.now() + pause >= deadline || session.topology.isClosed()
                            || !commit.isRemembered(commit.connection.info)) {
                        throw known instanceof UnknownOutcomeException ? known : new UnknownOutcomeException(known);
                    }
                    return Futures.map(Scheduler.sleep(pause), ignored -> Optional.empty());
                });
            });
        }

        /** Ends the attempt: closes its cursors, and aborts it unless it has committed. */
        void release() {
            List<CursorExchange> open;
            synchronized (this) {
                hasEnded = true;
                open = List.copyOf(cursors);
                abort();
            }
            open.forEach(cursor -> cursor.close("the transaction of this cursor has ended"));
        }

        private void abort() {
            if (!isCommitted && opening.connection != null) {
                opening.connection.post(RequestType.ABORT, Map.of("txn", number));
            }
        }
    }
}
