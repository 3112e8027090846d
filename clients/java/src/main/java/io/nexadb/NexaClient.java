package io.nexadb;

import io.nexadb.errors.ClosedException;
import io.nexadb.errors.ConfigurationException;
import io.nexadb.errors.UnknownOutcomeException;

/**
 * A client of one node or cluster. It is thread-safe and multiplexes all operations over few
 * connections, so an application needs only one.
 *
 * <pre>{@code
 * try (NexaClient client = NexaClient.create("nexadb://localhost/shop")) {
 *     client.database().collection("users").insert(Document.of("name", "Ann"));
 * }
 * }</pre>
 */
public final class NexaClient implements AutoCloseable {
    private final Session session;

    private NexaClient(ClientOptions options) {
        this.session = new Session(options);
    }

    /**
     * Creates a client. The first operation connects.
     *
     * @throws ConfigurationException if the connection string is invalid
     */
    public static NexaClient create(String connectionString) {
        return create(ClientOptions.parse(connectionString));
    }

    /**
     * Creates a client. The first operation connects.
     *
     * @throws ConfigurationException if the options contradict each other, or a file is unreadable
     */
    public static NexaClient create(ClientOptions options) {
        return new NexaClient(options);
    }

    /** Returns the database of the connection string, or {@code default}. */
    public NexaDatabase database() {
        return database(session.database);
    }

    /** Returns a database. The first write creates it. */
    public NexaDatabase database(String name) {
        return new AsyncDatabase(new Scope(session, Arguments.name("database", name), session.defaults, null)).sync();
    }

    /**
     * Closes all connections at once. Unfinished and later operations fail with
     * {@link ClosedException}; writes that were sent, with {@link UnknownOutcomeException}.
     */
    @Override
    public void close() {
        session.router.close();
    }

    @Override
    public String toString() {
        return "NexaClient[" + session.options + "]";
    }
}
