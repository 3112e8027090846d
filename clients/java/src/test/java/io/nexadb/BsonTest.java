package io.nexadb;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertNull;

import com.mongodb.MongoClient;
import com.mongodb.client.model.Filters;
import com.mongodb.client.model.Updates;
import io.nexadb.errors.MappingException;
import io.nexadb.errors.ValidationException;
import io.nexadb.options.UpdateByFilterOptions;
import java.math.BigDecimal;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.bson.BsonArray;
import org.bson.BsonBinary;
import org.bson.BsonBoolean;
import org.bson.BsonDateTime;
import org.bson.BsonDecimal128;
import org.bson.BsonDocument;
import org.bson.BsonDouble;
import org.bson.BsonInt32;
import org.bson.BsonInt64;
import org.bson.BsonJavaScript;
import org.bson.BsonMaxKey;
import org.bson.BsonNull;
import org.bson.BsonObjectId;
import org.bson.BsonRegularExpression;
import org.bson.BsonString;
import org.bson.BsonSymbol;
import org.bson.BsonTimestamp;
import org.bson.BsonUndefined;
import org.bson.codecs.pojo.annotations.BsonDiscriminator;
import org.bson.codecs.pojo.annotations.BsonId;
import org.bson.codecs.pojo.annotations.BsonIgnore;
import org.bson.codecs.pojo.annotations.BsonProperty;
import org.bson.conversions.Bson;
import org.bson.types.Binary;
import org.bson.types.Code;
import org.bson.types.Decimal128;
import org.bson.types.MinKey;
import org.bson.types.ObjectId;
import org.junit.After;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** The values, annotations and builders of MongoDB's driver. */
public class BsonTest {
    private static final String OID = "57e193d7a9cc81b4027498b5";

    @Rule
    public final Timeout timeout = Timeout.seconds(180);

    private final NexaClient client = NexaClient.create(TestNode.shared().uri());
    private final NexaCollection<Document> c = client.database().collection(Support.uniqueName());

    record Account(@BsonId ObjectId key, @BsonProperty("holder") String owner, @BsonIgnore Thread session,
            @BsonIgnore int attempts, Decimal128 credit) {
    }

    @BsonDiscriminator
    record Marked(int n) {
    }

    @After
    public void close() {
        client.close();
    }

    private static BsonDocument built(Bson builder) {
        return builder.toBsonDocument(BsonDocument.class, MongoClient.getDefaultCodecRegistry());
    }

    private static void assertStored(String hex, Object... values) {
        for (Object value : values) {
            assertEquals(value.toString(), hex, HexFormat.of().formatHex(Encoder.encode(value, 0)));
        }
    }

    @Test
    public void valuesAreStoredAsTheirTypes() {
        assertStored("c70c61" + OID, new ObjectId(OID), new BsonObjectId(new ObjectId(OID)));
        assertStored("c7146264313238e204" + "00".repeat(12) + "3cb0",
                Decimal128.parse("-12.50"), new BsonDecimal128(Decimal128.parse("-12.50")));
        assertStored("c7146264313238" + "00".repeat(15) + "7c", Decimal128.NaN);
        assertStored("c40107", new Binary(new byte[] {7}), new BsonBinary(new byte[] {7}));
        assertStored("d860" + "00".repeat(16), new Binary((byte) 4, new byte[16]));
        assertStored("d5648007", new Binary((byte) 0x80, new byte[] {7}), new BsonBinary((byte) 0x80, new byte[] {7}));
        assertStored("d6ff00000005", new BsonDateTime(5000));
        assertStored("d66361006973", new BsonRegularExpression("a", "si"));
        assertStored("9607cc80cb3ff8000000000000a161c3c0", new BsonArray(List.of(new BsonInt32(7), new BsonInt64(128),
                new BsonDouble(1.5), new BsonString("a"), BsonBoolean.TRUE, BsonNull.VALUE)));
        assertStored("82a17a01a16102",
                new org.bson.Document("z", 1).append("a", 2), BsonDocument.parse("{z: 1, a: 2}"));
    }

    @Test
    public void valuesWithoutACounterpartAreRefusedByName() {
        for (Object value : List.of(new BsonTimestamp(1, 2), new MinKey(), new BsonMaxKey(), new BsonUndefined(),
                new Code("f"), new BsonJavaScript("f"), new BsonSymbol("s"))) {
            Support.fails(ValidationException.class, "'data.v': a " + value.getClass().getName(),
                    () -> c.insert(Document.of("v", value)));
        }
        Support.fails(ValidationException.class, "toBsonDocument",
                () -> c.count(Map.of("$and", List.of(Filters.eq("a", 1)))));
    }

    @Test
    public void annotationsNameAndHideComponents() {
        NexaCollection<Account> accounts = c.as(Account.class);
        Account given = new Account(null, "Ann", Thread.currentThread(), 3, Decimal128.NEGATIVE_ZERO);
        Account created = accounts.create(given);
        assertEquals(new Account(created.key(), "Ann", null, 0, Decimal128.NEGATIVE_ZERO), created);
        accounts.put(created.key(), created);
        assertEquals(List.of(Optional.of(created)), accounts.getPipelined(List.of(created.key())));
        assertEquals(List.of("_id", "_created_at", "_updated_at", "holder", "credit"),
                List.copyOf(c.get(created.key()).orElseThrow().keySet()));
        accounts.updateOne(Map.of("holder", "Bo"), Map.of("credit", 7), new UpdateByFilterOptions().upsert(true));
        assertEquals(new Decimal128(7), accounts.findOne(Map.of("holder", "Bo")).orElseThrow().credit());

        Support.fails(ValidationException.class, "@BsonDiscriminator", () -> c.as(Marked.class));
        record Wrapped(BsonString text) {
        }
        Support.fails(ValidationException.class, "org.bson.BsonString", () -> c.as(Wrapped.class));
    }

    @Test
    public void aDocumentIsReadWithTheLibrarysValuesAndWrittenBackUnchanged() {
        NexaCollection<org.bson.Document> documents = c.as(org.bson.Document.class);
        org.bson.Document key = new org.bson.Document("z", new ObjectId(OID)).append("a", 1L);
        List<Object> values = List.of(Decimal128.NaN, Decimal128.parse("1.50"), new Binary((byte) 3, new byte[16]),
                new UUID(1, 2), new org.bson.Document("ref", new ObjectId(OID)));
        org.bson.Document read = documents.create(new org.bson.Document("_id", key).append("values", values));
        documents.put(Map.of("_id", key), read);
        read = documents.get(Map.of("_id", key)).orElseThrow();
        assertEquals(List.of(key, values), List.of(read.get("_id"), read.get("values")));
        assertNull(read.get("id"));
    }

    @Test
    public void aComponentIsReadOnlyFromItsOwnType() {
        assertEquals(new Binary(new byte[] {7}), Document.of("v", new byte[] {7}).get("v", Binary.class));
        assertEquals(new Binary((byte) 4, new byte[16]), Document.of("v", new UUID(0, 0)).get("v", Binary.class));
        Map.of(OID, ObjectId.class, 0.1, Decimal128.class, BigDecimal.ONE, Binary.class).forEach((value, type) ->
                Support.fails(MappingException.class, type.getName(), () -> Document.of("v", value).get("v", type)));
    }

    @Test
    public void filtersAndUpdatesOfTheBuildersApply() {
        c.insertMany(List.of(Document.of("_id", new ObjectId(OID)).append("name", "Ann").append("n", 1),
                Document.of("name", "Bo").append("n", 1)));
        Bson filter = Filters.and(Filters.eq(new ObjectId(OID)), Filters.regex("name", "^a", "i"), Filters.lt("n", 2));
        Bson update = Updates.combine(Updates.inc("n", 2), Updates.set("price", Decimal128.parse("9.90")));
        assertEquals(1, c.updateMany(built(filter), built(update)).modified());
        Document updated = c.get(new BsonObjectId(new ObjectId(OID))).orElseThrow();
        assertEquals(List.of(3L, new BigDecimal("9.90")), List.of(updated.get("n"), updated.get("price")));
    }
}
