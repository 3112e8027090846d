package io.nexadb;

import io.nexadb.errors.ValidationException;

/**
 * The options of a {@link ChannelWriter}. Start from {@link #DEFAULT}.
 *
 * @param deadLetters the collection that receives each record with a rejected item, as a whole;
 *     if null, such a record fails its batch
 * @param batchSize the number of items at which a batch is sent
 * @param batchBytes the limit for a batch of several records
 * @param inFlight the limit for batches that are sent and not acknowledged
 */
public record ChannelOptions(String deadLetters, int batchSize, int batchBytes, int inFlight) {
    /** No dead letters, and 4 batches in flight of 1,000 items or 1 MiB each. */
    public static final ChannelOptions DEFAULT = new ChannelOptions(null, 1000, 1 << 20, 4);

    /** Checks the values. */
    public ChannelOptions {
        if (deadLetters != null) {
            Arguments.name("deadLetters", deadLetters);
        }
        if (batchSize < 1 || batchBytes < 1 || inFlight < 1) {
            throw new ValidationException("batchSize, batchBytes and inFlight must be at least 1");
        }
    }

    /** Returns a copy with this collection for dead letters. */
    public ChannelOptions withDeadLetters(String collection) {
        return new ChannelOptions(Arguments.present("deadLetters", collection), batchSize, batchBytes, inFlight);
    }

    /** Returns a copy with this batch size. */
    public ChannelOptions withBatchSize(int items) {
        return new ChannelOptions(deadLetters, items, batchBytes, inFlight);
    }

    /** Returns a copy with this byte limit. */
    public ChannelOptions withBatchBytes(int bytes) {
        return new ChannelOptions(deadLetters, batchSize, bytes, inFlight);
    }

    /** Returns a copy with this limit for batches in flight. */
    public ChannelOptions withInFlight(int batches) {
        return new ChannelOptions(deadLetters, batchSize, batchBytes, batches);
    }
}
