package io.nexadb;

import io.nexadb.errors.DuplicateKeyException;
import io.nexadb.errors.IncompleteWriteException;
import io.nexadb.options.AggregateOptions;
import io.nexadb.options.AlterCollectionOptions;
import io.nexadb.options.BatchWriteOptions;
import io.nexadb.options.CollectionStatsOptions;
import io.nexadb.options.CountOptions;
import io.nexadb.options.CreateCollectionOptions;
import io.nexadb.options.CreateIndexOptions;
import io.nexadb.options.DeleteByFilterOptions;
import io.nexadb.options.DeleteOptions;
import io.nexadb.options.DistinctOptions;
import io.nexadb.options.HybridSearchOptions;
import io.nexadb.options.ListChannelsOptions;
import io.nexadb.options.MaterializeOptions;
import io.nexadb.options.QueryOptions;
import io.nexadb.options.RenameCollectionOptions;
import io.nexadb.options.Sort;
import io.nexadb.options.SubscribeChangesOptions;
import io.nexadb.options.TextSearchOptions;
import io.nexadb.options.UpdateByFilterOptions;
import io.nexadb.options.UpdateOptions;
import io.nexadb.options.VectorSearchOptions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * A collection whose operations block. Immutable and thread-safe; the requests of concurrent
 * threads are pipelined on shared connections.
 *
 * @param <T> the type of the documents: {@link Document} or a record
 */
public final class NexaCollection<T> {
    private final AsyncCollection<T> async;

    NexaCollection(AsyncCollection<T> async) {
        this.async = async;
    }

    /** Returns the view of this collection whose operations return futures. */
    public AsyncCollection<T> async() {
        return async;
    }

    /** Returns a writer for more documents than fit one batch. */
    public BulkWriter<T> bulkWriter() {
        return async.bulkWriter();
    }

    /** Opens an ingest channel, which is created if it is new, and fences its previous writer. */
    public ChannelWriter<T> channel(String name) {
        return channel(name, ChannelOptions.DEFAULT);
    }

    /** Opens an ingest channel. Its batches have the write concern and the timeout of this view. */
    public ChannelWriter<T> channel(String name, ChannelOptions options) {
        return async.channel(name, options);
    }

    // The rest is generated from AsyncCollection by clients/java/tools/blocking.py. Do not edit.

    /** Returns the name. */
    public String name() {
        return async.name();
    }

    /** Returns a view with another type of documents. */
    public <R> NexaCollection<R> as(Class<R> documentType) {
        return async.as(documentType).sync();
    }

    /** Returns a view whose documents have {@code _rev}. A record with that field always has it. */
    public NexaCollection<T> withRevisions() {
        return async.withRevisions().sync();
    }

    /** Returns a view with another timeout for each operation and its retries. Zero means none. */
    public NexaCollection<T> withTimeout(Duration timeout) {
        return async.withTimeout(timeout).sync();
    }

    /**
     * Inserts a document and returns its key, as text if it is not a string; {@link #create} returns
     * it in its own type. An existing key is a {@link DuplicateKeyException}.
     */
    public String insert(T document) {
        return async.scope.await(true, () -> async.insert(document));
    }

    /** Inserts a document and returns it as stored, with its key and times. */
    public T create(T document) {
        return async.scope.await(true, () -> async.create(document));
    }

    /** Inserts or replaces the document with this key. */
    public void put(Object key, T document) {
        async.scope.await(true, () -> async.put(key, document));
    }

    /**
     * Returns the document with this key. Like all methods by key, it takes an object only as
     * {@code Map.of("_id", object)}, so that a filter in place of a key is an error.
     */
    public Optional<T> get(Object key) {
        return async.scope.await(false, () -> async.get(key));
    }

    /** Returns the documents with these keys, in order, from one snapshot. */
    public List<Optional<T>> getMany(List<?> keys) {
        return async.scope.await(false, () -> async.getMany(keys));
    }

    /**
     * Sends one read for each of up to 10,000 keys in a single write. Unlike {@link #getMany}, the
     * reads share no snapshot and no size limit, and their documents are decoded on access.
     */
    public PipelinedReads<T> getPipelined(List<?> keys) {
        return async.scope.await(false, () -> async.getPipelined(keys));
    }

    /** Sets fields or applies update operators. Returns the result, or nothing if it is missing. */
    public Optional<T> update(Object key, Map<String, ?> updates) {
        return async.scope.await(true, () -> async.update(key, updates));
    }

    /** Sets fields or applies update operators. Returns the result, or nothing if it is missing. */
    public Optional<T> update(Object key, Map<String, ?> updates, UpdateOptions options) {
        return async.scope.await(true, () -> async.update(key, updates, options));
    }

    /** Deletes a document. Returns whether it existed. */
    public boolean delete(Object key) {
        return async.scope.await(true, () -> async.delete(key));
    }

    /** Deletes a document. Returns whether it existed. */
    public boolean delete(Object key, DeleteOptions options) {
        return async.scope.await(true, () -> async.delete(key, options));
    }

    /** Inserts all documents or none. */
    public BatchResult insertMany(List<? extends T> documents) {
        return async.scope.await(true, () -> async.insertMany(documents));
    }

    /**
     * Inserts documents in one request. If it is not atomic, failures end in a
     * {@link io.nexadb.errors.BatchWriteException}, and the other inserts remain.
     */
    public BatchResult insertMany(List<? extends T> documents, BatchWriteOptions options) {
        return async.scope.await(true, () -> async.insertMany(documents, options));
    }

    /** Applies all writes or none. */
    public BatchResult write(List<Write> writes) {
        return async.scope.await(true, () -> async.write(writes));
    }

    /**
     * Applies writes in one request. If it is not atomic, failures end in a
     * {@link io.nexadb.errors.BatchWriteException}, and the other writes remain.
     */
    public BatchResult write(List<Write> writes, BatchWriteOptions options) {
        return async.scope.await(true, () -> async.write(writes, options));
    }

    /** Runs inserts and writes by filter in order, up to the first that fails. */
    public BulkWriteResult bulkWrite(List<WriteModel> models) {
        return async.scope.await(true, () -> async.bulkWrite(models));
    }

    /**
     * Runs inserts and writes by filter, one after the other; unless {@code ordered}, also those
     * after a failure. Failures end in a {@link io.nexadb.errors.BulkWriteException}, and the other
     * writes remain. In a transaction, a failure aborts it. The timeout applies to each request.
     */
    public BulkWriteResult bulkWrite(List<WriteModel> models, boolean ordered) {
        return async.scope.await(true, () -> async.bulkWrite(models, ordered));
    }

    /** Updates the first document that matches, in key order. */
    public UpdateResult updateOne(Map<String, ?> filter, Map<String, ?> updates) {
        return async.scope.await(true, () -> async.updateOne(filter, updates));
    }

    /** Updates the first document that matches. */
    public UpdateResult updateOne(Map<String, ?> filter, Map<String, ?> updates, UpdateByFilterOptions options) {
        return async.scope.await(true, () -> async.updateOne(filter, updates, options));
    }

    /**
     * Updates all documents that match. See {@link IncompleteWriteException} for partial failure.
     */
    public UpdateResult updateMany(Map<String, ?> filter, Map<String, ?> updates) {
        return async.scope.await(true, () -> async.updateMany(filter, updates));
    }

    /**
     * Updates all documents that match. See {@link IncompleteWriteException} for partial failure.
     */
    public UpdateResult updateMany(Map<String, ?> filter, Map<String, ?> updates, UpdateByFilterOptions options) {
        return async.scope.await(true, () -> async.updateMany(filter, updates, options));
    }

    /** Replaces the first document that matches, in key order. */
    public UpdateResult replaceOne(Map<String, ?> filter, T document) {
        return async.scope.await(true, () -> async.replaceOne(filter, document));
    }

    /** Replaces the first document that matches. */
    public UpdateResult replaceOne(Map<String, ?> filter, T document, UpdateByFilterOptions options) {
        return async.scope.await(true, () -> async.replaceOne(filter, document, options));
    }

    /** Deletes the first document that matches, in key order. Returns whether there was one. */
    public boolean deleteOne(Map<String, ?> filter) {
        return async.scope.await(true, () -> async.deleteOne(filter));
    }

    /** Deletes the first document that matches. Returns whether there was one. */
    public boolean deleteOne(Map<String, ?> filter, DeleteByFilterOptions options) {
        return async.scope.await(true, () -> async.deleteOne(filter, options));
    }

    /** Deletes all documents that match, and returns their number. */
    public long deleteMany(Map<String, ?> filter) {
        return async.scope.await(true, () -> async.deleteMany(filter));
    }

    /** Deletes all documents that match, and returns their number. */
    public long deleteMany(Map<String, ?> filter, DeleteByFilterOptions options) {
        return async.scope.await(true, () -> async.deleteMany(filter, options));
    }

    /** Atomically updates the first document that matches, and returns it. */
    public Optional<T> findOneAndUpdate(
            Map<String, ?> filter, Map<String, ?> updates, ReturnDocument version, UpdateByFilterOptions options) {
        return async.scope.await(true, () -> async.findOneAndUpdate(filter, updates, version, options));
    }

    /** Atomically replaces the first document that matches, and returns it. */
    public Optional<T> findOneAndReplace(
            Map<String, ?> filter, T document, ReturnDocument version, UpdateByFilterOptions options) {
        return async.scope.await(true, () -> async.findOneAndReplace(filter, document, version, options));
    }

    /** Atomically deletes the first document that matches, and returns it. */
    public Optional<T> findOneAndDelete(Map<String, ?> filter, DeleteByFilterOptions options) {
        return async.scope.await(true, () -> async.findOneAndDelete(filter, options));
    }

    /** Opens a cursor over the documents that match. */
    public Cursor<T> find(Map<String, ?> filter) {
        return new Cursor<>(async.scope.await(false, () -> async.find(filter)));
    }

    /** Opens a cursor over the documents that match. */
    public Cursor<T> find(Map<String, ?> filter, QueryOptions options) {
        return new Cursor<>(async.scope.await(false, () -> async.find(filter, options)));
    }

    /** Returns the documents that match. A result larger than a frame needs {@link #find}. */
    public List<T> query(Map<String, ?> filter) {
        return async.scope.await(false, () -> async.query(filter));
    }

    /** Returns the documents that match. A result larger than a frame needs {@link #find}. */
    public List<T> query(Map<String, ?> filter, QueryOptions options) {
        return async.scope.await(false, () -> async.query(filter, options));
    }

    /** Returns the first document that matches. */
    public Optional<T> findOne(Map<String, ?> filter) {
        return async.scope.await(false, () -> async.findOne(filter));
    }

    /**
     * Returns a page of {@code limit} documents. {@code token} is null for the first page, and then
     * the previous page's {@link Page#next}.
     */
    public Page<T> page(Map<String, ?> filter, QueryOptions options, byte[] token) {
        return async.scope.await(false, () -> async.page(filter, options, token));
    }

    /** Counts the documents that match. */
    public long count(Map<String, ?> filter) {
        return async.scope.await(false, () -> async.count(filter));
    }

    /** Counts the documents that match, with options. */
    public long count(Map<String, ?> filter, CountOptions options) {
        return async.scope.await(false, () -> async.count(filter, options));
    }

    /** Returns the distinct values of a field in the documents that match, in sort order. */
    public List<Object> distinct(String path, Map<String, ?> filter) {
        return async.scope.await(false, () -> async.distinct(path, filter));
    }

    /** Returns the distinct values of a field in the documents that match, with options. */
    public List<Object> distinct(String path, Map<String, ?> filter, DistinctOptions options) {
        return async.scope.await(false, () -> async.distinct(path, filter, options));
    }

    /** Runs an aggregation pipeline. Build stages whose order of fields matters from documents. */
    public Cursor<Document> aggregate(List<? extends Map<String, ?>> pipeline) {
        return new Cursor<>(async.scope.await(false, () -> async.aggregate(pipeline)));
    }

    /** Runs an aggregation pipeline, and converts its rows to {@link Document} or a record. */
    public <R> Cursor<R> aggregate(
            List<? extends Map<String, ?>> pipeline, Class<R> rowType, AggregateOptions options) {
        return new Cursor<>(async.scope.await(false, () -> async.aggregate(pipeline, rowType, options)));
    }

    /** Runs a pipeline that ends in {@code $out} or {@code $merge}, and returns the number of documents written. */
    public long materialize(List<? extends Map<String, ?>> pipeline) {
        return async.scope.await(true, () -> async.materialize(pipeline));
    }

    /** Runs a pipeline that ends in {@code $out} or {@code $merge}, with options. */
    public long materialize(List<? extends Map<String, ?>> pipeline, MaterializeOptions options) {
        return async.scope.await(true, () -> async.materialize(pipeline, options));
    }

    /** Runs a query, and returns its plan and statistics instead of its documents. */
    public Document explain(Map<String, ?> filter, QueryOptions options) {
        return async.scope.await(false, () -> async.explain(filter, options));
    }

    /** Returns the nearest neighbors of a vector, best first. */
    public List<Hit<T>> vectorSearch(float[] vector, VectorSearchOptions options) {
        return async.scope.await(false, () -> async.vectorSearch(vector, options));
    }

    /** Returns the nearest neighbors of a document's vector, without that document. */
    public List<Hit<T>> vectorSearchLike(Object key, VectorSearchOptions options) {
        return async.scope.await(false, () -> async.vectorSearchLike(key, options));
    }

    /** Returns the best matches of a text query. It needs a text index. */
    public List<Hit<T>> textSearch(String text, TextSearchOptions options) {
        return async.scope.await(false, () -> async.textSearch(text, options));
    }

    /** Fuses the rankings of a text search and a vector search. */
    public List<Hit<T>> hybridSearch(String text, float[] vector, HybridSearchOptions options) {
        return async.scope.await(false, () -> async.hybridSearch(text, vector, options));
    }

    /** Creates an index, waits for its build, and returns its description. */
    public Document createIndex(Sort keys) {
        return async.scope.await(true, () -> async.createIndex(keys));
    }

    /**
     * Creates an index and returns its description. The wait for the build is not limited by the
     * timeout as long as the node responds; cancelling ends the wait, not the build.
     */
    public Document createIndex(Sort keys, CreateIndexOptions options) {
        return async.scope.await(true, () -> async.createIndex(keys, options));
    }

    /** Creates the collection with the options that {@link #alter} takes. */
    public void declare(AlterCollectionOptions options) {
        async.scope.await(true, () -> async.declare(options));
    }

    /** Opens a change stream, which includes every change committed after this call completes. */
    public ChangeStream<T> watch() {
        return new ChangeStream<>(async.scope.await(false, () -> async.watch()));
    }

    /** Opens a change stream, for example with a filter or at the token of an earlier one. */
    public ChangeStream<T> watch(SubscribeChangesOptions options) {
        return new ChangeStream<>(async.scope.await(false, () -> async.watch(options)));
    }

    /** Creates a collection. */
    public void declare() {
        async.scope.await(true, () -> async.declare());
    }

    /** Creates a collection. */
    public void declare(CreateCollectionOptions options) {
        async.scope.await(true, () -> async.declare(options));
    }

    /**
     * Returns the options of a collection. The result has {@code dimensions}, {@code validator},
     * {@code validation_level}, {@code before_images}.
     */
    public Document describe() {
        return async.scope.await(false, () -> async.describe());
    }

    /**
     * Changes the validator or the before-images of a collection. Stored documents are not checked.
     */
    public void alter(AlterCollectionOptions options) {
        async.scope.await(true, () -> async.alter(options));
    }

    /** Renames a collection atomically. It keeps its documents, indexes and validator. */
    public void rename(String to) {
        async.scope.await(true, () -> async.rename(to));
    }

    /** Renames a collection atomically. It keeps its documents, indexes and validator. */
    public void rename(String to, RenameCollectionOptions options) {
        async.scope.await(true, () -> async.rename(to, options));
    }

    /** Drops a collection with its documents. */
    public void drop() {
        async.scope.await(true, () -> async.drop());
    }

    /**
     * Returns the size of a collection. The result has {@code documents_count}, {@code
     * storage_bytes}, {@code disk_bytes}, {@code index_disk_bytes}, {@code estimated_count}, {@code
     * count_is_exact}.
     */
    public Document stats() {
        return async.scope.await(false, () -> async.stats());
    }

    /**
     * Returns the size of a collection. The result has {@code documents_count}, {@code
     * storage_bytes}, {@code disk_bytes}, {@code index_disk_bytes}, {@code estimated_count}, {@code
     * count_is_exact}.
     */
    public Document stats(CollectionStatsOptions options) {
        return async.scope.await(false, () -> async.stats(options));
    }

    /**
     * Returns keys that divide a collection into ranges of similar size, for a parallel scan with
     * filters on {@code _id}. It estimates from the table indexes and does not scan. Ranges can
     * differ by a factor of three, and by more while deleted documents await compaction or if a
     * range is smaller than a table block. Returns {@code points}: At most {@code count - 1} keys
     * in ascending order; none if the collection is empty or missing.
     */
    public List<Object> splitPoints(long count) {
        return async.scope.await(false, () -> async.splitPoints(count));
    }

    /** Sets the TTL of an index on one field, without rebuilding it. */
    public void alterIndex(String name, long expireAfter) {
        async.scope.await(true, () -> async.alterIndex(name, expireAfter));
    }

    /** Drops an index. */
    public void dropIndex(String name) {
        async.scope.await(true, () -> async.dropIndex(name));
    }

    /** Lists the indexes of a collection. Returns {@code indexes}: The indexes. */
    public List<Document> listIndexes() {
        return async.scope.await(false, () -> async.listIndexes());
    }

    /**
     * Drops a channel with its offset, and fences its owner. {@code write_data} suffices for those
     * of the tools. Returns {@code dropped}: False if it did not exist.
     */
    public boolean dropChannel(String name) {
        return async.scope.await(true, () -> async.dropChannel(name));
    }

    /**
     * Lists channels with their offsets, and fences none. Returns {@code channels}: By collection,
     * oldest first, and then by name.
     */
    public List<Document> listChannels() {
        return async.scope.await(false, () -> async.listChannels());
    }

    /**
     * Lists channels with their offsets, and fences none. Returns {@code channels}: By collection,
     * oldest first, and then by name.
     */
    public List<Document> listChannels(ListChannelsOptions options) {
        return async.scope.await(false, () -> async.listChannels(options));
    }
}
