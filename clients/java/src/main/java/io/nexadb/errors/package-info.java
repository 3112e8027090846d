/**
 * The exceptions of the client. All are unchecked and extend {@link
 * io.nexadb.errors.NexaException}.
 */
package io.nexadb.errors;
