import io.nexadb.AsyncCollection;
import io.nexadb.Field;
import io.nexadb.NexaClient;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.IntStream;

/** Measures point reads: explicit pipelines, and concurrent calls that decode a record. */
final class ReadBench {
    private static final int KEY_COUNT = 10_000;
    private static final int PIPELINE_KEYS = 500;
    private static final int PIPELINES = 4;
    private static final int CONCURRENT_CALLS = 512;
    private static final double WARM_UP_SECONDS = 3;

    record Row(@Field("_id") String id) {
    }

    private ReadBench() {
    }

    public static void main(String[] args) {
        double seconds = Double.parseDouble(args[1]);
        List<String> keys = new ArrayList<>(IntStream.range(0, KEY_COUNT).mapToObj(i -> "k" + i).toList());
        Collections.shuffle(keys, new Random(1));
        try (NexaClient client = NexaClient.create(args[0].contains("://") ? args[0] : "nexadb://" + args[0])) {
            AsyncCollection<Row> rows = client.database().collection("bench", Row.class).async();
            Function<Integer, CompletableFuture<?>> pipeline = first ->
                    rows.getPipelined(keys.subList(first, first + PIPELINE_KEYS)).thenAccept(reads -> {
                        for (int i = 0; i < PIPELINE_KEYS; i++) {
                            check(reads.exists(i));
                        }
                    });
            Function<Integer, CompletableFuture<?>> call = index -> rows.get(keys.get(index))
                    .thenAccept(row -> check(row.orElseThrow().id().equals(keys.get(index))));
            rate(pipeline, PIPELINE_KEYS, PIPELINES, WARM_UP_SECONDS);
            long pipelined = rate(pipeline, PIPELINE_KEYS, PIPELINES, seconds);
            rate(call, 1, CONCURRENT_CALLS, WARM_UP_SECONDS);
            long concurrent = rate(call, 1, CONCURRENT_CALLS, seconds);
            System.out.println(
                    "{\"pipelined_reads_per_s\": " + pipelined + ", \"concurrent_reads_per_s\": " + concurrent + "}");
        }
    }

    /** Keeps {@code depth} operations of {@code reads} keys in flight. Returns reads per second. */
    private static long rate(Function<Integer, CompletableFuture<?>> operation, int reads, int depth, double seconds) {
        Queue<CompletableFuture<?>> window = new ArrayDeque<>();
        long start = System.nanoTime();
        long count = 0;
        while (System.nanoTime() - start < seconds * 1e9) {
            if (window.size() == depth) {
                window.remove().join();
            }
            window.add(operation.apply((int) (count % KEY_COUNT)));
            count += reads;
        }
        window.forEach(CompletableFuture::join);
        return Math.round(count * 1e9 / (System.nanoTime() - start));
    }

    private static void check(boolean isExpected) {
        if (!isExpected) {
            throw new IllegalStateException("a read did not return its document");
        }
    }
}
