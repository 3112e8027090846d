package io.nexadb;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import io.nexadb.errors.BatchWriteException;
import io.nexadb.errors.BulkWriteException;
import io.nexadb.errors.NexaException;
import io.nexadb.options.AlterCollectionOptions;
import io.nexadb.options.BatchWriteOptions;
import io.nexadb.options.ChangeType;
import io.nexadb.options.CreateIndexOptions;
import io.nexadb.options.DeleteByFilterOptions;
import io.nexadb.options.Metric;
import io.nexadb.options.Options;
import io.nexadb.options.QueryOptions;
import io.nexadb.options.Sort;
import io.nexadb.options.SubscribeChangesOptions;
import io.nexadb.options.TextSearchOptions;
import io.nexadb.options.UpdateByFilterOptions;
import io.nexadb.options.UpdateOptions;
import io.nexadb.options.VectorIndex;
import io.nexadb.options.VectorSearchOptions;
import java.io.IOException;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.AfterClass;
import org.junit.BeforeClass;
import org.junit.Test;
import org.junit.runner.RunWith;
import org.junit.runners.Parameterized;

/** Runs cases.json through the blocking API, which wraps the asynchronous one. */
@RunWith(Parameterized.class)
public class ConformanceTest {
    private static NexaClient client;

    private final Notation notation = new Notation();
    private final Document testCase;

    public ConformanceTest(String name, Document testCase) {
        this.testCase = testCase;
    }

    @Parameterized.Parameters(name = "{0}")
    public static List<Object[]> cases() throws IOException {
        return Support.cases("cases.json", "name");
    }

    @BeforeClass
    public static void connect() {
        // A new change stream begins after the last write that is on disk.
        client = NexaClient.create(TestNode.shared().uri() + "?durability=disk");
    }

    @AfterClass
    public static void close() {
        client.close();
    }

    @Test
    public void conforms() {
        runSteps(client.database(), testCase);
    }

    private Object runSteps(NexaDatabase db, Document parent) {
        for (Document raw : Support.documents(parent.get("steps"))) {
            Document step = raw.containsKey("steps") ? raw : (Document) notation.expand(raw);
            if (step.get("error") instanceof Document expected) {
                NexaException error = assertThrows(raw.toString(), NexaException.class, () -> run(db, step));
                assertEquals(error.toString(), expected.getOrDefault("kind", Support.kind(error)), Support.kind(error));
                assertEquals(expected.getOrDefault("code", error.code()), error.code());
                assertTrue(error.toString(),
                        error.getMessage().contains((String) expected.getOrDefault("mentions", "")));
                if (expected.containsKey("result")) {
                    Object partial = error instanceof BatchWriteException batch
                            ? fields(batch.result()) : counts(((BulkWriteException) error).result());
                    assertTrue(raw + " failed with " + partial, Notation.matches(expected.get("result"), partial));
                }
                continue;
            }
            Object outcome = run(db, step);
            Object result = outcome instanceof Optional<?> optional ? optional.orElse(null) : outcome;
            if (step.containsKey("expect") && !Notation.matches(step.get("expect"), result)) {
                throw new AssertionError(raw + " returned " + result);
            }
            if (step.get("save") instanceof String name) {
                notation.saved.put(name, step.containsKey("path") ? ((Document) result).get(step.get("path")) : result);
            }
        }
        return null;
    }

    private Object run(NexaDatabase db, Document step) {
        String op = step.get("op", String.class);
        switch (op) {
            case "ping":
                db.ping();
                return null;
            case "listCollections":
                return db.listCollections();
            case "hasConsumer":
                return db.listConsumers().stream().anyMatch(each -> each.get("name").equals(step.get("collection")));
            case "dropConsumer":
                return db.dropConsumer(step.get("collection", String.class));
            case "watch":
                return watch(db, step);
            case "repeat":
                IntStream.range(0, step.get("times", int.class)).forEach(i -> runSteps(db, step));
                return null;
            case "withCursors":
                List<Cursor<Document>> held = new ArrayList<>();
                while (held.size() < step.get("count", int.class)) {
                    held.add(db.collection((String) notation.expand(step.get("collection")))
                            .find(new Document(), new QueryOptions().batchSize(1)));
                }
                runSteps(db, step);
                held.forEach(Cursor::close);
                return null;
            case "concurrently":
                IntStream.range(0, step.get("times", int.class))
                        .mapToObj(i -> CompletableFuture.runAsync(
                                () -> runSteps(db, step), task -> new Thread(task).start()))
                        .toList().forEach(CompletableFuture::join);
                return null;
            case "transaction":
                return step.containsKey("readOnly")
                        ? db.readOnlyTransaction(tx -> runSteps(tx, step)) : db.transaction(tx -> runSteps(tx, step));
            default:
                NexaDatabase named = step.get("database") instanceof String name ? db.database(name) : db;
                return run(named.collection(step.get("collection", String.class)), op, step);
        }
    }

    private List<Document> watch(NexaDatabase db, Document step) {
        String name = (String) notation.expand(step.get("collection"));
        Document arguments = new Document(step);
        arguments.replace("consumer", name);
        SubscribeChangesOptions options = fill(new SubscribeChangesOptions(), arguments);
        if (step.containsKey("operations")) {
            options.operations(Frame.list(step.get("operations"),
                    type -> ChangeType.valueOf(type.toString().toUpperCase(Locale.ROOT))));
        }
        List<Document> events = new ArrayList<>();
        try (ChangeStream<Document> changes = db.collection(name).watch(options)) {
            while (step.containsKey("live") && !events.contains(Document.of("operation", "ready"))) {
                events.add(next(changes));
            }
            if (step.containsKey("steps")) {
                runSteps(db, step);
            }
            while (events.size() < step.get("take", int.class)) {
                events.add(next(changes));
            }
            if (step.containsKey("ack")) {
                changes.ack();
            }
        }
        return events;
    }

    static Document next(ChangeStream<Document> changes) {
        ChangeEvent<Document> event = changes.poll(Duration.ofMinutes(2)).orElseThrow();
        Document sizes = new Document();
        event.truncatedArrays().forEach((path, size) -> sizes.put(path, size.longValue()));
        Document fields = Document.of("operation", event.operation()).append("key", event.keyValue())
                .append("document", event.document()).append("before", event.before()).append("cause", event.cause())
                .append("updatedFields", event.updatedFields()).append("removedFields", event.removedFields())
                .append("truncatedArrays", sizes);
        fields.values().removeIf(value -> value == null || value.equals(Map.of()) || value.equals(List.of()));
        return fields;
    }

    static Object run(NexaCollection<Document> c, String op, Document step) {
        Object key = step.get("key");
        Document data = step.get("data", Document.class);
        Document updates = step.get("updates", Document.class);
        Document filter = (Document) step.getOrDefault("filters", Filters.all());
        QueryOptions query = fill(new QueryOptions(), step);
        UpdateByFilterOptions update = fill(new UpdateByFilterOptions(), step);
        DeleteByFilterOptions delete = fill(new DeleteByFilterOptions(), step);
        ReturnDocument version = "after".equals(step.get("return")) ? ReturnDocument.AFTER : ReturnDocument.BEFORE;
        return switch (op) {
            case "create" -> c.create(data);
            case "get" -> c.get(key);
            case "update" -> c.update(key, updates, fill(new UpdateOptions(), step));
            case "delete" -> c.delete(key);
            case "query" -> c.query(filter, query);
            case "find" -> Support.take(c.find(filter, query), (Long) step.getOrDefault("take", Long.MAX_VALUE));
            case "count" -> c.count(filter);
            case "updateOne" -> fields(c.updateOne(filter, updates, update));
            case "updateMany" -> fields(c.updateMany(filter, updates, update));
            case "replaceOne" -> fields(c.replaceOne(filter, data, update));
            case "deleteOne" -> c.deleteOne(filter, delete) ? 1L : 0L;
            case "deleteMany" -> c.deleteMany(filter);
            case "findOneAndUpdate" -> c.findOneAndUpdate(filter, updates, version, update);
            case "findOneAndReplace" -> c.findOneAndReplace(filter, data, version, update);
            case "findOneAndDelete" -> c.findOneAndDelete(filter, delete);
            case "distinct" -> c.distinct(step.get("field", String.class), filter);
            case "pages" -> pages(c, filter, query.limit(step.get("size", long.class)));
            case "batch" -> fields(batch(c, step));
            case "bulk" -> bulk(c, step);
            case "bulkWrite" -> counts(bulkWrite(c, step));
            case "vectorSearch" -> search(c, step).stream().map(Mapper::components).toList();
            case "getMany" -> {
                List<?> keys = (List<?>) step.get("keys");
                yield IntStream.range(0, keys.size()).mapToObj(c.getPipelined(keys)::get).map(Optional::get).toList();
            }
            case "aggregate" -> c.aggregate(Support.documents(step.get("pipeline"))).toList();
            case "textSearch" -> c.textSearch(step.get("text", String.class), new TextSearchOptions());
            case "createIndex" -> c.createIndex(Sort.asc(step.get("field", String.class)));
            case "createVectorIndex" ->
                c.createIndex(Sort.asc("vector"), new CreateIndexOptions().vector(fill(new VectorIndex(), step)));
            case "createCollection" -> {
                c.declare(fill(new AlterCollectionOptions(), step));
                yield null;
            }
            case "dropCollection" -> {
                c.drop();
                yield null;
            }
            default -> throw new AssertionError(step);
        };
    }

    /** Calls each setter that is named like an argument of the step. */
    static <O extends Options> O fill(O options, Document step) {
        for (Method setter : options.getClass().getDeclaredMethods()) {
            Object value = step.get(setter.getName().equals("filter") ? "filters" : setter.getName());
            if (value != null && setter.getParameterTypes()[0] != List.class) {
                try {
                    setter.invoke(options, switch (setter.getName()) {
                        case "sort" -> sort(value);
                        case "metric" -> Metric.valueOf(value.toString().toUpperCase(Locale.ROOT));
                        default -> value;
                    });
                } catch (ReflectiveOperationException e) {
                    throw new AssertionError(e);
                }
            }
        }
        return options;
    }

    private static Sort sort(Object value) {
        if (value instanceof Document map) {
            assertEquals(1, map.size());
            return sort((map.containsValue(-1L) ? "-" : "") + map.keySet().iterator().next());
        }
        return value.toString().startsWith("-") ? Sort.desc(value.toString().substring(1)) : Sort.asc((String) value);
    }

    private static Object fields(Record result) {
        Document fields = Mapper.components(result);
        fields.remove("upsertedId", null);
        return decoded(fields);
    }

    private static Object counts(BulkWriteResult result) {
        return decoded(Document.of("inserted", result.insertedIds().size()).append("matched", result.matched())
                .append("modified", result.modified()).append("deleted", result.deleted())
                .append("errors", result.errors()));
    }

    private static Object decoded(Document fields) {
        byte[] encoded = Encoder.encode(fields, 0);
        return Decoder.decode(encoded, 0, encoded.length);
    }

    private static List<Object> pages(NexaCollection<Document> c, Document filter, QueryOptions options) {
        List<Object> pages = new ArrayList<>();
        byte[] token = null;
        do {
            Page<Document> page = c.page(filter, options, token);
            if (!page.documents().isEmpty()) {
                pages.add(page.documents().stream().map(each -> each.get("_id")).toList());
            }
            token = page.next();
        } while (token != null);
        return pages;
    }

    private static BatchResult batch(NexaCollection<Document> c, Document step) {
        BatchWriteOptions options = fill(new BatchWriteOptions(), step);
        if (step.containsKey("documents")) {
            return c.insertMany(Support.documents(step.get("documents")), options);
        }
        return c.write(writes(step), options);
    }

    private static List<Write> writes(Document step) {
        return Support.documents(step.get("operations")).stream().map(each -> {
            String key = each.get("key", String.class);
            Write write = switch (each.get("op", String.class)) {
                case "create" -> Write.insert(each.get("data"));
                case "put" -> Write.put(key, each.get("data"));
                case "update" -> Write.update(key, each.get("updates", Document.class));
                default -> Write.delete(key);
            };
            write = each.get("upsert") instanceof Boolean upsert ? write.upsert(upsert) : write;
            return each.get("filters") instanceof Document guard ? write.guard(guard) : write;
        }).toList();
    }

    private static BulkWriteResult bulkWrite(NexaCollection<Document> c, Document step) {
        return c.bulkWrite(Support.documents(step.get("operations")).stream().map(each -> {
            Document filter = each.get("filters", Document.class);
            return switch (each.get("op", String.class)) {
                case "insertOne" -> WriteModel.insertOne(each.get("data"));
                case "updateOne" -> WriteModel.updateOne(filter, each.get("updates", Document.class));
                default -> WriteModel.deleteOne(filter);
            };
        }).toList(), !Boolean.FALSE.equals(step.get("ordered")));
    }

    /** It gets a batch size by flushing, because a bulk writer has a fixed one. */
    private static long bulk(NexaCollection<Document> c, Document step) {
        List<Write> writes = step.containsKey("documents")
                ? Support.documents(step.get("documents")).stream().map(Write::insert).toList()
                : Collections.nCopies(step.get("times", int.class), writes(step)).stream()
                        .flatMap(List::stream).toList();
        try (BulkWriter<Document> writer = c.bulkWriter()) {
            for (int i = 0; i < writes.size(); i++) {
                writer.add(writes.get(i));
                if (step.get("batchSize") instanceof Long size && (i + 1) % size == 0) {
                    writer.flush();
                }
            }
            writer.flush();
            return writer.acknowledged();
        }
    }

    private static List<Hit<Document>> search(NexaCollection<Document> c, Document step) {
        VectorSearchOptions options = fill(new VectorSearchOptions(), step);
        return step.get("like") instanceof String key
                ? c.vectorSearchLike(key, options) : c.vectorSearch(step.get("vector", float[].class), options);
    }
}
