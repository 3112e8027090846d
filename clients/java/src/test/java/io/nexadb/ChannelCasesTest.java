package io.nexadb;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import io.nexadb.errors.NexaException;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.PrintStream;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.junit.Test;
import org.junit.runner.RunWith;
import org.junit.runners.Parameterized;

/** Runs clients/conformance/channels.json. */
@RunWith(Parameterized.class)
public class ChannelCasesTest {
    private final Document scenario;
    private Process proxy;
    private NexaDatabase db;
    private ChannelWriter<Document> channel;

    public ChannelCasesTest(String name, Document scenario) {
        this.scenario = scenario;
    }

    @Parameterized.Parameters(name = "{0}")
    public static List<Object[]> cases() throws IOException {
        return Support.cases("channels.json", "name");
    }

    @Test(timeout = 300_000)
    public void holds() throws Exception {
        proxy = new ProcessBuilder("python3", "-I", "-S", Support.CONFORMANCE + "/channel_proxy.py",
                scenario.get("fault", String.class), String.valueOf(TestNode.shared().port()))
                .redirectError(ProcessBuilder.Redirect.INHERIT).start();
        try (BufferedReader output = proxy.inputReader();
                NexaClient client = NexaClient.create("nexadb://127.0.0.1:" + output.readLine() + "?poolSize=3")) {
            db = client.database(Support.uniqueName());
            for (Document step : Support.documents(scenario.get("steps"))) {
                if (step.get("error") instanceof Document expected) {
                    NexaException error = assertThrows(step.toString(), NexaException.class, () -> run(step));
                    assertEquals(error.toString(), expected.get("kind"), Support.kind(error));
                    assertTrue(error.toString(), error.getMessage().contains(expected.get("mentions", String.class)));
                } else {
                    assertEquals(step.toString(), step.get("expect"), run(step));
                }
            }
        } finally {
            proxy.destroy();
        }
    }

    private Object run(Document step) throws IOException {
        NexaCollection<Document> events = db.collection("events");
        String collection = (String) step.get("collection");
        Object key = step.get("key");
        switch ((String) step.get("op")) {
            case "open" -> channel = events.channel("main", new ChannelOptions((String) step.get("deadLetters"),
                    number(step, "batchSize", 1000), number(step, "batchBytes", 1 << 20), 4));
            case "insert" -> {
                Write insert = Write.insert(step.get("data"));
                channel.add(collection == null ? insert : insert.in(collection));
            }
            case "put" -> channel.add(Write.put(key, step.get("data")));
            case "update" -> channel.add(Write.update(key, (Document) step.get("updates")).in(collection)
                    .upsert((Boolean) step.get("upsert")));
            case "delete" -> channel.add(Write.delete(key));
            case "reject" -> channel.reject(step.get("record"), (String) step.get("reason"));
            case "advance" -> channel.advance(((String) step.get("offset")).repeat(number(step, "repeat", 1)));
            case "fill" -> {
                for (int i = 0; i < number(step, "count", 0); i++) {
                    channel.insert(Document.of("text", "x".repeat(number(step, "bytes", 0))));
                }
            }
            case "load" -> {
                for (int n = number(step, "first", 0); n <= number(step, "last", 0); n++) {
                    channel.insert(new Document(Map.of("n", n)));
                    channel.add(ChannelProgram.increment("all", n).upsert(true));
                    channel.advance(String.valueOf(n));
                }
            }
            case "flush" -> channel.flush();
            case "close" -> channel.close();
            case "steal" -> events.channel("main").close();
            default -> {
                return query(step, events);
            }
        }
        return null;
    }

    private Object query(Document step, NexaCollection<Document> events) throws IOException {
        return switch ((String) step.get("op")) {
            case "drop" -> events.dropChannel("main");
            case "list" -> events.listChannels().stream()
                    .map(it -> it.get("name") + " " + it.get("source_offset")).toList();
            case "state" -> Arrays.asList(channel.offset().orElse(null), channel.written(), channel.rejected());
            case "count" -> db.collection((String) step.get("collection")).count((Document) step.get("filters"));
            case "batches" -> {
                new PrintStream(proxy.getOutputStream(), true).println();
                yield proxy.inputReader().readLine();
            }
            default -> throw new AssertionError(step);
        };
    }

    private static int number(Document step, String name, int usual) {
        return ((Number) step.getOrDefault(name, usual)).intValue();
    }
}
