package io.nexadb;

import io.nexadb.errors.DuplicateKeyException;
import io.nexadb.errors.IncompleteWriteException;
import io.nexadb.errors.ServerException;
import io.nexadb.errors.TooLargeException;
import io.nexadb.options.AggregateOptions;
import io.nexadb.options.AlterCollectionOptions;
import io.nexadb.options.BatchWriteOptions;
import io.nexadb.options.CountOptions;
import io.nexadb.options.CreateIndexOptions;
import io.nexadb.options.DeleteByFilterOptions;
import io.nexadb.options.DeleteOptions;
import io.nexadb.options.DistinctOptions;
import io.nexadb.options.HybridSearchOptions;
import io.nexadb.options.MaterializeOptions;
import io.nexadb.options.Options;
import io.nexadb.options.QueryOptions;
import io.nexadb.options.Sort;
import io.nexadb.options.SubscribeChangesOptions;
import io.nexadb.options.TextSearchOptions;
import io.nexadb.options.UpdateByFilterOptions;
import io.nexadb.options.UpdateOptions;
import io.nexadb.options.VectorSearchOptions;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * A collection whose operations return futures. Immutable and thread-safe. Every error, including
 * an invalid argument, fails the future.
 *
 * @param <T> the type of the documents: {@link Document} or a record
 */
public final class AsyncCollection<T> extends CollectionCalls {
    private static final int PIPELINE_KEYS_MAX = 10_000;

    private final String name;
    private final Class<T> type;
    /** Whether {@link #withRevisions} was called; {@link #wantsRevision} also covers the type. */
    private final boolean alwaysWantsRevision;
    private final boolean wantsRevision;

    AsyncCollection(Scope scope, String name, Class<T> type, boolean alwaysWantsRevision) {
        super(scope);
        this.name = Arguments.name("collection", name);
        this.type = Mapper.checkDocumentType(type);
        this.alwaysWantsRevision = alwaysWantsRevision;
        this.wantsRevision = alwaysWantsRevision || Mapper.hasRevision(type);
    }

    /** Returns the blocking view of this collection. */
    public NexaCollection<T> sync() {
        return new NexaCollection<>(this);
    }

    /** Returns the name. */
    public String name() {
        return name;
    }

    /** Returns a view with another type of documents. */
    public <R> AsyncCollection<R> as(Class<R> documentType) {
        return new AsyncCollection<>(scope, name, documentType, alwaysWantsRevision);
    }

    /** Returns a view whose documents have {@code _rev}. A record with that field always has it. */
    public AsyncCollection<T> withRevisions() {
        return new AsyncCollection<>(scope, name, type, true);
    }

    /** Returns a view with another timeout for each operation and its retries. Zero means none. */
    public AsyncCollection<T> withTimeout(Duration timeout) {
        return new AsyncCollection<>(scope.withTimeout(Arguments.millis(timeout)), name, type, alwaysWantsRevision);
    }

    /**
     * Inserts a document and returns its key, as text if it is not a string; {@link #create} returns
     * it in its own type. An existing key is a {@link DuplicateKeyException}.
     */
    public CompletableFuture<String> insert(T document) {
        return scope.run(RequestType.CREATE,
                () -> fields().append("data", newDocument(document)).append("return", "id"),
                frame -> Keys.text(Keys.expect(frame.value())));
    }

    /** Inserts a document and returns it as stored, with its key and times. */
    public CompletableFuture<T> create(T document) {
        return scope.run(RequestType.CREATE,
                () -> (alwaysWantsRevision ? reading() : fields()).append("data", newDocument(document)),
                frame -> convert(frame.created()));
    }

    /** Inserts or replaces the document with this key. */
    public CompletableFuture<Void> put(Object key, T document) {
        return Futures.map(write(List.of(Write.put(key, document))), result -> null);
    }

    /**
     * Returns the document with this key. Like all methods by key, it takes an object only as
     * {@code Map.of("_id", object)}, so that a filter in place of a key is an error.
     */
    public CompletableFuture<Optional<T>> get(Object key) {
        return scope.run(RequestType.READ, () -> reading().append("key", Arguments.key(key)), this::optional);
    }

    /** Returns the documents with these keys, in order, from one snapshot. */
    public CompletableFuture<List<Optional<T>>> getMany(List<?> keys) {
        return scope.run(RequestType.MULTI_READ,
                () -> reading().append("keys", each("keys", keys, Arguments::key)),
                frame -> Frame.list(frame.value(), value -> Optional.ofNullable(value).map(this::convert)));
    }

    /**
     * Sends one read for each of up to 10,000 keys in a single write. Unlike {@link #getMany}, the
     * reads share no snapshot and no size limit, and their documents are decoded on access.
     */
    public CompletableFuture<PipelinedReads<T>> getPipelined(List<?> keys) {
        return Futures.call(() -> {
            if (Arguments.present("keys", keys).size() > PIPELINE_KEYS_MAX) {
                throw new TooLargeException("a pipeline has at most " + PIPELINE_KEYS_MAX + " keys");
            }
            byte[][] encoded = keys.stream().map(Arguments::encodedKey).toArray(byte[][]::new);
            CompletableFuture<Frame[]> responses = encoded.length == 0 ? Futures.done(new Frame[0])
                    : scope.start(RequestType.READ, () -> fields().append("key", ""), (request, node, extra, flags) -> {
                        // A point read is short, and the client's own timer bounds the wait.
                        extra.remove("timeout_ms");
                        if (wantsRevision) {
                            extra.put("rev", true);
                        }
                        if (!scope.database().equals(scope.session().database)) {
                            extra.put("database", scope.database());
                        }
                        return PipelineExchange.of(name, encoded, extra, flags);
                    });
            return Futures.map(responses, frames -> new PipelinedReads<>(frames, this::optional));
        });
    }

    /** Sets fields or applies update operators. Returns the result, or nothing if it is missing. */
    public CompletableFuture<Optional<T>> update(Object key, Map<String, ?> updates) {
        return update(key, updates, new UpdateOptions());
    }

    /** Sets fields or applies update operators. Returns the result, or nothing if it is missing. */
    public CompletableFuture<Optional<T>> update(Object key, Map<String, ?> updates, UpdateOptions options) {
        return scope.run(RequestType.UPDATE,
                () -> reading(options).append("key", Arguments.key(key)).append("updates", updates), this::optional);
    }

    /** Deletes a document. Returns whether it existed. */
    public CompletableFuture<Boolean> delete(Object key) {
        return delete(key, new DeleteOptions());
    }

    /** Deletes a document. Returns whether it existed. */
    public CompletableFuture<Boolean> delete(Object key, DeleteOptions options) {
        return scope.run(RequestType.DELETE, () -> fields(options).append("key", Arguments.key(key)), Frame::isFound);
    }

    /** Inserts all documents or none. */
    public CompletableFuture<BatchResult> insertMany(List<? extends T> documents) {
        return insertMany(documents, new BatchWriteOptions());
    }

    /**
     * Inserts documents in one request. If it is not atomic, failures end in a
     * {@link io.nexadb.errors.BatchWriteException}, and the other inserts remain.
     */
    public CompletableFuture<BatchResult> insertMany(List<? extends T> documents, BatchWriteOptions options) {
        return batch(() -> fields(options).append("documents", each("documents", documents, this::newDocument)));
    }

    /** Applies all writes or none. */
    public CompletableFuture<BatchResult> write(List<Write> writes) {
        return write(writes, new BatchWriteOptions());
    }

    /**
     * Applies writes in one request. If it is not atomic, failures end in a
     * {@link io.nexadb.errors.BatchWriteException}, and the other writes remain.
     */
    public CompletableFuture<BatchResult> write(List<Write> writes, BatchWriteOptions options) {
        return batch(() -> fields(options)
                .append("operations", each("writes", writes, write -> write.toFields(scope.session().isVerbatim))));
    }

    /** Runs inserts and writes by filter in order, up to the first that fails. */
    public CompletableFuture<BulkWriteResult> bulkWrite(List<WriteModel> models) {
        return bulkWrite(models, true);
    }

    /**
     * Runs inserts and writes by filter, one after the other; unless {@code ordered}, also those
     * after a failure. Failures end in a {@link io.nexadb.errors.BulkWriteException}, and the other
     * writes remain. In a transaction, a failure aborts it. The timeout applies to each request.
     */
    public CompletableFuture<BulkWriteResult> bulkWrite(List<WriteModel> models, boolean ordered) {
        return BulkWrite.run(scope, name, type, models, ordered);
    }

    /** Updates the first document that matches, in key order. */
    public CompletableFuture<UpdateResult> updateOne(Map<String, ?> filter, Map<String, ?> updates) {
        return updateOne(filter, updates, new UpdateByFilterOptions());
    }

    /** Updates the first document that matches. */
    public CompletableFuture<UpdateResult> updateOne(
            Map<String, ?> filter, Map<String, ?> updates, UpdateByFilterOptions options) {
        return scope.run(RequestType.UPDATE_BY_FILTER,
                () -> updating(filter, updates, options), frame -> UpdateResult.of(frame.document()));
    }

    /**
     * Updates all documents that match. See {@link IncompleteWriteException} for partial failure.
     */
    public CompletableFuture<UpdateResult> updateMany(Map<String, ?> filter, Map<String, ?> updates) {
        return updateMany(filter, updates, new UpdateByFilterOptions());
    }

    /**
     * Updates all documents that match. See {@link IncompleteWriteException} for partial failure.
     */
    public CompletableFuture<UpdateResult> updateMany(
            Map<String, ?> filter, Map<String, ?> updates, UpdateByFilterOptions options) {
        return ManyWrite.run(scope, RequestType.UPDATE_BY_FILTER, () -> updating(filter, updates, options));
    }

    /** Replaces the first document that matches, in key order. */
    public CompletableFuture<UpdateResult> replaceOne(Map<String, ?> filter, T document) {
        return replaceOne(filter, document, new UpdateByFilterOptions());
    }

    /** Replaces the first document that matches. */
    public CompletableFuture<UpdateResult> replaceOne(
            Map<String, ?> filter, T document, UpdateByFilterOptions options) {
        return scope.run(RequestType.UPDATE_BY_FILTER,
                () -> replacing(filter, document, options),
                frame -> UpdateResult.of(frame.document()));
    }

    /** Deletes the first document that matches, in key order. Returns whether there was one. */
    public CompletableFuture<Boolean> deleteOne(Map<String, ?> filter) {
        return deleteOne(filter, new DeleteByFilterOptions());
    }

    /** Deletes the first document that matches. Returns whether there was one. */
    public CompletableFuture<Boolean> deleteOne(Map<String, ?> filter, DeleteByFilterOptions options) {
        return scope.run(RequestType.DELETE_BY_FILTER,
                () -> matching(filter, options), frame -> UpdateResult.of(frame.document()).modified() > 0);
    }

    /** Deletes all documents that match, and returns their number. */
    public CompletableFuture<Long> deleteMany(Map<String, ?> filter) {
        return deleteMany(filter, new DeleteByFilterOptions());
    }

    /** Deletes all documents that match, and returns their number. */
    public CompletableFuture<Long> deleteMany(Map<String, ?> filter, DeleteByFilterOptions options) {
        return Futures.map(
                ManyWrite.run(scope, RequestType.DELETE_BY_FILTER, () -> matching(filter, options)),
                UpdateResult::modified);
    }

    /** Atomically updates the first document that matches, and returns it. */
    public CompletableFuture<Optional<T>> findOneAndUpdate(
            Map<String, ?> filter, Map<String, ?> updates, ReturnDocument version, UpdateByFilterOptions options) {
        return findAndModify(RequestType.UPDATE_BY_FILTER, version, () -> updating(filter, updates, options));
    }

    /** Atomically replaces the first document that matches, and returns it. */
    public CompletableFuture<Optional<T>> findOneAndReplace(
            Map<String, ?> filter, T document, ReturnDocument version, UpdateByFilterOptions options) {
        return findAndModify(RequestType.UPDATE_BY_FILTER, version,
                () -> replacing(filter, document, options));
    }

    /** Atomically deletes the first document that matches, and returns it. */
    public CompletableFuture<Optional<T>> findOneAndDelete(Map<String, ?> filter, DeleteByFilterOptions options) {
        return findAndModify(RequestType.DELETE_BY_FILTER, ReturnDocument.BEFORE, () -> matching(filter, options));
    }

    /** Opens a cursor over the documents that match. */
    public CompletableFuture<AsyncCursor<T>> find(Map<String, ?> filter) {
        return find(filter, new QueryOptions());
    }

    /** Opens a cursor over the documents that match. */
    public CompletableFuture<AsyncCursor<T>> find(Map<String, ?> filter, QueryOptions options) {
        return cursor(RequestType.QUERY, () -> withRevision(matching(filter, options)), this::convert);
    }

    /** Returns the documents that match. A result larger than a frame needs {@link #find}. */
    public CompletableFuture<List<T>> query(Map<String, ?> filter) {
        return query(filter, new QueryOptions());
    }

    /** Returns the documents that match. A result larger than a frame needs {@link #find}. */
    public CompletableFuture<List<T>> query(Map<String, ?> filter, QueryOptions options) {
        return scope.run(RequestType.QUERY,
                () -> withRevision(matching(filter, options)), frame -> Frame.list(frame.value(), this::convert));
    }

    /** Returns the first document that matches. */
    public CompletableFuture<Optional<T>> findOne(Map<String, ?> filter) {
        return Futures.map(query(filter, new QueryOptions().limit(1)), found -> found.stream().findFirst());
    }

    /**
     * Returns a page of {@code limit} documents. {@code token} is null for the first page, and then
     * the previous page's {@link Page#next}.
     */
    public CompletableFuture<Page<T>> page(Map<String, ?> filter, QueryOptions options, byte[] token) {
        return scope.run(RequestType.QUERY,
                () -> withRevision(matching(filter, options)).append("page", token == null ? true : token), frame -> {
                    Document page = frame.document();
                    return new Page<>(Frame.list(page.get("documents"), this::convert), page.get("next", byte[].class));
                });
    }

    /** Counts the documents that match. */
    public CompletableFuture<Long> count(Map<String, ?> filter) {
        return count(filter, new CountOptions());
    }

    /** Counts the documents that match, with options. */
    public CompletableFuture<Long> count(Map<String, ?> filter, CountOptions options) {
        return scope.run(RequestType.COUNT, () -> matching(filter, options),
                frame -> Frame.expect(frame.document().get("count"), Long.class));
    }

    /** Returns the distinct values of a field in the documents that match, in sort order. */
    public CompletableFuture<List<Object>> distinct(String path, Map<String, ?> filter) {
        return distinct(path, filter, new DistinctOptions());
    }

    /** Returns the distinct values of a field in the documents that match, with options. */
    public CompletableFuture<List<Object>> distinct(String path, Map<String, ?> filter, DistinctOptions options) {
        return scope.run(RequestType.DISTINCT, () -> matching(filter, options).append("field", path),
                frame -> Frame.list(frame.document().get("values"), value -> value));
    }

    /** Runs an aggregation pipeline. Build stages whose order of fields matters from documents. */
    public CompletableFuture<AsyncCursor<Document>> aggregate(List<? extends Map<String, ?>> pipeline) {
        return aggregate(pipeline, Document.class, new AggregateOptions());
    }

    /** Runs an aggregation pipeline, and converts its rows to {@link Document} or a record. */
    public <R> CompletableFuture<AsyncCursor<R>> aggregate(
            List<? extends Map<String, ?>> pipeline, Class<R> rowType, AggregateOptions options) {
        return cursor(RequestType.AGGREGATE, () -> {
            Mapper.checkDocumentType(rowType);
            return fields(options).append("pipeline", pipeline);
        }, row -> Mapper.fromDocument(Frame.expect(row, Document.class), rowType));
    }

    /** Runs a pipeline that ends in {@code $out} or {@code $merge}, and returns the number of documents written. */
    public CompletableFuture<Long> materialize(List<? extends Map<String, ?>> pipeline) {
        return materialize(pipeline, new MaterializeOptions());
    }

    /** Runs a pipeline that ends in {@code $out} or {@code $merge}, with options. */
    public CompletableFuture<Long> materialize(List<? extends Map<String, ?>> pipeline, MaterializeOptions options) {
        return scope.run(RequestType.MATERIALIZE, () -> fields(options).append("pipeline", pipeline),
                frame -> Frame.expect(frame.document().get("count"), Long.class));
    }

    /** Runs a query, and returns its plan and statistics instead of its documents. */
    public CompletableFuture<Document> explain(Map<String, ?> filter, QueryOptions options) {
        return scope.run(RequestType.EXPLAIN, () -> matching(filter, options), Frame::document);
    }

    /** Returns the nearest neighbors of a vector, best first. */
    public CompletableFuture<List<Hit<T>>> vectorSearch(float[] vector, VectorSearchOptions options) {
        return search(RequestType.VECTOR_SEARCH,
                () -> reading(options).append("vector", Arguments.present("vector", vector)));
    }

    /** Returns the nearest neighbors of a document's vector, without that document. */
    public CompletableFuture<List<Hit<T>>> vectorSearchLike(Object key, VectorSearchOptions options) {
        return search(RequestType.VECTOR_SEARCH, () -> reading(options).append("like", Arguments.key(key)));
    }

    /** Returns the best matches of a text query. It needs a text index. */
    public CompletableFuture<List<Hit<T>>> textSearch(String text, TextSearchOptions options) {
        return search(RequestType.TEXT_SEARCH, () -> reading(options).append("text", text));
    }

    /** Fuses the rankings of a text search and a vector search. */
    public CompletableFuture<List<Hit<T>>> hybridSearch(String text, float[] vector, HybridSearchOptions options) {
        return search(RequestType.HYBRID_SEARCH, () -> reading(options).append("text", text).append("vector", vector));
    }

    /** Creates an index, waits for its build, and returns its description. */
    public CompletableFuture<Document> createIndex(Sort keys) {
        return createIndex(keys, new CreateIndexOptions());
    }

    /**
     * Creates an index and returns its description. The wait for the build is not limited by the
     * timeout as long as the node responds; cancelling ends the wait, not the build.
     */
    public CompletableFuture<Document> createIndex(Sort keys, CreateIndexOptions options) {
        return scope.hold(() -> {
            Document fields = fields(options).append("keys", Arguments.present("keys", keys).toPairs());
            boolean waits = !Boolean.FALSE.equals(fields.get("wait"));
            Document encoded = Request.snapshot(fields);
            return Futures.repeat(() -> scope.run(RequestType.CREATE_INDEX, () -> new Document(encoded),
                    frame -> Optional.of(requireUsable(frame.document()))
                            .filter(it -> !waits || !"building".equals(it.get("state")))));
        });
    }

    private static Document requireUsable(Document index) {
        if ("failed".equals(index.get("state"))) {
            throw new ServerException("the build of index " + index.get("name") + " failed: " + index.get("error"));
        }
        return index;
    }

    /** Creates the collection with the options that {@link #alter} takes. */
    public CompletableFuture<Void> declare(AlterCollectionOptions options) {
        return call(RequestType.CREATE_COLLECTION, () -> fields(options), frame -> null);
    }

    /** Opens a change stream, which includes every change committed after this call completes. */
    public CompletableFuture<AsyncChangeStream<T>> watch() {
        return watch(new SubscribeChangesOptions());
    }

    /** Opens a change stream, for example with a filter or at the token of an earlier one. */
    public CompletableFuture<AsyncChangeStream<T>> watch(SubscribeChangesOptions options) {
        if (alwaysWantsRevision) {
            return Futures.failed(
                    IgnoredOptions.error(RequestType.SUBSCRIBE_CHANGES, "withRevisions", "events have no revisions"));
        }
        return AsyncChangeStream.open(scope, () -> fields(options), this::convert);
    }

    ChannelWriter<T> channel(String channel, ChannelOptions options) {
        scope.requireNoTransaction("a channel", true);
        Arguments.present("options", options);
        return new ChannelWriter<>(new ChannelWindow(scope, name, channel), options, scope.session().isVerbatim);
    }

    BulkWriter<T> bulkWriter() {
        scope.requireNoTransaction("a bulk writer", true);
        return new BulkWriter<>(this);
    }

    CompletableFuture<BatchResult> writeEncoded(List<Document> operations) {
        return batch(() -> fields().append("operations", operations));
    }

    private CompletableFuture<BatchResult> batch(Supplier<Document> fields) {
        return scope.hold(() -> scope.run(RequestType.BATCH_WRITE, fields,
                frame -> BatchResult.of(frame.document(), scope.transaction() != null)));
    }

    private CompletableFuture<Optional<T>> findAndModify(
            RequestType request, ReturnDocument version, Supplier<Document> fields) {
        return scope.run(request,
                () -> withRevision(fields.get())
                        .append("return", Arguments.present("version", version).name().toLowerCase(Locale.ROOT)),
                frame -> Optional.ofNullable(frame.document().get("document")).map(this::convert));
    }

    private <R> CompletableFuture<AsyncCursor<R>> cursor(
            RequestType request, Supplier<Document> fields, Function<Object, R> convert) {
        return Futures.map(scope.start(request, () -> fields.get().append("stream", true), CursorExchange::new),
                exchange -> new AsyncCursor<>(exchange, scope, convert));
    }

    private CompletableFuture<List<Hit<T>>> search(RequestType request, Supplier<Document> fields) {
        return scope.run(request, fields, frame -> Frame.list(frame.value(), value -> {
            Document hit = Frame.expect(value, Document.class);
            return new Hit<>(Keys.expect(hit.remove("id")),
                    Frame.expect(hit.remove("score"), Number.class).doubleValue(),
                    convert(hit.remove("document")), hit);
        }));
    }

    @Override
    Document fields() {
        return Document.of("collection", name);
    }

    @Override
    Document fields(Options options) {
        return super.fields(options).append("collection", name);
    }

    private Document reading() {
        return withRevision(fields());
    }

    private Document reading(Options options) {
        return withRevision(fields(options));
    }

    private Document withRevision(Document fields) {
        return wantsRevision ? fields.append("rev", true) : fields;
    }

    private Document matching(Map<String, ?> filter, Options options) {
        Document fields = fields(options).append("filters", Arguments.present("filter", filter));
        Keys.requireOrderInFilter(fields);
        return fields;
    }

    private Document updating(Map<String, ?> filter, Map<String, ?> updates, Options options) {
        return withDefaultKey(matching(filter, options).append("updates", Arguments.present("updates", updates)));
    }

    private Document replacing(Map<String, ?> filter, T document, Options options) {
        return withDefaultKey(matching(filter, options).append("data", Mapper.toDocument(document)));
    }

    private Document withDefaultKey(Document fields) {
        return NewKeys.forUpsert(fields, type, scope.session().isVerbatim);
    }

    private Map<?, ?> newDocument(Object document) {
        return Mapper.toNewDocument(document, scope.session().isVerbatim);
    }

    private static <V> List<Object> each(String what, List<V> values, Function<V, Object> check) {
        return Arguments.present(what, values).stream()
                .map(value -> check.apply(Arguments.present("an element of " + what, value))).toList();
    }

    private T convert(Object value) {
        return Mapper.fromDocument(Frame.expect(value, Document.class), type);
    }

    private Optional<T> optional(Frame frame) {
        return frame.isFound() ? Optional.of(convert(frame.value())) : Optional.empty();
    }
}
