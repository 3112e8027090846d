package io.nexadb;

import io.nexadb.errors.CancelledException;
import io.nexadb.errors.NexaException;
import io.nexadb.errors.ServerException;
import io.nexadb.errors.ValidationException;
import io.nexadb.options.ReadPreference;
import java.util.EnumSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/**
 * The context of a handle: its client, database, settings and transaction.
 *
 * @param transaction the attempt of a transaction, or null
 */
record Scope(Session session, String database, Settings settings, Transaction.Attempt transaction) {
    /** Requests that concern the configured cluster, whatever the database of their handle. */
    private static final Set<RequestType> CLUSTER_WIDE = EnumSet.of(
            RequestType.LIST_DATABASES, RequestType.CREATE_USER, RequestType.ALTER_USER, RequestType.DELETE_USER,
            RequestType.CHANGE_PASSWORD);
    private static final Set<String> LOCATING = Set.of("NO_SUCH_DATABASE", "FORBIDDEN");
    /** How often a request that names two databases follows the first. */
    private static final int MOVES_MAX = 8;

    Scope withDatabase(String name) {
        return new Scope(session, Arguments.name("database", name), settings, transaction);
    }

    Scope withTimeout(long millis) {
        return new Scope(session, database, settings.withTimeout(millis), transaction);
    }

    /** Changes a setting that a transaction has only as a whole. */
    Scope with(String what, Object value, UnaryOperator<Settings> change) {
        Arguments.present(what, value);
        if (transaction != null) {
            throw new ValidationException("the " + what + " cannot be set inside a transaction");
        }
        return new Scope(session, database, change.apply(settings), null);
    }

    /** The refusal of something that would have written is a failed write. */
    void requireNoTransaction(String what, boolean isWrite) {
        if (transaction != null) {
            ServerException error =
                    new ServerException("UNSUPPORTED", what + " cannot be part of a transaction", Map.of());
            transaction.report(error, isWrite);
            throw error;
        }
    }

    /** Runs a write that can fail between or after its requests. Any failure aborts a transaction. */
    <R> CompletableFuture<R> hold(Supplier<CompletableFuture<R>> write) {
        return transaction == null ? Futures.call(write) : transaction.hold(write);
    }

    /**
     * Blocks for an operation. A write that the calling thread may not start, for example because it
     * is interrupted, never reaches its transaction, which is told here that it has failed.
     */
    <R> R await(boolean isWrite, Supplier<CompletableFuture<R>> operation) {
        try {
            return Futures.await(operation);
        } catch (CancelledException | IllegalStateException e) {
            if (transaction != null) {
                transaction.report(e, isWrite);
            }
            throw e;
        }
    }

    <R> CompletableFuture<R> run(RequestType type, Supplier<Document> fields, Function<Frame, R> decode) {
        return Futures.map(start(type, fields, Call.Sender.SINGLE), decode);
    }

    /** Builds and starts a request. An invalid argument fails the future, like any other error. */
    <R> CompletableFuture<R> start(RequestType type, Supplier<Document> fields, Call.Sender<R> sender) {
        return start(type, fields, sender, null);
    }

    /** Requests with the same {@code affinity} use one connection of the pool. */
    <R> CompletableFuture<R> start(
            RequestType type, Supplier<Document> fields, Call.Sender<R> sender, AtomicReference<Connection> affinity) {
        Supplier<Call<R>> call = () -> {
            Document all = fields.get();
            IgnoredOptions.check(type, all);
            // Where the field is required, or absent means all databases, it has no default.
            boolean isScoped = type.access != RequestType.Access.NONE || all.containsKey("collection");
            if (isScoped && !database.equals(session.database) && !type.required.contains("database")) {
                all.putIfAbsent("database", database);
            }
            Call<R> built = new Call<>(session, settings, new Request(type, all), sender);
            built.affinity = affinity;
            if (!CLUSTER_WIDE.contains(type)) {
                built.database = all.get("database") instanceof String named ? named : isScoped ? database : null;
            }
            if (type == RequestType.RENAME_COLLECTION || type == RequestType.RENAME_DATABASE) {
                Object to = all.get(type == RequestType.RENAME_DATABASE ? "to" : "to_database");
                built.otherDatabase = to instanceof String name && !name.equals(built.database) ? name : null;
            }
            return built;
        };
        return Futures.call(() -> transaction == null ? start(call.get()) : transaction.run(type, call));
    }

    private <R> CompletableFuture<R> start(Call<R> call) {
        return call.otherDatabase == null ? call.start() : startIfTogether(call, MOVES_MAX);
    }

    /**
     * Starts a request that names two databases. Without a directory, only the configured cluster
     * redirects every name; another would create the second database.
     */
    private <R> CompletableFuture<R> startIfTogether(Call<R> call, int movesLeft) {
        boolean isHome = session.router.ownerOf(call.database) == session;
        return Futures.compose(isHome ? Futures.done(true) : areTogether(call.database, call.otherDatabase), yes -> {
            if (!yes) {
                throw new ServerException("MOVED", "the databases '" + call.database + "' and '" + call.otherDatabase
                        + "' are on different clusters", Map.of("database", call.database));
            }
            CompletableFuture<R> sent = call.duplicate().start();
            return Futures.handle(sent, (value, error) -> movesLeft > 0 && Router.isMoved(error, call.database)
                    ? startIfTogether(call, movesLeft - 1) : sent);
        });
    }

    /** Asks whether one cluster has both databases, or has a directory and checks that itself. */
    CompletableFuture<Boolean> areTogether(String first, String second) {
        return Futures.compose(locate(first), one -> one.topology.hasDirectory()
                ? Futures.done(true) : isOn(one, first, second));
    }

    private CompletableFuture<Boolean> isOn(Session one, String first, String second) {
        return Futures.compose(locate(second), other -> {
            if (one == other || other != session) {
                return Futures.done(one == other);
            }
            // A redirect may have named the configured cluster by other addresses.
            session.router.forget(first, one);
            return Futures.map(locate(first), again -> again == session);
        });
    }

    /** Returns the owner of a database. A refusal also comes from the owner. */
    private CompletableFuture<Session> locate(String name) {
        Call<Frame> call = new Call<>(session, settings.with(ReadPreference.PRIMARY_PREFERRED),
                new Request(RequestType.LIST_COLLECTIONS, Map.of("database", name)), Call.Sender.SINGLE);
        call.database = name;
        return Futures.handle(call.start(), (frame, error) ->
                error == null || error instanceof NexaException known && LOCATING.contains(known.code())
                        ? Futures.done(call.session) : Futures.failed(error));
    }
}
