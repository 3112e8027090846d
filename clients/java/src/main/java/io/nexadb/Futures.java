package io.nexadb;

import io.nexadb.errors.CancelledException;
import io.nexadb.errors.NexaException;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Combinators that, unlike those of {@code CompletableFuture}, pass cancellation upstream and do
 * not wrap errors in a {@code CompletionException}.
 */
final class Futures {
    private Futures() {
    }

    static <V, R> CompletableFuture<R> map(CompletableFuture<V> source, Function<? super V, ? extends R> function) {
        CompletableFuture<R> result = new CompletableFuture<>();
        source.whenComplete((value, error) -> {
            try {
                if (error == null) {
                    result.complete(function.apply(value));
                } else {
                    result.completeExceptionally(unwrap(error));
                }
            } catch (RuntimeException | Error e) {
                result.completeExceptionally(e);
            }
        });
        cancelWith(result, source);
        return result;
    }

    /** Continues with the future that {@code next} returns for the value or the error. */
    static <V, R> CompletableFuture<R> handle(
            CompletableFuture<V> source, BiFunction<V, Throwable, CompletableFuture<R>> next) {
        CompletableFuture<R> result = new CompletableFuture<>();
        source.whenComplete((value, error) -> {
            CompletableFuture<R> following = call(() -> next.apply(value, unwrap(error)));
            following.whenComplete((last, failure) -> settle(result, last, failure));
            cancelWith(result, following);
        });
        cancelWith(result, source);
        return result;
    }

    static <V, R> CompletableFuture<R> compose(CompletableFuture<V> source, Function<V, CompletableFuture<R>> next) {
        return handle(source, (value, error) -> error == null ? next.apply(value) : failed(error));
    }

    /** Repeats a step until it returns a value or fails. The stack does not grow with the steps. */
    static <R> CompletableFuture<R> repeat(Supplier<CompletableFuture<Optional<R>>> step) {
        CompletableFuture<R> result = new CompletableFuture<>();
        AtomicReference<Future<?>> current = new AtomicReference<>();
        iterate(step, result, current);
        result.whenComplete((value, error) -> current.get().cancel(false));
        return result;
    }

    private static <R> void iterate(Supplier<CompletableFuture<Optional<R>>> step, CompletableFuture<R> result,
            AtomicReference<Future<?>> current) {
        while (!result.isDone()) {
            CompletableFuture<Optional<R>> future = call(step);
            current.set(future);
            // Of this loop and the callback, the one that arrives second runs the next step.
            AtomicBoolean hasArrived = new AtomicBoolean();
            future.whenComplete((value, error) -> {
                if (error != null || value.isPresent()) {
                    settle(result, error == null ? value.get() : null, error);
                } else if (hasArrived.getAndSet(true)) {
                    iterate(step, result, current);
                }
            });
            if (result.isDone()) {
                future.cancel(false);
            } else if (!hasArrived.getAndSet(true)) {
                return;
            }
        }
    }

    /** Turns an exception of the supplier into a failed future. */
    static <R> CompletableFuture<R> call(Supplier<CompletableFuture<R>> supplier) {
        try {
            return supplier.get();
        } catch (RuntimeException | Error e) {
            return failed(e);
        }
    }

    static <R> CompletableFuture<R> failed(Throwable error) {
        return CompletableFuture.failedFuture(error);
    }

    static <R> CompletableFuture<R> done(R value) {
        return CompletableFuture.completedFuture(value);
    }

    static <R> void settle(CompletableFuture<R> future, R value, Throwable error) {
        if (error == null) {
            future.complete(value);
        } else {
            future.completeExceptionally(unwrap(error));
        }
    }

    private static void cancelWith(CompletableFuture<?> downstream, CompletableFuture<?> upstream) {
        downstream.whenComplete((value, error) -> {
            if (!upstream.isDone()) {
                upstream.cancel(false);
            }
        });
    }

    static Throwable unwrap(Throwable error) {
        return error instanceof CompletionException && error.getCause() != null ? error.getCause() : error;
    }

    /** Starts an operation and blocks until it ends. An interrupt cancels it. */
    static <R> R await(Supplier<CompletableFuture<R>> operation) {
        if (Thread.currentThread() instanceof Scheduler.ClientThread) {
            throw new IllegalStateException("a blocking call in a callback would stall the client's I/O thread: "
                    + "use the asynchronous API, or a method such as thenApplyAsync");
        } else if (Thread.currentThread().isInterrupted()) {
            throw new CancelledException("the thread was interrupted");
        }
        CompletableFuture<R> future = operation.get();
        try {
            return future.get();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            if (future.cancel(false)) {
                throw new CancelledException("the thread was interrupted", e);
            }
            try {
                return future.join();
            } catch (CompletionException failure) {
                throw unchecked(failure.getCause());
            }
        } catch (ExecutionException e) {
            // The stack of an I/O thread says nothing about the call that failed.
            throw unchecked(e.getCause() instanceof NexaException ? e.getCause().fillInStackTrace() : e.getCause());
        }
    }

    static RuntimeException unchecked(Throwable error) {
        if (error instanceof Error fatal) {
            throw fatal;
        }
        return error instanceof RuntimeException exception ? exception : new CompletionException(error);
    }
}
