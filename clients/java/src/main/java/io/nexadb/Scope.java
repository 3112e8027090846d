package io.nexadb;

import io.nexadb.errors.ServerException;
import io.nexadb.errors.ValidationException;
import java.util.Map;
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

    void requireNoTransaction(String what) {
        if (transaction != null) {
            throw new ServerException("UNSUPPORTED", what + " cannot be part of a transaction", Map.of());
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
            session.ignoredOptions.check(type, all);
            // Where the field is required, or absent means all databases, it has no default.
            boolean isScoped = type.access != RequestType.Access.NONE || all.containsKey("collection");
            if (isScoped && !database.equals(session.database) && !type.required.contains("database")) {
                all.putIfAbsent("database", database);
            }
            Call<R> built = new Call<>(session, settings, new Request(type, all), sender);
            built.affinity = affinity;
            return built;
        };
        return Futures.call(() -> transaction == null ? call.get().start() : transaction.run(type, call));
    }
}
