package io.nexadb;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.nexadb.errors.BatchWriteException;
import io.nexadb.errors.ConnectionException;
import io.nexadb.errors.NexaException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Helpers that the tests share. They run in the folder of the POM. */
final class Support {
    static final Path CONFORMANCE = Path.of("../conformance");
    static final Map<String, Object> INCREMENT = Map.of("$inc", Map.of("n", 1));

    private static final AtomicInteger NAMES = new AtomicInteger();

    private Support() {
    }

    /** Returns a collection name that no other test uses. */
    static String uniqueName() {
        return "c" + NAMES.incrementAndGet();
    }

    /** Waits for a condition. The limit only ends a test that has failed. */
    static void eventually(String what, Callable<Boolean> condition) throws Exception {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(120);
        while (!condition.call()) {
            assertTrue("timed out waiting for: " + what, System.nanoTime() < deadline);
            Thread.sleep(25);
        }
    }

    static void run(Object... command) throws Exception {
        Process process = new ProcessBuilder(Stream.of(command).map(String::valueOf).toList())
                .redirectErrorStream(true).start();
        String output = new String(process.getInputStream().readAllBytes(), UTF_8);
        if (process.waitFor() != 0) {
            throw new IOException(List.of(command) + " failed: " + output);
        }
    }

    static <E extends Throwable> E fails(Class<E> type, String mentions, Runnable action) {
        E error = assertThrows(type, action::run);
        assertTrue(error.getMessage(), error.getMessage().contains(mentions));
        return error;
    }

    static Throwable failure(CompletableFuture<?> future) {
        return assertThrows(CompletionException.class, future::join).getCause();
    }

    /** Returns the kind of an error, as the conformance files name it. */
    static String kind(NexaException error) {
        return error instanceof ConnectionException ? "Connection" : error instanceof BatchWriteException
                ? "BulkWrite" : error.getClass().getSimpleName().replaceAll("^Nexa|Exception$", "");
    }

    /** Parses JSON to the types that the client decodes. */
    static Object json(String text) throws IOException {
        byte[] encoded = Encoder.encode(new ObjectMapper().readValue(text, Object.class), 0);
        return Decoder.decode(encoded, 0, encoded.length);
    }

    /** Returns the cases of a conformance file as parameters: the name and the case. */
    static List<Object[]> cases(String file, String nameField) throws IOException {
        return documents(json(Files.readString(CONFORMANCE.resolve(file)))).stream()
                .map(each -> new Object[] {each.get(nameField), each}).toList();
    }

    static List<Document> documents(Object list) {
        return Frame.list(list, Document.class::cast);
    }

    static List<Document> numbered(int count) {
        return IntStream.range(0, count).mapToObj(n -> Document.of("_id", "k" + n).append("n", n)).toList();
    }

    static <T> List<T> take(Cursor<T> cursor, long count) {
        try (Stream<T> documents = cursor.stream()) {
            return documents.limit(count).toList();
        }
    }
}
