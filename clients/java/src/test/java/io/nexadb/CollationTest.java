package io.nexadb;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;

import io.nexadb.errors.DuplicateKeyException;
import io.nexadb.options.Collation;
import io.nexadb.options.CountOptions;
import io.nexadb.options.CreateIndexOptions;
import io.nexadb.options.DeleteByFilterOptions;
import io.nexadb.options.DistinctOptions;
import io.nexadb.options.MaterializeOptions;
import io.nexadb.options.QueryOptions;
import io.nexadb.options.Sort;
import java.util.List;
import java.util.Map;
import org.junit.Test;

/** Collations of queries, writes and indexes. */
public class CollationTest {
    @Test(timeout = 180_000)
    public void aCollationIgnoresCase() {
        try (NexaClient client = NexaClient.create(TestNode.shared().uri())) {
            NexaCollection<Document> c = client.database().collection(Support.uniqueName());
            Collation caseless = new Collation().locale("en").strength(2);
            c.createIndex(Sort.asc("email"), new CreateIndexOptions().unique(true).collation(caseless));
            c.insert(Document.of("email", "Ann@x"));
            assertThrows(DuplicateKeyException.class, () -> c.insert(Document.of("email", "ann@X")));
            Map<String, ?> filter = Map.of("email", "ANN@X");
            assertEquals(0, c.count(filter));
            assertEquals(1, c.count(filter, new CountOptions().collation(caseless)));
            assertEquals(1, c.query(filter, new QueryOptions().collation(caseless)).size());
            assertEquals(List.of("Ann@x"), c.distinct("email", filter, new DistinctOptions().collation(caseless)));
            List<Map<String, ?>> copy = List.of(Map.of("$match", filter), Map.of("$out", Support.uniqueName()));
            assertEquals(1, c.materialize(copy, new MaterializeOptions().collation(caseless)));
            assertEquals(1, c.deleteMany(filter, new DeleteByFilterOptions().collation(caseless)));
        }
    }
}
