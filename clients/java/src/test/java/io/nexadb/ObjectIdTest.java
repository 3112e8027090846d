package io.nexadb;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import java.time.Instant;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.Test;

/** The ObjectIds of a process ascend. */
public class ObjectIdTest {
    @Test
    public void idsAscendAcrossThreads() {
        long start = Instant.now().getEpochSecond();
        ObjectId first = ObjectId.generate();
        assertTrue(first.time().getEpochSecond() >= start);
        List<CompletableFuture<List<String>>> threads = Stream.generate(() -> CompletableFuture.supplyAsync(
                () -> Stream.generate(() -> ObjectId.generate().hex()).limit(5000).toList(),
                task -> new Thread(task).start())).limit(4).toList();
        for (CompletableFuture<List<String>> thread : threads) {
            assertEquals(thread.join().stream().sorted().toList(), thread.join());
            assertTrue(first.hex().compareTo(thread.join().get(0)) < 0);
        }
        assertEquals(20_000, threads.stream().flatMap(thread -> thread.join().stream()).distinct().count());
    }

    @Test
    public void idsAscendWhenTheCounterWrapsOrTheClockIsSetBack() {
        ObjectIdSequence sequence = new ObjectIdSequence(0xfffffe);
        assertEquals(List.of(0x9_fffffeL, 0x9_ffffffL, 0xa_000000L, 0xa_000001L, 0xb_fffffeL),
                LongStream.of(9, 9, 9, 5, 11).map(sequence::next).boxed().toList());
    }
}
