package io.nexadb;

import io.nexadb.errors.BulkWriteException;
import io.nexadb.errors.IncompleteWriteException;
import io.nexadb.errors.NexaException;
import io.nexadb.errors.ProtocolException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/**
 * A list of inserts and of writes by filter. Consecutive inserts share a request; every other
 * operation is one of its own, which waits for the previous one.
 */
final class BulkWrite {
    private static final int INSERT_COUNT_MAX = 1000;
    private static final int INSERT_BYTES_MAX = 1 << 20;
    /** Errors that concern one operation, after which an unordered list continues. */
    private static final Set<String> OPERATION_ERRORS = Set.of(
            "BAD_FILTER", "BAD_REQUEST", "BAD_UPDATE", "CONFLICT", "DUPLICATE", "NO_SUCH_INDEX", "TOO_LARGE");

    private record Encoded(RequestType type, boolean isMany, Document fields) {
    }

    private final Scope scope;
    private final String collection;
    private final boolean isOrdered;
    private final List<Encoded> operations = new ArrayList<>();
    private final Map<Integer, Object> insertedIds = new TreeMap<>();
    private final Map<Integer, Object> upsertedIds = new TreeMap<>();
    private final List<BatchResult.Failure> errors = new ArrayList<>();
    private long matched;
    private long modified;
    private long deleted;
    private int acknowledged;

    private BulkWrite(Scope scope, String collection, boolean isOrdered) {
        this.scope = scope;
        this.collection = collection;
        this.isOrdered = isOrdered;
    }

    /** Encodes all operations first, so that an invalid one stops the list before any write. */
    static CompletableFuture<BulkWriteResult> run(
            Scope scope, String collection, Class<?> documentType, List<WriteModel> models, boolean isOrdered) {
        // In a transaction the first failure ends the list in any case.
        BulkWrite bulk = new BulkWrite(scope, collection, isOrdered || scope.transaction() != null);
        return scope.hold(() -> {
            for (WriteModel model : Arguments.present("models", models)) {
                boolean isInsert = Arguments.present("an element of models", model).type == RequestType.BATCH_WRITE;
                Document fields = model.encoded(isInsert ? 2 : 1, documentType, scope.session().isVerbatim);
                bulk.operations.add(new Encoded(model.type, model.isMany, fields));
            }
            return Futures.repeat(bulk::step);
        });
    }

    private CompletableFuture<Optional<BulkWriteResult>> step() {
        if (acknowledged < operations.size() && !isStopped()) {
            Encoded next = operations.get(acknowledged);
            return Futures.handle(next.type() == RequestType.BATCH_WRITE ? insert() : change(next), (none, error) -> {
                if (error instanceof NexaException known && acknowledged > 0 && scope.transaction() == null) {
                    throw new BulkWriteException("the writes stopped at operation " + acknowledged, result(), known);
                }
                return error == null ? Futures.done(Optional.empty()) : Futures.failed(error);
            });
        } else if (errors.isEmpty()) {
            return Futures.done(Optional.of(result()));
        }
        BatchResult.Failure first = errors.get(0);
        throw new BulkWriteException(errors.size() + " of the operations failed, first " + first.index(), result(),
                ErrorCodes.exception(first.code(), first.message(), Map.of()));
    }

    private boolean isStopped() {
        return isOrdered && !errors.isEmpty();
    }

    private CompletableFuture<Void> insert() {
        List<Encoder.Raw> documents = new ArrayList<>();
        long bytes = 0;
        for (Encoded each : operations.subList(acknowledged, operations.size())) {
            if (each.type() != RequestType.BATCH_WRITE || documents.size() == INSERT_COUNT_MAX) {
                break;
            }
            Encoder.Raw document = (Encoder.Raw) each.fields().get("data");
            bytes += document.bytes().length;
            if (bytes > INSERT_BYTES_MAX && !documents.isEmpty()) {
                break;
            }
            documents.add(document);
        }
        Supplier<Document> fields = () -> Document.of("collection", collection).append("documents", documents)
                .append("atomic", scope.transaction() != null).append("ordered", isOrdered);
        return scope.run(RequestType.BATCH_WRITE, fields, frame -> {
            addBatch(frame.document().as(BatchResult.class), documents.size());
            return null;
        });
    }

    private void addBatch(BatchResult batch, int count) {
        Iterator<?> ids = batch.idValues().stream().filter(Objects::nonNull).iterator();
        int failures = 0;
        for (int position = 0; position < count && !isStopped(); position++, acknowledged++) {
            if (failures < batch.errors().size() && batch.errors().get(failures).index() == position) {
                BatchResult.Failure failure = batch.errors().get(failures++);
                errors.add(new BatchResult.Failure(acknowledged, failure.code(), failure.message()));
            } else if (ids.hasNext()) {
                insertedIds.put(acknowledged, ids.next());
            } else {
                throw new ProtocolException("the response to a batch lacks an operation");
            }
        }
    }

    /** Fails only with an error that ends the whole list. */
    private CompletableFuture<Void> change(Encoded operation) {
        Supplier<Document> fields = () -> new Document(operation.fields()).append("collection", collection);
        CompletableFuture<UpdateResult> response = operation.isMany() ? ManyWrite.run(scope, operation.type(), fields)
                : scope.run(operation.type(), fields, frame -> UpdateResult.of(frame.document()));
        return Futures.handle(response, (done, error) -> {
            Throwable cause = error;
            if (error instanceof IncompleteWriteException partial) {
                addCounts(operation, partial.matched(), partial.modified());
                cause = partial.getCause();
            }
            if (error == null) {
                addCounts(operation, done.matched(), done.modified());
                if (done.upsertedIdValue() != null) {
                    upsertedIds.put(acknowledged, done.upsertedIdValue());
                }
            } else if (scope.transaction() == null && cause instanceof NexaException known
                    && OPERATION_ERRORS.contains(known.code())) {
                errors.add(new BatchResult.Failure(acknowledged, known.code(), known.getMessage()));
            } else {
                return Futures.failed(error);
            }
            acknowledged++;
            return Futures.done(null);
        });
    }

    private void addCounts(Encoded operation, long matchedCount, long modifiedCount) {
        if (operation.type() == RequestType.DELETE_BY_FILTER) {
            deleted += modifiedCount;
        } else {
            matched += matchedCount;
            modified += modifiedCount;
        }
    }

    private BulkWriteResult result() {
        return new BulkWriteResult(Collections.unmodifiableMap(insertedIds), Collections.unmodifiableMap(upsertedIds),
                matched, modified, deleted, List.copyOf(errors), acknowledged);
    }
}
