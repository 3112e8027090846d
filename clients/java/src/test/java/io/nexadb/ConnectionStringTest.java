package io.nexadb;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import io.nexadb.errors.ConfigurationException;
import java.io.IOException;
import java.util.List;
import java.util.Locale;
import org.junit.Test;
import org.junit.runner.RunWith;
import org.junit.runners.Parameterized;

/** Runs uris.json. */
@RunWith(Parameterized.class)
public class ConnectionStringTest {
    private final Document expected;

    public ConnectionStringTest(String name, Document expected) {
        this.expected = expected;
    }

    @Parameterized.Parameters(name = "{0}")
    public static List<Object[]> cases() throws IOException {
        return Support.cases("uris.json", "description");
    }

    @Test
    public void parses() {
        String uri = expected.get("uri", String.class);
        if (!expected.get("valid", boolean.class)) {
            String message = assertThrows(ConfigurationException.class, () -> ClientOptions.parse(uri)).getMessage();
            String mentions = expected.get("mentions", String.class);
            assertTrue(message, message.toLowerCase(Locale.ROOT).contains(mentions.toLowerCase(Locale.ROOT)));
            assertFalse(message, message.contains("secret"));
            return;
        }
        ClientOptions options = ClientOptions.parse(uri);
        Document given = new Document();
        options.given.forEach((key, value) ->
                given.put(key.key, value instanceof Integer n ? (Object) (long) n : value));
        assertEquals(expected.get("options"), given);
        assertEquals(Support.documents(expected.get("hosts")).stream().map(host -> host.as(Address.class)).toList(),
                options.hosts);
        assertEquals(expected.get("tls"), options.usesTls());
        assertEquals(expected.get("username"), options.username);
        assertEquals(expected.get("password"), options.password);
        assertEquals(expected.get("database"), options.database);
        assertEquals(expected.get("warnings"), (long) options.warnings().size());
        assertFalse(options.toString().contains("secret"));
    }
}
