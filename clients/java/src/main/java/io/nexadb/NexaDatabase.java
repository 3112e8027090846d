package io.nexadb;

import io.nexadb.options.AdvanceConsumerOptions;
import io.nexadb.options.AlterUserOptions;
import io.nexadb.options.CompactOptions;
import io.nexadb.options.CreateConsumerOptions;
import io.nexadb.options.CreateUserOptions;
import io.nexadb.options.DatabaseStatsOptions;
import io.nexadb.options.Limits;
import io.nexadb.options.ReadConcern;
import io.nexadb.options.ReadPreference;
import io.nexadb.options.RenameDatabaseOptions;
import io.nexadb.options.SlowQueriesOptions;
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

    /** Opens a change stream over all collections. */
    public ChangeStream<Document> watch(SubscribeChangesOptions options) {
        return new ChangeStream<>(async.scope.await(false, () -> async.watch(options)));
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

    /** Lists the databases. Returns {@code databases}: Their names. */
    public List<String> listDatabases() {
        return async.scope.await(false, () -> async.listDatabases());
    }

    /** Creates a database. */
    public void create() {
        async.scope.await(true, () -> async.create());
    }

    /** Replaces the limits of a database. */
    public void alter(Limits limits) {
        async.scope.await(true, () -> async.alter(limits));
    }

    /** Renames a database atomically, or swaps two. */
    public void rename(String to) {
        async.scope.await(true, () -> async.rename(to));
    }

    /** Renames a database atomically, or swaps two. */
    public void rename(String to, RenameDatabaseOptions options) {
        async.scope.await(true, () -> async.rename(to, options));
    }

    /** Drops a database with its collections. */
    public void drop() {
        async.scope.await(true, () -> async.drop());
    }

    /**
     * Returns the size of a database. The result has {@code collections_count}, {@code
     * documents_count}, {@code storage_bytes}, {@code disk_bytes}, {@code index_disk_bytes}, {@code
     * estimated_count}, {@code count_is_exact}, {@code largest_collections}, {@code limits}, {@code
     * snapshot_leases}, {@code temporary_bytes}, {@code consumers}, {@code retained_log_bytes}.
     */
    public Document stats() {
        return async.scope.await(false, () -> async.stats());
    }

    /**
     * Returns the size of a database. The result has {@code collections_count}, {@code
     * documents_count}, {@code storage_bytes}, {@code disk_bytes}, {@code index_disk_bytes}, {@code
     * estimated_count}, {@code count_is_exact}, {@code largest_collections}, {@code limits}, {@code
     * snapshot_leases}, {@code temporary_bytes}, {@code consumers}, {@code retained_log_bytes}.
     */
    public Document stats(DatabaseStatsOptions options) {
        return async.scope.await(false, () -> async.stats(options));
    }

    /** Lists the collections of a database. Returns {@code collections}: Their names. */
    public List<String> listCollections() {
        return async.scope.await(false, () -> async.listCollections());
    }

    /**
     * Creates a named consumer unless it exists, and returns its position. The WAL after that is
     * retained for it. Returns {@code resume_token}: Its position, for {@code resume_after} of
     * SUBSCRIBE_CHANGES.
     */
    public byte[] createConsumer(String name) {
        return async.scope.await(true, () -> async.createConsumer(name));
    }

    /**
     * Creates a named consumer unless it exists, and returns its position. The WAL after that is
     * retained for it. Returns {@code resume_token}: Its position, for {@code resume_after} of
     * SUBSCRIBE_CHANGES.
     */
    public byte[] createConsumer(String name, CreateConsumerOptions options) {
        return async.scope.await(true, () -> async.createConsumer(name, options));
    }

    /**
     * Acknowledges the events of a consumer up to a position. An earlier position has no effect.
     * The token of a stream with another scope than the consumer's is {@code CONFLICT}. The result
     * has {@code advanced}, {@code resume_token}.
     */
    public Document advanceConsumer(String name) {
        return async.scope.await(true, () -> async.advanceConsumer(name));
    }

    /**
     * Acknowledges the events of a consumer up to a position. An earlier position has no effect.
     * The token of a stream with another scope than the consumer's is {@code CONFLICT}. The result
     * has {@code advanced}, {@code resume_token}.
     */
    public Document advanceConsumer(String name, AdvanceConsumerOptions options) {
        return async.scope.await(true, () -> async.advanceConsumer(name, options));
    }

    /**
     * Drops a consumer, and releases the WAL that was retained for it. Returns {@code dropped}:
     * False if it did not exist.
     */
    public boolean dropConsumer(String name) {
        return async.scope.await(true, () -> async.dropConsumer(name));
    }

    /**
     * Lists the consumers of a database, with their lag on this node. Returns {@code consumers}: In
     * the order of their names.
     */
    public List<Document> listConsumers() {
        return async.scope.await(false, () -> async.listConsumers());
    }

    /** Creates a user. The result has {@code api_key}, {@code role}. */
    public Document createUser(String username, String password) {
        return async.scope.await(true, () -> async.createUser(username, password));
    }

    /** Creates a user. The result has {@code api_key}, {@code role}. */
    public Document createUser(String username, String password, CreateUserOptions options) {
        return async.scope.await(true, () -> async.createUser(username, password, options));
    }

    /**
     * Changes the given properties of a user atomically. The result has {@code role}, {@code
     * api_key}.
     */
    public Document alterUser(String username, AlterUserOptions options) {
        return async.scope.await(true, () -> async.alterUser(username, options));
    }

    /** Changes a password. Only an admin may change that of another user. */
    public void changePassword(String username, String newPassword) {
        async.scope.await(true, () -> async.changePassword(username, newPassword));
    }

    /** Deletes a user. */
    public void deleteUser(String username) {
        async.scope.await(true, () -> async.deleteUser(username));
    }

    /** Lists the users. Returns {@code users}: The users, by name. */
    public Document listUsers() {
        return async.scope.await(false, () -> async.listUsers());
    }

    /** Returns the node's state and statistics, as {@code nexadb status} prints them. */
    public Document status() {
        return async.scope.await(false, () -> async.status());
    }

    /**
     * Lists the node's running operations. Admins see all operations, other users their own. The
     * result has {@code operations}, {@code truncated}, {@code memory}.
     */
    public Document listOperations() {
        return async.scope.await(false, () -> async.listOperations());
    }

    /**
     * Kills a running operation. It ends with {@code CANCELLED} unless it completes first. For a
     * change of {@code many} documents that error has {@code matched} and {@code modified} (or
     * {@code deleted}) and {@code next}; those changes remain. Killing an index job is {@code
     * BAD_REQUEST}: use DROP_INDEX. Returns {@code killed}: {@code false} if the user sees no such
     * operation.
     */
    public boolean killOperation(long operation) {
        return async.scope.await(true, () -> async.killOperation(operation));
    }

    /**
     * Returns the node's slow-query log. Admins see all entries, other users their own. The result
     * has {@code threshold_ms}, {@code total}, {@code queries}, {@code shapes}.
     */
    public Document slowQueries() {
        return async.scope.await(false, () -> async.slowQueries());
    }

    /**
     * Returns the node's slow-query log. Admins see all entries, other users their own. The result
     * has {@code threshold_ms}, {@code total}, {@code queries}, {@code shapes}.
     */
    public Document slowQueries(SlowQueriesOptions options) {
        return async.scope.await(false, () -> async.slowQueries(options));
    }

    /**
     * Returns the node's request counters by collection, for the databases that the user may read.
     * The result has {@code uptime_seconds}, {@code collections}, {@code databases}.
     */
    public Document collectionLoad() {
        return async.scope.await(false, () -> async.collectionLoad());
    }

    /**
     * Starts a manual compaction, or returns its progress. It covers the whole node unless a
     * database or collection is named, and returns at once. While a compaction runs, a request for
     * the same scope returns it and any other is {@code CONFLICT}. Polling a failed compaction
     * returns its error. KILL_OPERATION cancels it. The result has {@code operation}, {@code
     * state}, {@code done_bytes}, {@code total_bytes}, {@code table_bytes}, {@code log_bytes}.
     */
    public Document compact() {
        return async.scope.await(true, () -> async.compact());
    }

    /**
     * Starts a manual compaction, or returns its progress. It covers the whole node unless a
     * database or collection is named, and returns at once. While a compaction runs, a request for
     * the same scope returns it and any other is {@code CONFLICT}. Polling a failed compaction
     * returns its error. KILL_OPERATION cancels it. The result has {@code operation}, {@code
     * state}, {@code done_bytes}, {@code total_bytes}, {@code table_bytes}, {@code log_bytes}.
     */
    public Document compact(CompactOptions options) {
        return async.scope.await(true, () -> async.compact(options));
    }
}
