package io.nexadb;

import io.nexadb.errors.ConnectionException;
import io.nexadb.errors.NexaException;

/** A connection ended before the response to a request. */
final class ConnectionLostException extends ConnectionException {
    private static final long serialVersionUID = 1L;

    /** Whether the node may have received the request. */
    final boolean wasSent;

    ConnectionLostException(Address address, NexaException cause, boolean wasSent) {
        super("lost the connection to " + address + ": " + cause.getMessage(), cause);
        this.wasSent = wasSent;
    }
}
