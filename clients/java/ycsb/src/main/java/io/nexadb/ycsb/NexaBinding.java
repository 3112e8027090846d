package io.nexadb.ycsb;

import io.nexadb.Document;
import io.nexadb.Filters;
import io.nexadb.NexaClient;
import io.nexadb.NexaDatabase;
import io.nexadb.RequestType;
import io.nexadb.errors.NexaException;
import io.nexadb.options.QueryOptions;
import io.nexadb.options.Sort;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.Vector;
import java.util.function.BooleanSupplier;
import site.ycsb.ByteArrayByteIterator;
import site.ycsb.ByteIterator;
import site.ycsb.DB;
import site.ycsb.DBException;
import site.ycsb.Status;

/**
 * Runs YCSB workloads on NexaDB. YCSB creates an instance for each thread; they share one client.
 */
public final class NexaBinding extends DB {
    private static NexaClient sharedClient;
    private static int instances;

    private NexaDatabase database;

    @Override
    public void init() throws DBException {
        try {
            database = acquire(getProperties().getProperty("nexadb.url", "nexadb://localhost/ycsb")).database();
            database.ping();
        } catch (NexaException e) {
            cleanup();
            throw new DBException(e);
        }
    }

    @Override
    public void cleanup() {
        if (database != null) {
            database = null;
            release();
        }
    }

    private static synchronized NexaClient acquire(String url) {
        if (instances == 0) {
            sharedClient = NexaClient.create(url);
        }
        instances++;
        return sharedClient;
    }

    private static synchronized void release() {
        if (--instances == 0) {
            sharedClient.close();
        }
    }

    @Override
    public Status read(String table, String key, Set<String> fields, Map<String, ByteIterator> result) {
        return run(() -> {
            Optional<Document> document = database.collection(table).get(key);
            document.ifPresent(found -> result.putAll(values(found, fields)));
            return document.isPresent();
        });
    }

    @Override
    public Status scan(String table, String startKey, int count, Set<String> fields,
            Vector<HashMap<String, ByteIterator>> result) {
        QueryOptions options = new QueryOptions().sort(Sort.asc("_id")).limit(count);
        if (fields != null) {
            options.projection(List.copyOf(fields));
        }
        return run(() -> {
            database.collection(table).query(Filters.gte("_id", startKey), options)
                    .forEach(document -> result.add(values(document, fields)));
            return true;
        });
    }

    @Override
    public Status update(String table, String key, Map<String, ByteIterator> values) {
        // Unlike NexaCollection.update, this does not transfer the updated document.
        return run(() -> database.command(RequestType.UPDATE,
                Map.of("collection", table, "key", key, "updates", document(values), "return", "id")) != null);
    }

    @Override
    public Status insert(String table, String key, Map<String, ByteIterator> values) {
        return run(() -> database.collection(table).insert(document(values).append("_id", key)) != null);
    }

    @Override
    public Status delete(String table, String key) {
        return run(() -> database.collection(table).delete(key));
    }

    private static Status run(BooleanSupplier isFound) {
        try {
            return isFound.getAsBoolean() ? Status.OK : Status.NOT_FOUND;
        } catch (NexaException e) {
            System.err.println(e);
            return Status.ERROR;
        }
    }

    private static Document document(Map<String, ByteIterator> values) {
        Document document = new Document();
        values.forEach((name, value) -> document.put(name, value.toArray()));
        return document;
    }

    /** The node's own fields, such as {@code _id}, are not binary and so are left out. */
    private static HashMap<String, ByteIterator> values(Document document, Set<String> fields) {
        HashMap<String, ByteIterator> values = new HashMap<>();
        document.forEach((name, value) -> {
            if (value instanceof byte[] bytes && (fields == null || fields.contains(name))) {
                values.put(name, new ByteArrayByteIterator(bytes));
            }
        });
        return values;
    }
}
