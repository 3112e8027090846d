package io.nexadb;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertTrue;

import io.nexadb.errors.IncompleteWriteException;
import io.nexadb.errors.NexaException;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.PrintStream;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.Test;
import org.junit.runner.RunWith;
import org.junit.runners.Parameterized;

/** Runs hostile.json. test.sh limits the heap to the 64 MiB by which the process may grow. */
@RunWith(Parameterized.class)
public class HostileTest {
    private final Document scenario;

    public HostileTest(String name, Document scenario) {
        this.scenario = scenario;
    }

    @Parameterized.Parameters(name = "{0}")
    public static List<Object[]> cases() throws IOException {
        return Support.cases("hostile.json", "name");
    }

    @Test(timeout = 180_000)
    public void survives() throws Exception {
        List<Throwable> uncaught = new CopyOnWriteArrayList<>();
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> uncaught.add(error));
        Process node = new ProcessBuilder("/usr/bin/python3", "-S", Support.CONFORMANCE + "/hostile.py",
                scenario.get("scenario", String.class)).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        try (BufferedReader out = node.inputReader(); PrintStream in = new PrintStream(node.getOutputStream(), true)) {
            try (NexaClient client = NexaClient.create(options(out.readLine().substring("port ".length())))) {
                for (Document step : Support.documents(scenario.get("steps"))) {
                    long start = System.nanoTime();
                    check(client.database().collection("c"), step);
                    assertTrue("too slow", (System.nanoTime() - start) / 1_000_000 <= step.get("within", long.class));
                }
            }
            Callable<Document> stats = () -> {
                in.println();
                return (Document) Support.json(out.readLine());
            };
            Support.eventually("all connections are closed", () -> stats.call().get("open", int.class) == 0);
            if (scenario.get("requestsAtMost") instanceof Long most) {
                assertTrue("too many requests", stats.call().get("requests", long.class) <= most);
            }
            assertEquals(List.of(), uncaught);
        } finally {
            node.destroyForcibly();
        }
    }

    private ClientOptions options(String ports) {
        Document given = scenario.get("options", Document.class);
        ClientOptions options = ClientOptions.parse("nexadb://127.0.0.1:" + ports.replace(" ", ",127.0.0.1:"));
        if (given.remove("username") instanceof String user) {
            options = options.withCredentials(user, (String) given.remove("password"));
        }
        for (String name : given.keySet()) {
            options = options.with(name, given.get(name));
        }
        return options;
    }

    /** The first put fills a batch, so the second is added while that is in flight. */
    private static long putTwice(NexaCollection<Document> c) {
        try (BulkWriter<Document> writer = c.bulkWriter()) {
            writer.add(Write.put("k", Document.of("v", "first").append("filler", new byte[1 << 20])));
            writer.add(Write.put("k", Document.of("v", "second")));
            writer.flush();
            return writer.acknowledged();
        }
    }

    private static void check(NexaCollection<Document> c, Document step) {
        Object result;
        try {
            result = switch (step.get("op", String.class)) {
                case "get" -> c.get("k").orElseThrow();
                case "create" -> c.create(Document.of("n", 1));
                case "query" -> c.query(Filters.all());
                case "find" -> Support.take(c.find(Filters.all()), step.get("take", long.class)).size();
                case "distinct" -> c.distinct("n", Filters.all());
                case "deleteMany" -> c.deleteMany(Filters.all());
                case "bulk" -> putTwice(c);
                case "watch" -> {
                    try (ChangeStream<Document> changes = c.watch()) {
                        yield changes.next().document();
                    }
                }
                default -> throw new AssertionError(step);
            };
        } catch (NexaException e) {
            assertTrue(e.toString(), step.get("kinds") instanceof List<?> kinds && kinds.contains(Support.kind(e)));
            assertTrue(e.toString(), e.getMessage().contains((String) step.getOrDefault("mentions", "")));
            if (step.containsKey("progress")) {
                assertEquals(step.get("progress"), ((IncompleteWriteException) e).modified());
            }
            return;
        }
        if (step.containsKey("answered")) {
            // Request ids are not visible here, but a stranger's is above 1,000,000.
            assertTrue(result.toString(), ((Document) result).get("answers", long.class) < 1_000_000);
        } else if (step.containsKey("take")) {
            assertEquals(step.get("take", int.class), result);
        } else {
            assertFalse("no error: " + result, step.containsKey("kinds"));
            assertEquals(step.get("expect"), result);
        }
    }
}
