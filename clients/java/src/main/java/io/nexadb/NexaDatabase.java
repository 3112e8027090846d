package io.nexadb;

import io.nexadb.options.CreateConsumerOptions;
import io.nexadb.options.ReadConcern;
import io.nexadb.options.ReadPreference;
import io.nexadb.options.SubscribeChangesOptions;
import io.nexadb.options.WriteConcern;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/**
 * A database whose operations block. Immutable and thread-safe. Its collections and transactions
 * inherit its settings.
 */
public final class NexaDatabase {
    private final AsyncDatabase async;

    NexaDatabase(AsyncDatabase async) {
        this.async = async;
    }

    /** Returns the view of this database whose operations return futures. */
    public AsyncDatabase async() {
        return async;
    }

    /**
     * Runs a function in a serializable transaction, commits, and returns the function's result.
     * Only operations on the function's argument belong to the transaction.
     *
     * <p>After a conflict or a failover the function is run again until the timeout, so it must
     * have no other side effects. An exception aborts the transaction. So does a write that fails,
     * even if the function catches the error.
     */
    public <R> R transaction(Function<NexaDatabase, R> function) {
        return new Transaction(async.scope, false).run(inner -> function.apply(new AsyncDatabase(inner).sync()));
    }

    /** Runs a function on one snapshot of a node that the read preference selects. */
    public <R> R readOnlyTransaction(Function<NexaDatabase, R> function) {
        return new Transaction(async.scope, true).run(inner -> function.apply(new AsyncDatabase(inner).sync()));
    }

    // The rest is generated from AsyncDatabase by clients/java/tools/blocking.py. Do not edit.

    /** Returns the name. */
    public String name() {
        return async.name();
    }

    /** Returns a collection of untyped documents. The first write creates it. */
    public NexaCollection<Document> collection(String name) {
        return async.collection(name).sync();
    }

    /** Returns a collection whose documents are records. The first write creates it. */
    public <T> NexaCollection<T> collection(String name, Class<T> documentType) {
        return async.collection(name, documentType).sync();
    }

    /** Returns another database with the same settings, and in the same transaction if any. */
    public NexaDatabase database(String name) {
        return async.database(name).sync();
    }

    /** Returns a view with another timeout for each operation and its retries. Zero means none. */
    public NexaDatabase withTimeout(Duration timeout) {
        return async.withTimeout(timeout).sync();
    }

    /** Returns a view that reads from other nodes. */
    public NexaDatabase withReadPreference(ReadPreference preference) {
        return async.withReadPreference(preference).sync();
    }

    /** Returns a view with another read concern. */
    public NexaDatabase withReadConcern(ReadConcern concern) {
        return async.withReadConcern(concern).sync();
    }

    /** Returns a view with another write concern. */
    public NexaDatabase withWriteConcern(WriteConcern concern) {
        return async.withWriteConcern(concern).sync();
    }

    /**
     * Returns a view whose requests continue a trace, given as a W3C {@code traceparent} header.
     */
    public NexaDatabase withTraceparent(String header) {
        return async.withTraceparent(header).sync();
    }

    /** Checks that a node responds. */
    public void ping() {
        async.scope.await(false, () -> async.ping());
    }

    /** Returns the state and statistics of a node. */
    public Document status() {
        return async.scope.await(false, () -> async.status());
    }

    /** Returns the names of the collections. */
    public List<String> listCollections() {
        return async.scope.await(false, () -> async.listCollections());
    }

    /** Drops the database with its collections. */
    public void drop() {
        async.scope.await(true, () -> async.drop());
    }

    /** Opens a change stream over all collections. */
    public ChangeStream<Document> watch(SubscribeChangesOptions options) {
        return new ChangeStream<>(async.scope.await(false, () -> async.watch(options)));
    }

    /** Creates a named consumer that starts now, unless it exists. Returns its resume token. */
    public byte[] createConsumer(String name) {
        return async.scope.await(true, () -> async.createConsumer(name));
    }

    /** Creates a named consumer unless it exists. Returns its resume token. */
    public byte[] createConsumer(String name, CreateConsumerOptions options) {
        return async.scope.await(true, () -> async.createConsumer(name, options));
    }

    /** Returns the named consumers with their positions and lag. */
    public List<Document> listConsumers() {
        return async.scope.await(false, () -> async.listConsumers());
    }

    /** Drops a named consumer and releases the log that it retains. Returns whether it existed. */
    public boolean dropConsumer(String name) {
        return async.scope.await(true, () -> async.dropConsumer(name));
    }

    /**
     * Sends any request, with the usual routing and retries. The fields are those of the request
     * reference; the client adds the timeout, the concerns and the {@code op_id}. Returns the
     * decoded response, usually a {@link Document}, or null for NOT_FOUND. A batch with a failed
     * write, and a write by filter that stopped early, fail as they do in a collection's methods.
     */
    public Object command(RequestType type, Map<String, ?> fields) {
        return async.scope.await(type != null && type.isWrite(), () -> async.command(type, fields));
    }
}
