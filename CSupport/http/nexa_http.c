#include "CHTTP.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* The part of libcurl's stable ABI that is used, so that the build does not need its headers. */
typedef void CURL;
struct curl_slist;
typedef struct { int age; const char *version; unsigned version_num; } curl_version_info_data;
enum { CURL_GLOBAL_DEFAULT = 3, CURL_ERROR_SIZE = 256, CURL_HTTP_VERSION_1_1 = 2, CURLINFO_RESPONSE_CODE = 0x200002 };
enum {
    CURLOPT_LOW_SPEED_LIMIT = 19, CURLOPT_LOW_SPEED_TIME = 20, CURLOPT_NOPROGRESS = 43, CURLOPT_HTTP_VERSION = 84,
    CURLOPT_BUFFERSIZE = 98, CURLOPT_NOSIGNAL = 99, CURLOPT_TIMEOUT_MS = 155, CURLOPT_CONNECTTIMEOUT_MS = 156,
    CURLOPT_TCP_KEEPALIVE = 213, CURLOPT_SUPPRESS_CONNECT_HEADERS = 265, CURLOPT_QUICK_EXIT = 322,
    CURLOPT_WRITEDATA = 10001, CURLOPT_URL = 10002, CURLOPT_ERRORBUFFER = 10010, CURLOPT_POSTFIELDS = 10015,
    CURLOPT_USERAGENT = 10018, CURLOPT_HTTPHEADER = 10023, CURLOPT_HEADERDATA = 10029, CURLOPT_CUSTOMREQUEST = 10036,
    CURLOPT_XFERINFODATA = 10057, CURLOPT_CAINFO = 10065, CURLOPT_CAPATH = 10097, CURLOPT_WRITEFUNCTION = 20011,
    CURLOPT_HEADERFUNCTION = 20079, CURLOPT_XFERINFOFUNCTION = 20219, CURLOPT_POSTFIELDSIZE_LARGE = 30120,
};
enum {
    CURLE_OK = 0, CURLE_COULDNT_RESOLVE_PROXY = 5, CURLE_COULDNT_RESOLVE_HOST = 6, CURLE_COULDNT_CONNECT = 7,
    CURLE_WEIRD_SERVER_REPLY = 8, CURLE_PARTIAL_FILE = 18, CURLE_WRITE_ERROR = 23, CURLE_OUT_OF_MEMORY = 27,
    CURLE_OPERATION_TIMEDOUT = 28, CURLE_SSL_CONNECT_ERROR = 35, CURLE_ABORTED_BY_CALLBACK = 42, CURLE_GOT_NOTHING = 52,
    CURLE_SEND_ERROR = 55, CURLE_RECV_ERROR = 56, CURLE_SEND_FAIL_REWIND = 65,
};

/* 7.54 added CURLOPT_SUPPRESS_CONNECT_HEADERS. */
enum { VERSION_MIN = 0x073600 };

static struct {
    CURL *(*easy_init)(void);
    void (*easy_cleanup)(CURL *);
    void (*easy_reset)(CURL *);
    int (*easy_setopt)(CURL *, int, ...);
    int (*easy_getinfo)(CURL *, int, ...);
    int (*easy_perform)(CURL *);
    const char *(*easy_strerror)(int);
    struct curl_slist *(*slist_append)(struct curl_slist *, const char *);
    void (*slist_free_all)(struct curl_slist *);
    time_t (*getdate)(const char *, const time_t *);
    int (*global_init)(long);
    const curl_version_info_data *(*version_info)(int);
} curl;

static char load_error[512];

struct nexa_http {
    CURL *easy;
    char error[CURL_ERROR_SIZE];
};

static bool find(void *library, const char *name, void *slot) {
    void *symbol = dlsym(library, name);
    memcpy(slot, &symbol, sizeof symbol);
    return symbol != NULL;
}

static void load(void) {
    void *library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
#define FIND(name) find(library, "curl_" #name, &curl.name)
    if (!(library != NULL && FIND(easy_init) && FIND(easy_cleanup) && FIND(easy_reset) && FIND(easy_setopt) &&
          FIND(easy_getinfo) && FIND(easy_perform) && FIND(easy_strerror) && FIND(slist_append) && FIND(slist_free_all) &&
          FIND(getdate) && FIND(global_init) && FIND(version_info))) {
        const char *reason = dlerror();
        snprintf(load_error, sizeof load_error, "%s", reason != NULL ? reason : "libcurl.so.4 cannot be loaded");
    } else if (curl.version_info(0)->version_num < VERSION_MIN) {
        snprintf(load_error, sizeof load_error, "version %s is installed", curl.version_info(0)->version);
    } else if (curl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) {
        snprintf(load_error, sizeof load_error, "curl_global_init failed");
    }
#undef FIND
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

static int on_progress(void *argument, int64_t to_receive, int64_t received, int64_t to_send, int64_t sent) {
    const nexa_http_request *request = argument;
    return !request->may_continue(request->context);
}

/* Returns the first error, so that no request is sent with an option missing. */
static int configure(nexa_http *http, const nexa_http_request *request, struct curl_slist *headers) {
    int code = CURLE_OK;
#define SET(option, value) (code = code != CURLE_OK ? code : curl.easy_setopt(http->easy, CURLOPT_##option, value))
    SET(ERRORBUFFER, http->error);
    SET(NOSIGNAL, 1L);
    /* Without this, a timeout or a cancellation waits for a hanging name lookup. Since 7.87. */
    curl.easy_setopt(http->easy, CURLOPT_QUICK_EXIT, 1L);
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
        SET(POSTFIELDSIZE_LARGE, (int64_t)request->body_size);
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

static nexa_http_outcome outcome_of(int code) {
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
    int code = CURLE_OK;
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
