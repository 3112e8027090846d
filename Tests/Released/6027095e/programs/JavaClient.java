// Covered queries, java.time and generated keys on the Java client: JavaClient.java PORT.
// The node has no users. The program throws where a result is wrong.

import io.nexadb.*;
import io.nexadb.options.*;
import java.time.LocalDate;
import java.time.OffsetDateTime;
import java.util.List;
import java.util.Map;

public class JavaClient {
    record Sale(@Field("_id") ObjectId id, int store, LocalDate day, OffsetDateTime at) {}

    public static void main(String[] args) {
        try (NexaClient client = NexaClient.create("nexadb://127.0.0.1:" + args[0] + "/?readConcern=local")) {
            NexaCollection<Sale> sales = client.database().collection("sales", Sale.class);
            OffsetDateTime at = OffsetDateTime.parse("2026-01-02T03:04:05.000000006Z");
            Sale sale = new Sale(ObjectId.generate(), 1, at.toLocalDate(), at);
            sales.insertMany(List.of(sale, new Sale(null, 2, sale.day().plusDays(1), at)));
            equal(sales.get(sale.id()).orElseThrow(), sale);
            equal(sales.count(Map.of("_id", Map.of("$type", "objectId")), new CountOptions()), 2L);
            equal(sales.count(Filters.gt("day", sale.day()), new CountOptions()), 1L);

            sales.createIndex(Sort.asc("store"));
            QueryOptions covered = new QueryOptions().projection(List.of("store")).hint("store_1");
            Document explained = sales.explain(Map.of("store", 1), covered);
            equal(((Map<?, ?>) explained.get("plan")).get("covered"), true);
            equal(explained.get("documents_examined"), 0L);
        }
    }

    static void equal(Object found, Object expected) {
        if (!expected.equals(found)) {
            throw new AssertionError(found + " instead of " + expected);
        }
    }
}
