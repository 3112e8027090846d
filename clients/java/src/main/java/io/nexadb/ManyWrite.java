package io.nexadb;

import io.nexadb.errors.IncompleteWriteException;
import io.nexadb.errors.NexaException;
import io.nexadb.errors.NexaTimeoutException;
import io.nexadb.errors.ProtocolException;
import io.nexadb.errors.ServerException;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/**
 * An update or delete of many documents. A node that stops early, for example in a switchover,
 * returns the last key processed, and the next request continues there. One timeout covers all.
 */
final class ManyWrite {
    private final Scope scope;
    private final RequestType type;
    private final long deadline;
    private Document fields;
    private long matched;
    private long modified;
    private Object lastKey;

    private ManyWrite(Scope scope, RequestType type) {
        this.scope = scope;
        this.type = type;
        this.deadline = Scheduler.deadline(scope.settings().timeoutMillis());
    }

    static CompletableFuture<UpdateResult> run(Scope scope, RequestType type, Supplier<Document> arguments) {
        ManyWrite write = new ManyWrite(scope, type);
        return scope.hold(() -> Futures.repeat(() -> write.step(arguments)));
    }

    /** Fails if the response to a single request says that the node stopped early. */
    static void requireDone(Document response) {
        if (Boolean.FALSE.equals(response.get("done"))) {
            UpdateResult part = UpdateResult.of(response);
            throw new IncompleteWriteException(part.matched(), part.modified(), response.get("next"),
                    new ServerException("the node stopped early"));
        }
    }

    private CompletableFuture<Optional<UpdateResult>> step(Supplier<Document> arguments) {
        CompletableFuture<Document> response = scope.withTimeout(Scheduler.remaining(deadline)).run(type, () -> {
            if (fields == null) {
                fields = Request.snapshot(arguments.get().append("many", true));
            }
            if (matched > 0) {
                fields.remove("upsert");
            }
            return lastKey == null ? new Document(fields) : new Document(fields).append("start_after", lastKey);
        }, Frame::document);
        return Futures.handle(response, (result, error) -> {
            if (error != null) {
                throw error instanceof NexaException known ? stopped(known) : Futures.unchecked(error);
            }
            Object upsertedId = add(result);
            if (Boolean.TRUE.equals(result.get("done"))) {
                return Futures.done(Optional.of(new UpdateResult(matched, modified, upsertedId)));
            } else if (!Keys.isKey(result.get("next"))) {
                throw stopped(new ProtocolException("the node stopped a write without returning its position"));
            }
            lastKey = result.get("next");
            if (deadline - Scheduler.now() <= Call.responseMillis(scope.settings().timeoutMillis())) {
                throw stopped(new NexaTimeoutException(type + " timed out"));
            }
            return Futures.done(Optional.empty());
        });
    }

    private Object add(Map<String, Object> progress) {
        UpdateResult part = UpdateResult.of(progress);
        matched += part.matched();
        modified += part.modified();
        return part.upsertedIdValue();
    }

    private NexaException stopped(NexaException error) {
        if (scope.transaction() != null) {
            return error;
        }
        if (Keys.isKey(error.details().get("next"))) {
            Document progress = new Document(error.details());
            progress.putIfAbsent("matched", progress.getOrDefault("modified", progress.get("deleted")));
            add(progress);
            lastKey = progress.get("next");
        }
        return matched == 0 ? error : new IncompleteWriteException(matched, modified, lastKey, error);
    }
}
