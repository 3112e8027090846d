package io.nexadb;

import io.nexadb.errors.ChannelFencedException;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.UUID;

/** The test program for ingest channels; see "The test program" in clients/conformance/README.md. */
final class ChannelProgram {
    private static final String TEXT = "x".repeat(100);

    private ChannelProgram() {
    }

    public static void main(String[] arguments) {
        if (arguments.length != 4 || !arguments[0].equals("write")
                && !(arguments[0].equals("rate") && List.of("plain", "channel").contains(arguments[2]))) {
            throw new IllegalArgumentException("usage: write URI NAME COUNT | rate URI plain|channel COUNT");
        }
        long count = Long.parseLong(arguments[3]);
        try (NexaClient client = NexaClient.create(arguments[1])) {
            if (arguments[0].equals("write")) {
                write(client.database(), arguments[2], count);
            } else {
                long nanos = rate(client.database(), arguments[2].equals("plain"), count);
                System.out.printf(Locale.ROOT, "%.6f%n", nanos / 1e9);
            }
        } catch (ChannelFencedException e) {
            System.out.println("fenced");
            System.exit(3);
        }
    }

    private static void write(NexaDatabase db, String name, long count) {
        ChannelOptions options = ChannelOptions.DEFAULT.withDeadLetters("rejects").withBatchSize(30);
        try (ChannelWriter<Document> channel = db.collection("events").channel(name, options)) {
            long offset = channel.offset().map(Long::parseLong).orElse(0L);
            System.out.println("opened " + offset);
            for (long n = offset + 1; n <= count; n++) {
                channel.insert(Document.of("channel", name).append("n", n));
                channel.add(increment(name + "-" + n % 7, n).upsert(true));
                if (n % 50 == 0) {
                    channel.add(increment("absent", 1));
                }
                channel.advance(Long.toString(n));
            }
        }
        System.out.println("done");
    }

    static Write increment(String key, long amount) {
        return Write.update(key, Map.of("$inc", Map.of("sum", amount))).in("totals");
    }

    private static long rate(NexaDatabase db, boolean isPlain, long count) {
        NexaCollection<Document> clicks = db.collection("rate");
        db.ping();
        if (isPlain) {
            long start = System.nanoTime();
            try (BulkWriter<Document> writer = clicks.bulkWriter()) {
                for (long n = 1; n <= count; n++) {
                    writer.insert(click(n));
                }
            }
            return System.nanoTime() - start;
        }
        try (ChannelWriter<Document> channel = clicks.channel("rate-" + UUID.randomUUID())) {
            long start = System.nanoTime();
            for (long n = 1; n <= count; n++) {
                channel.insert(click(n));
                channel.advance(Long.toString(n));
            }
            channel.flush();
            return System.nanoTime() - start;
        }
    }

    private static Document click(long n) {
        return Document.of("n", n).append("kind", "click").append("user", "user-" + n % 1000).append("text", TEXT);
    }
}
