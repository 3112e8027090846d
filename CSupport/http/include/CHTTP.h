/* Blocking HTTP requests by libcurl, which is loaded at first use so that the program starts
 * without it. */
#ifndef CHTTP_H
#define CHTTP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Keeps its connection open between requests. Used by one thread at a time. */
typedef struct nexa_http nexa_http;

typedef enum __attribute__((enum_extensibility(closed))) {
    nexa_http_answered,
    /* No connection was established, so nothing was sent. */
    nexa_http_unreachable,
    /* The connection broke or stalled. The server may have applied the request. */
    nexa_http_interrupted,
    /* A callback returned false. */
    nexa_http_stopped,
    /* A retry would fail in the same way, as with an untrusted certificate. */
    nexa_http_failed,
} nexa_http_outcome;

typedef struct {
    const char *method;
    const char *url;
    /* "Name: value" lines, then NULL. libcurl does not send one with an empty value. */
    const char *const *headers;
    /* NULL for the system's certificate authorities. */
    const char *ca_file;
    /* Sent with PUT and POST. */
    const void *body;
    size_t body_size;
    long connect_timeout_ms;
    long stall_timeout_s;
    long total_timeout_ms;

    void *context;
    /* One header line, including status lines and the empty line, or a piece of the body. */
    bool (*receive)(void *context, bool is_header, const char *bytes, size_t size);
    /* Polled at least once a second. */
    bool (*may_continue)(void *context);
} nexa_http_request;

/* Loads libcurl once. Returns NULL, or why it cannot be used. Must succeed before any other call. */
const char *nexa_http_load(void);

/* NULL if memory is exhausted. */
nexa_http *nexa_http_open(void);
void nexa_http_close(nexa_http *http);

/* Follows no redirect. Sets `status` if the server answered. */
nexa_http_outcome nexa_http_perform(nexa_http *http, const nexa_http_request *request, long *status);

/* Why the last request was not answered. Valid until the next request. */
const char *nexa_http_error(const nexa_http *http);

/* Seconds since 1970 of an HTTP date, or -1. */
int64_t nexa_http_parse_date(const char *text);

#endif
