/* An open-loop load generator: prepared requests arrive as a Poisson process and are sent over a
 * pool of TLS 1.3 connections, one in flight on each. Latency counts from the arrival, so it
 * includes the wait for a connection and there is no coordinated omission.
 *
 *     open_loop PORT nexa|mongo CA_FILE FILE CONNECTIONS RATE WARM_UP SECONDS SEED
 *
 * FILE has the format of load.h without a greeting. The first byte of each request is not sent:
 * it is 'r' for a read and 'w' for a write. Requests are drawn at random.
 *
 * The caller conducts the logins, before the clock starts. For each connection, messages from
 * standard input go to the server and its responses to standard output, each after its length (u32,
 * big-endian), until an empty message. The result follows as one line of JSON, with latencies in
 * milliseconds. A failed request ends the program with 1.
 *
 * Requests that are still queued a second after the last arrival are not sent. They count with the
 * time that they have waited, so the percentiles of an overloaded server are lower bounds.
 */
#include <math.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/prctl.h>

#include "load.h"

enum { CONNECTIONS_MAX = 1000, MESSAGE_BYTES = 64 << 10, TIMEOUT_SECONDS = 30, NEXA_SUCCESS = 0x81 };
static const double GRACE_SECONDS = 1;

struct connection { SSL *tls; const struct request *request; double arrival; size_t in_count; uint8_t in[MESSAGE_BYTES]; };
struct samples { double *values; size_t count, capacity; };

static struct workload workload;
static int is_mongo;
static double counted_from, counted_until;
static struct samples all, reads, writes;

static double seconds_of(clockid_t clock) {
    struct timespec t;
    clock_gettime(clock, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static double now_seconds(void) { return seconds_of(CLOCK_MONOTONIC); }

static void print_tls_errors(void) { ERR_print_errors_fp(stderr); }

static int is_write(const struct request *request) { return request->bytes[0] == 'w'; }

/* The socket's buffer is empty and larger than a request, so a write is never partial. */
static void transmit(struct connection *c, const uint8_t *bytes, uint32_t count) {
    c->in_count = 0;
    if (SSL_write(c->tls, bytes, (int)count) != (int)count) die("cannot send");
}

/* Whether the response is complete. If not, the socket would block. */
static int receive(struct connection *c) {
    for (;;) {
        if (c->in_count == MESSAGE_BYTES) die("a response is larger than 64 KiB");
        int count = SSL_read(c->tls, c->in + c->in_count, (int)(MESSAGE_BYTES - c->in_count));
        if (count <= 0 && SSL_get_error(c->tls, count) == SSL_ERROR_WANT_READ) return 0;
        if (count <= 0) die("the server closed a connection");
        c->in_count += (size_t)count;
        if (c->in_count < 12) continue;
        if (c->in_count >= (is_mongo ? __builtin_bswap32(big_endian(c->in)) : 12 + big_endian(c->in + 8))) return 1;
    }
}

/* In MongoDB a failed command, a write error and a write concern error all have "errmsg". */
static void check(const struct connection *c) {
    if (!c->request) die("a response without a request");
    if (is_mongo ? !memmem(c->in, c->in_count, "errmsg", sizeof "errmsg") : c->in[5] == NEXA_SUCCESS) return;
    fprintf(stderr, "open_loop: a request failed: ");
    print_response(c->in, c->in_count);
    exit(1);
}

static void log_in(struct connection *c) {
    static uint8_t message[MESSAGE_BYTES];
    for (uint32_t count;;) {
        if (fread(&count, 4, 1, stdin) != 1 || (count = ntohl(count)) > sizeof message || fread(message, 1, count, stdin) != count)
            die("the login was abandoned");
        if (count == 0) return;
        transmit(c, message, count);
        if (!receive(c)) die("the login timed out");
        count = htonl((uint32_t)c->in_count);
        fwrite(&count, 4, 1, stdout);
        fwrite(c->in, 1, c->in_count, stdout);
        fflush(stdout);
    }
}

static SSL_CTX *tls_context(const char *ca_file) {
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    /* Registered after OpenSSL's cleanup, so it runs before it. */
    atexit(print_tls_errors);
    if (!context || !SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) || !SSL_CTX_set_ciphersuites(context, "TLS_AES_256_GCM_SHA384") ||
        !SSL_CTX_load_verify_locations(context, ca_file, NULL))
        die("cannot set up TLS");
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    /* One system call for a record instead of two. */
    SSL_CTX_set_read_ahead(context, 1);
    return context;
}

static void open_connection(struct connection *c, SSL_CTX *context, int port, int epoll) {
    int fd = connect_to(port);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){.tv_sec = TIMEOUT_SECONDS}, sizeof(struct timeval));
    if (!(c->tls = SSL_new(context)) || !SSL_set_fd(c->tls, fd) || SSL_connect(c->tls) != 1) die("the TLS handshake failed");
    log_in(c);
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = c};
    if (fcntl(fd, F_SETFL, O_NONBLOCK) != 0 || epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) != 0) die("epoll");
}

static void append(struct samples *s, double value) {
    if (s->count == s->capacity && !(s->values = realloc(s->values, sizeof value * (s->capacity = 2 * s->capacity + 65536)))) die("no memory");
    s->values[s->count++] = value;
}

static void record(const struct request *request, double arrival, double end) {
    if (arrival < counted_from) return;
    append(&all, end - arrival);
    append(is_write(request) ? &writes : &reads, end - arrival);
}

static int ascending(const void *a, const void *b) {
    double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

static void print_percentiles(const char *prefix, struct samples *s) {
    if (s->count == 0) die("the run is too short to have both reads and writes");
    qsort(s->values, s->count, sizeof *s->values, ascending);
    printf("\"%sp50\":%.4f,\"%sp99\":%.4f,", prefix, s->values[s->count / 2] * 1e3, prefix, s->values[s->count * 99 / 100] * 1e3);
}

static const struct request *draw(void) { return &workload.requests[(size_t)lrand48() % workload.count]; }

static double interarrival(double rate) { return -log(1 - drand48()) / rate; }

int main(int count, char **arguments) {
    if (count != 10) {
        fprintf(stderr, "usage: open_loop PORT nexa|mongo CA_FILE FILE CONNECTIONS RATE WARM_UP SECONDS SEED\n");
        return 2;
    }
    is_mongo = strcmp(arguments[2], "mongo") == 0;
    SSL_CTX *context = tls_context(arguments[3]);
    workload = read_workload(arguments[4]);
    for (uint32_t i = 0; i < workload.count; i++)
        if (workload.requests[i].count < 2) die("a request is empty");
    int connection_count = atoi(arguments[5]), idle_count = 0, epoll = epoll_create1(0);
    double rate = atof(arguments[6]), warm_up = atof(arguments[7]), seconds = atof(arguments[8]);
    srand48(atol(arguments[9]));
    if (connection_count < 1 || connection_count > CONNECTIONS_MAX || !(rate > 0) || !(seconds > 0)) die("an argument is out of range");
    signal(SIGPIPE, SIG_IGN);
    /* The default slack would add 50 µs to the latencies. */
    prctl(PR_SET_TIMERSLACK, 1);
    /* A stack: like a driver's pool, it reuses the most recent connection. */
    struct connection *idle[CONNECTIONS_MAX];
    while (idle_count < connection_count) {
        if (!(idle[idle_count] = calloc(1, sizeof(struct connection)))) die("no memory");
        open_connection(idle[idle_count++], context, atoi(arguments[1]), epoll);
    }

    /* The queue is implicit: `arrival` is that of the oldest unsent request, and may be past. */
    double cpu = seconds_of(CLOCK_PROCESS_CPUTIME_ID), started = now_seconds(), arrival = started + interarrival(rate);
    counted_from = started + warm_up;
    counted_until = counted_from + seconds;
    size_t completed = 0, sent = 0, sent_writes = 0;
    for (;;) {
        for (double time; arrival < counted_until && arrival <= (time = now_seconds()); arrival += interarrival(rate)) {
            if (time > counted_until + GRACE_SECONDS) {
                record(draw(), arrival, time);
                continue;
            }
            if (idle_count == 0) break;
            struct connection *c = idle[--idle_count];
            c->request = draw();
            c->arrival = arrival;
            transmit(c, c->request->bytes + 1, c->request->count - 1);
            sent++;
            sent_writes += (size_t)is_write(c->request);
        }
        if (arrival >= counted_until && idle_count == connection_count) break;
        int awaits_arrival = arrival < counted_until && idle_count > 0;
        double wait = awaits_arrival ? fmax(arrival - now_seconds(), 0) : TIMEOUT_SECONDS;
        struct timespec timeout = {(time_t)wait, (long)(fmod(wait, 1) * 1e9)};
        struct epoll_event events[CONNECTIONS_MAX];
        int ready = epoll_pwait2(epoll, events, CONNECTIONS_MAX, &timeout, NULL);
        if (ready < 0 && errno != EINTR) die("epoll_pwait2");
        if (ready == 0 && !awaits_arrival) die("no response for 30 s");
        for (int i = 0; i < ready; i++) {
            struct connection *c = events[i].data.ptr;
            if (!receive(c)) continue;
            double time = now_seconds();
            check(c);
            record(c->request, c->arrival, time);
            completed += time >= counted_from && time < counted_until;
            c->request = NULL;
            idle[idle_count++] = c;
        }
    }
    cpu = (seconds_of(CLOCK_PROCESS_CPUTIME_ID) - cpu) / (now_seconds() - started);
    printf("{");
    print_percentiles("", &all);
    print_percentiles("read_", &reads);
    print_percentiles("write_", &writes);
    printf("\"offered\":%.1f,\"achieved\":%.1f,\"sent\":%zu,\"sent_writes\":%zu,\"generator_cores\":%.3f}\n", (double)all.count / seconds,
           (double)completed / seconds, sent, sent_writes, cpu);
    return 0;
}
