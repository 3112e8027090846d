package io.nexadb.ycsb;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertSame;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.TreeMap;
import java.util.Vector;
import org.junit.Test;
import site.ycsb.ByteArrayByteIterator;
import site.ycsb.ByteIterator;
import site.ycsb.DB;
import site.ycsb.DBException;
import site.ycsb.Status;

public class NexaBindingTest {
    private static DB open(String url) throws DBException {
        Properties properties = new Properties();
        properties.setProperty("nexadb.url", url);
        DB db = new NexaBinding();
        db.setProperties(properties);
        db.init();
        return db;
    }

    private static ByteIterator bytes(String text) {
        return new ByteArrayByteIterator(text.getBytes(UTF_8));
    }

    private static String text(Map<String, ByteIterator> fields) {
        Map<String, String> texts = new TreeMap<>();
        fields.forEach((name, value) -> texts.put(name, new String(value.toArray(), UTF_8)));
        return texts.toString();
    }

    @Test
    public void runsTheOperationsOfTheCoreWorkload() throws DBException {
        String url = io.nexadb.TestNode.shared().uri() + "/ycsb";
        DB loader = open(url);
        DB db = open(url);
        for (int i : new int[] {3, 1, 4, 2}) {
            assertSame(Status.OK, loader.insert("t", "user" + i, Map.of("a", bytes("a" + i), "b", bytes("b" + i))));
        }
        loader.cleanup();
        assertSame(Status.ERROR, db.insert("t", "user1", Map.of()));
        assertSame(Status.OK, db.update("t", "user2", Map.of("b", bytes("new"))));
        Map<String, ByteIterator> all = new HashMap<>();
        Map<String, ByteIterator> one = new HashMap<>();
        assertSame(Status.OK, db.read("t", "user2", null, all));
        assertSame(Status.OK, db.read("t", "user2", Set.of("a"), one));
        assertEquals("{a=a2, b=new} {a=a2}", text(all) + " " + text(one));
        Vector<HashMap<String, ByteIterator>> rows = new Vector<>();
        assertSame(Status.OK, db.scan("t", "user2", 2, Set.of("b"), rows));
        assertEquals(List.of("{b=new}", "{b=b3}"), rows.stream().map(NexaBindingTest::text).toList());
        assertSame(Status.OK, db.delete("t", "user2"));
        assertSame(Status.NOT_FOUND, db.delete("t", "user2"));
        assertSame(Status.NOT_FOUND, db.read("t", "user2", null, all));
        assertSame(Status.NOT_FOUND, db.update("t", "user2", Map.of("b", bytes("x"))));
        db.cleanup();
    }

    @Test
    public void reportsAnInvalidUrl() {
        assertTrue(assertThrows(DBException.class, () -> open("localhost")).getMessage().contains("scheme"));
    }
}
