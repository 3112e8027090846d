#include "CHTTP.h"

#include <curl/curl.h>
#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* 7.54 added CURLOPT_SUPPRESS_CONNECT_HEADERS. */
enum { VERSION_MIN = 0x073600 };

#define FUNCTIONS(X) \
    X(easy_init) X(easy_cleanup) X(easy_reset) X(easy_setopt) X(easy_getinfo) X(easy_perform) X(easy_strerror) \
    X(slist_append) X(slist_free_all) X(getdate) X(global_init) X(version_info)

#define DECLARE(name) __typeof__(curl_##name) *name;
static struct { FUNCTIONS(DECLARE) } curl;

static char load_error[512];

struct nexa_http {
    CURL *easy;
    char error[CURL_ERROR_SIZE];
};

static void load(void) {
    void *library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
#define IS_MISSING(name) || (curl.name = dlsym(library, "curl_" #name)) == NULL
    if (library == NULL FUNCTIONS(IS_MISSING)) {
        const char *reason = dlerror();
        snprintf(load_error, sizeof load_error, "%s", reason != NULL ? reason : "libcurl.so.4 cannot be loaded");
    } else if (curl.version_info(CURLVERSION_FIRST)->version_num < VERSION_MIN) {
        snprintf(load_error, sizeof load_error, "version %s is installed", curl.version_info(CURLVERSION_FIRST)->version);
    } else if (curl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) {
        snprintf(load_error, sizeof load_error, "curl_global_init failed");
    }
}

const char *nexa_http_load(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    return load_error[0] != 0 ? load_error : NULL;
}

nexa_http *nexa_http_open(void) {
    nexa_http *http = calloc(1, sizeof *http);
    if (http != NULL && (http->easy = curl.easy_init()) != NULL) return http;
    free(http);
    return NULL;
}

void nexa_http_close(nexa_http *http) {
    curl.easy_cleanup(http->easy);
    free(http);
}

static size_t on_header(char *bytes, size_t size, size_t count, void *argument) {
    const nexa_http_request *request = argument;
    return request->receive(request->context, true, bytes, size * count) ? size * count : 0;
}

static size_t on_body(char *bytes, size_t size, size_t count, void *argument) {
    const nexa_http_request *request = argument;
    return request->receive(request->context, false, bytes, size * count) ? size * count : 0;
}

static int on_progress(void *argument, curl_off_t to_receive, curl_off_t received, curl_off_t to_send, curl_off_t sent) {
    const nexa_http_request *request = argument;
    return !request->may_continue(request->context);
}

/* Returns the first error, so that no request is sent with an option missing. */
static CURLcode configure(nexa_http *http, const nexa_http_request *request, struct curl_slist *headers) {
    CURLcode code = CURLE_OK;
#define SET(option, value) (code = code != CURLE_OK ? code : curl.easy_setopt(http->easy, CURLOPT_##option, value))
    SET(ERRORBUFFER, http->error);
    SET(NOSIGNAL, 1L);
#if LIBCURL_VERSION_NUM >= 0x075700
    /* Without this, a timeout or a cancellation waits for a hanging name lookup. A library that is
     * older than 7.87 refuses the option. */
    curl.easy_setopt(http->easy, CURLOPT_QUICK_EXIT, 1L);
#endif
    SET(URL, request->url);
    SET(CUSTOMREQUEST, request->method);
    SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    SET(HTTPHEADER, headers);
    SET(USERAGENT, "nexadb");
    if (request->ca_file != NULL) {
        SET(CAINFO, request->ca_file);
        /* Fails only with a TLS backend that has no such directory to turn off. */
        curl.easy_setopt(http->easy, CURLOPT_CAPATH, (char *)NULL);
    }
    if (strcmp(request->method, "PUT") == 0 || strcmp(request->method, "POST") == 0) {
        SET(POSTFIELDSIZE_LARGE, (curl_off_t)request->body_size);
        SET(POSTFIELDS, request->body_size > 0 ? request->body : "");
    }
    SET(CONNECTTIMEOUT_MS, request->connect_timeout_ms);
    SET(TIMEOUT_MS, request->total_timeout_ms);
    SET(LOW_SPEED_LIMIT, 1L);
    SET(LOW_SPEED_TIME, request->stall_timeout_s);
    SET(TCP_KEEPALIVE, 1L);
    SET(BUFFERSIZE, 256L << 10);
    SET(SUPPRESS_CONNECT_HEADERS, 1L);
    SET(HEADERFUNCTION, on_header);
    SET(HEADERDATA, request);
    SET(WRITEFUNCTION, on_body);
    SET(WRITEDATA, request);
    SET(XFERINFOFUNCTION, on_progress);
    SET(XFERINFODATA, request);
    SET(NOPROGRESS, 0L);
#undef SET
    return code;
}

static nexa_http_outcome outcome_of(CURLcode code) {
    switch (code) {
    case CURLE_OK: return nexa_http_answered;
    case CURLE_COULDNT_RESOLVE_PROXY:
    case CURLE_COULDNT_RESOLVE_HOST:
    case CURLE_COULDNT_CONNECT:
    case CURLE_SSL_CONNECT_ERROR: return nexa_http_unreachable;
    case CURLE_WEIRD_SERVER_REPLY:
    case CURLE_PARTIAL_FILE:
    case CURLE_OPERATION_TIMEDOUT:
    case CURLE_GOT_NOTHING:
    case CURLE_SEND_ERROR:
    case CURLE_RECV_ERROR:
    case CURLE_SEND_FAIL_REWIND: return nexa_http_interrupted;
    case CURLE_WRITE_ERROR:
    case CURLE_ABORTED_BY_CALLBACK: return nexa_http_stopped;
    default: return nexa_http_failed;
    }
}

nexa_http_outcome nexa_http_perform(nexa_http *http, const nexa_http_request *request, long *status) {
    CURLcode code = CURLE_OK;
    struct curl_slist *headers = NULL;
    for (const char *const *line = request->headers; *line != NULL && code == CURLE_OK; line++) {
        struct curl_slist *longer = curl.slist_append(headers, *line);
        if (longer == NULL) code = CURLE_OUT_OF_MEMORY;
        else headers = longer;
    }
    http->error[0] = 0;
    if (code == CURLE_OK) code = configure(http, request, headers);
    if (code == CURLE_OK) code = curl.easy_perform(http->easy);
    if (code == CURLE_OK) code = curl.easy_getinfo(http->easy, CURLINFO_RESPONSE_CODE, status);
    if (code != CURLE_OK && http->error[0] == 0) snprintf(http->error, sizeof http->error, "%s", curl.easy_strerror(code));
    /* Drops the pointers into `request`, and keeps the connection. */
    curl.easy_reset(http->easy);
    curl.slist_free_all(headers);
    return outcome_of(code);
}

const char *nexa_http_error(const nexa_http *http) { return http->error; }

int64_t nexa_http_parse_date(const char *text) { return curl.getdate(text, NULL); }
