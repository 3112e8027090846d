package io.nexadb;

import io.nexadb.errors.ValidationException;
import io.nexadb.options.ReadConcern;
import io.nexadb.options.ReadPreference;
import io.nexadb.options.SubscribeChangesOptions;
import io.nexadb.options.WriteConcern;
import java.time.Duration;
import java.util.EnumSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * A database whose operations return futures. Immutable and thread-safe. Its collections and
 * transactions inherit its settings.
 */
public final class AsyncDatabase extends DatabaseCalls {
    /** Requests that would corrupt the state of a shared connection. */
    private static final Set<RequestType> RESERVED = EnumSet.of(
            RequestType.CONNECT, RequestType.DISCONNECT, RequestType.BIND, RequestType.CANCEL,
            RequestType.CURSOR_CREDIT, RequestType.SUBSCRIBE_CHANGES, RequestType.UNSUBSCRIBE_CHANGES,
            RequestType.BEGIN, RequestType.COMMIT, RequestType.ABORT);

    AsyncDatabase(Scope scope) {
        super(scope);
    }

    /** Returns the blocking view of this database. */
    public NexaDatabase sync() {
        return new NexaDatabase(this);
    }

    /** Returns the name. */
    public String name() {
        return scope.database();
    }

    /** Returns a collection of untyped documents. The first write creates it. */
    public AsyncCollection<Document> collection(String name) {
        return collection(name, Document.class);
    }

    /** Returns a collection whose documents are records. The first write creates it. */
    public <T> AsyncCollection<T> collection(String name, Class<T> documentType) {
        return new AsyncCollection<>(scope, name, documentType, false);
    }

    /** Returns another database with the same settings, and in the same transaction if any. */
    public AsyncDatabase database(String name) {
        return new AsyncDatabase(scope.withDatabase(name));
    }

    /** Returns a view with another timeout for each operation and its retries. Zero means none. */
    public AsyncDatabase withTimeout(Duration timeout) {
        return new AsyncDatabase(scope.withTimeout(Arguments.millis(timeout)));
    }

    /** Returns a view that reads from other nodes. */
    public AsyncDatabase withReadPreference(ReadPreference preference) {
        return new AsyncDatabase(scope.with("read preference", preference, settings -> settings.with(preference)));
    }

    /** Returns a view with another read concern. */
    public AsyncDatabase withReadConcern(ReadConcern concern) {
        return new AsyncDatabase(scope.with("read concern", concern, settings -> settings.with(concern)));
    }

    /** Returns a view with another write concern. */
    public AsyncDatabase withWriteConcern(WriteConcern concern) {
        return new AsyncDatabase(scope.with("write concern", concern, settings -> settings.with(concern)));
    }

    /**
     * Returns a view whose requests continue a trace, given as a W3C {@code traceparent} header.
     */
    public AsyncDatabase withTraceparent(String header) {
        return new AsyncDatabase(scope.with("traceparent", header, settings -> settings.withTraceparent(header)));
    }

    /** Checks that a node responds. */
    public CompletableFuture<Void> ping() {
        return scope.run(RequestType.PING, Document::new, frame -> null);
    }

    /** Opens a change stream over all collections. */
    public CompletableFuture<AsyncChangeStream<Document>> watch(SubscribeChangesOptions options) {
        return AsyncChangeStream.open(scope, () -> new Document(Arguments.present("options", options).toMap()),
                document -> Frame.expect(document, Document.class));
    }

    /**
     * Sends any request, with the usual routing and retries. The fields are those of the request
     * reference; the client adds the timeout, the concerns and the {@code op_id}. Returns the
     * decoded response, usually a {@link Document}, or null for NOT_FOUND. A batch with a failed
     * write, and a write by filter that stopped early, fail as they do in a collection's methods.
     */
    public CompletableFuture<Object> command(RequestType type, Map<String, ?> fields) {
        if (type == null || RESERVED.contains(type)) {
            return Futures.failed(new ValidationException(type + " cannot be sent as a command"));
        }
        Supplier<CompletableFuture<Object>> request =
                () -> scope.run(type, () -> Arguments.fields(type, fields), frame -> response(type, frame));
        return type.isWrite() ? scope.hold(request) : request.get();
    }

    private Object response(RequestType type, Frame frame) {
        Object value = !frame.isFound() ? null : type == RequestType.CREATE ? frame.created() : frame.value();
        if (type == RequestType.BATCH_WRITE) {
            BatchResult.of(Frame.expect(value, Document.class), scope.transaction() != null);
        } else if (type == RequestType.UPDATE_BY_FILTER || type == RequestType.DELETE_BY_FILTER) {
            ManyWrite.requireDone(Frame.expect(value, Document.class));
        }
        return value;
    }

    /**
     * Runs a function in a serializable transaction, and commits when its stage completes. See
     * {@link NexaDatabase#transaction} for the rules. The function must not block.
     */
    public <R> CompletableFuture<R> transaction(Function<AsyncDatabase, ? extends CompletionStage<R>> function) {
        return transact(false, function);
    }

    /** Runs a function on one snapshot of a node that the read preference selects. */
    public <R> CompletableFuture<R> readOnlyTransaction(
            Function<AsyncDatabase, ? extends CompletionStage<R>> function) {
        return transact(true, function);
    }

    private <R> CompletableFuture<R> transact(
            boolean isReadOnly, Function<AsyncDatabase, ? extends CompletionStage<R>> function) {
        return Futures.call(
                () -> new Transaction(scope, isReadOnly).runAsync(inner -> function.apply(new AsyncDatabase(inner))));
    }
}
