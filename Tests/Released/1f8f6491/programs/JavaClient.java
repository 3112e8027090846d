// Documents, search, types, validators and transactions on the Java client: JavaClient.java PORT.
// The node has no users. The program throws where a result is wrong.

import io.nexadb.*;
import io.nexadb.errors.*;
import io.nexadb.options.*;
import java.math.BigDecimal;
import java.util.List;
import java.util.Map;
import java.util.UUID;

public class JavaClient {
    record Ware(@Field("_id") String id, String title, int stock, List<Double> loc, float[] vector) {}

    public static void main(String[] args) {
        try (NexaClient client = NexaClient.create("nexadb://127.0.0.1:" + args[0])) {
            NexaDatabase db = client.database();
            NexaCollection<Ware> wares = db.collection("wares", Ware.class);
            documents(wares);
            search(wares);
            transactions(db, wares);
            types(db);
        }
    }

    static void equal(Object found, Object expected) {
        if (!expected.equals(found)) {
            throw new AssertionError(found + " instead of " + expected);
        }
    }

    static <E extends NexaException> E fails(Class<E> kind, Runnable action) {
        try {
            action.run();
        } catch (NexaException e) {
            return kind.cast(e);
        }
        throw new AssertionError("no " + kind);
    }

    static void documents(NexaCollection<Ware> wares) {
        wares.insertMany(List.of(
                new Ware("mug", "Red mug", 3, List.of(12.5, 41.9), new float[] {1, 0}),
                new Ware("pot", "Blue teapot", 8, List.of(14.5, 40.7), new float[] {0, 1})));
        wares.update("mug", Map.of("$inc", Map.of("stock", 2)));
        equal(wares.async().get("mug").join().orElseThrow().stock(), 5);
        equal(wares.get("cup").isPresent(), false);
        QueryOptions mostFirst = new QueryOptions().sort(Sort.desc("stock"));
        equal(wares.find(Filters.lt("stock", 9), mostFirst).toList().get(0).id(), "pot");
        Document group = Document.of("_id", null).append("total", Map.of("$sum", "$stock"));
        equal(wares.aggregate(List.of(Map.of("$group", group))).toList().get(0).get("total"), 13L);
    }

    static void search(NexaCollection<Ware> wares) {
        Collation caseless = new Collation().locale("en").strength(2);
        wares.createIndex(Sort.asc("title"), new CreateIndexOptions().unique(true).collation(caseless));
        wares.createIndex(Sort.asc("title"), new CreateIndexOptions().text(new TextIndex()));
        wares.createIndex(Sort.asc("stock").thenGeo2dsphere("loc"));
        fails(DuplicateKeyException.class, () -> wares.insert(new Ware("cup", "RED MUG", 0, null, null)));
        equal(wares.count(Map.of("title", "red MUG"), new CountOptions().collation(caseless)), 1L);
        equal(wares.vectorSearch(new float[] {0.9f, 0.1f}, new VectorSearchOptions()).get(0).id(), "mug");
        equal(wares.textSearch("teapots", new TextSearchOptions()).get(0).id(), "pot");
        equal(wares.hybridSearch("mugs", new float[] {1, 0}, new HybridSearchOptions()).get(0).id(), "mug");
        Map<String, ?> near = Map.of("loc", Map.of("$nearSphere", List.of(14, 41)));
        equal(wares.query(near, new QueryOptions()).get(0).id(), "pot");
    }

    static void transactions(NexaDatabase db, NexaCollection<Ware> wares) {
        Runnable order = () -> db.transaction(tx -> {
            tx.collection("wares").update("pot", Map.of("$inc", Map.of("stock", -1)));
            return tx.collection("orders").insert(Document.of("_id", "only"));
        });
        try (ChangeStream<Ware> changes = wares.watch()) {
            order.run();
            equal(changes.next().document().stock(), 7);
        }
        fails(DuplicateKeyException.class, order);
        equal(wares.get("pot").orElseThrow().stock(), 7);
    }

    static void types(NexaDatabase db) {
        NexaCollection<Document> typed = db.collection("typed");
        Document rules = Document.of("$jsonSchema", Document.of("required", List.of("price")));
        typed.declare(new AlterCollectionOptions().validator(rules));
        equal(fails(NexaException.class, () -> typed.insert(new Document())).code(), "BAD_REQUEST");
        BigDecimal price = new BigDecimal("19.90");
        for (Object key : List.of(7L, "7", new UUID(0, 7), new ObjectId("07".repeat(12)))) {
            typed.bulkWrite(List.of(WriteModel.insertOne(Document.of("_id", key).append("price", price))), true);
            Document found = typed.get(key).orElseThrow();
            equal(List.of(found.get("_id"), found.get("price")), List.of(key, price));
        }
        typed.rename("renamed", new RenameCollectionOptions());
        equal(db.collection("renamed").describe().get("validation_level"), "strict");
    }
}
