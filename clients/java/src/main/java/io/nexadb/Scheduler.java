package io.nexadb;

import java.lang.ref.Cleaner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** The clock, the timers and the daemon threads of all clients. Times are in milliseconds. */
final class Scheduler {
    /** A deadline that never passes, and to which a duration can be added. */
    static final long NEVER = Long.MAX_VALUE / 2;
    /** Releases cursors and change streams that were dropped without being closed. */
    static final Cleaner CLEANER = Cleaner.create();

    private static final long ORIGIN_NANOS = System.nanoTime();
    private static final ScheduledThreadPoolExecutor TIMERS =
            new ScheduledThreadPoolExecutor(4, task -> new ClientThread("nexadb-timer", task));

    static {
        TIMERS.setRemoveOnCancelPolicy(true);
        TIMERS.setKeepAliveTime(10, TimeUnit.SECONDS);
        TIMERS.allowCoreThreadTimeOut(true);
    }

    /** A thread that must not wait for a response, because it may be the one to deliver it. */
    static final class ClientThread extends Thread {
        ClientThread(String name, Runnable task) {
            super(task, name);
            setDaemon(true);
        }
    }

    private Scheduler() {
    }

    /** Returns the monotonic time, which is positive. */
    static long now() {
        return (System.nanoTime() - ORIGIN_NANOS) / 1_000_000 + 1;
    }

    /** A timeout of 0 means none. */
    static long deadline(long timeout) {
        return timeout == 0 ? NEVER : now() + timeout;
    }

    /** Returns the timeout that ends at a deadline: at least 1, or 0 for {@link #NEVER}. */
    static long remaining(long deadline) {
        return deadline >= NEVER ? 0 : Math.max(1, deadline - now());
    }

    static Future<?> after(long delay, Runnable task) {
        return TIMERS.schedule(task, delay, TimeUnit.MILLISECONDS);
    }

    static Future<?> every(long interval, Runnable task) {
        return TIMERS.scheduleWithFixedDelay(task, interval, interval, TimeUnit.MILLISECONDS);
    }

    static CompletableFuture<Void> sleep(long delay) {
        CompletableFuture<Void> done = new CompletableFuture<>();
        after(delay, () -> done.complete(null));
        return done;
    }

    /** Runs {@code onTimeout} at the deadline unless the future is complete by then. */
    static void limit(CompletableFuture<?> future, long deadline, Runnable onTimeout) {
        if (deadline < NEVER && !future.isDone()) {
            Future<?> timer = after(deadline - now(), onTimeout);
            future.whenComplete((value, error) -> timer.cancel(false));
        }
    }
}
