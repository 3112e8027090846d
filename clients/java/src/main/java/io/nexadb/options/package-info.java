/** The optional arguments of requests. */
package io.nexadb.options;
