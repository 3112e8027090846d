/**
 * The Java client for NexaDB. Start with {@link io.nexadb.NexaClient}.
 *
 * <p>Each operation exists twice: blocking in {@link io.nexadb.NexaDatabase} and
 * {@link io.nexadb.NexaCollection}, and with a {@code CompletableFuture} in
 * {@link io.nexadb.AsyncDatabase} and {@link io.nexadb.AsyncCollection}. Futures complete on the
 * client's I/O threads, so their callbacks must not block. Cancelling a future that the client
 * returned, or interrupting a blocked thread, cancels the request and affects no other.
 */
package io.nexadb;
