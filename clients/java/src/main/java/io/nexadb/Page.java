package io.nexadb;

import java.util.List;

/**
 * One page of a query.
 *
 * @param <T> the type of the documents
 * @param documents the documents
 * @param next the token of the next page, valid on any node; null on the last page
 */
public record Page<T>(List<T> documents, byte[] next) {
}
