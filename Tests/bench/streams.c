/* One writer and many subscribers of a change stream, each on its own connection.
 *
 *     streams PORT nexa|mongo FILE SUBSCRIBERS RATE SECONDS
 *
 * FILE has the format of load.h. Its requests are the insert, the subscription and, for MongoDB,
 * the getMore. Each document of the insert has KEY as its id and then a `struct stamp`, which are
 * filled in for each write. One write is in flight at a time.
 *
 * With a RATE of 0, the writer waits only for the backlog. Otherwise writes are due at RATE a
 * second, and latency counts from that time, so there is no coordinated omission.
 *
 * The clock starts once a first write has reached every subscriber, and stops when the last has.
 * The result is one line of JSON, with latencies in milliseconds. An error, or an event that is
 * lost, repeated or out of order, ends the program with 1.
 */
#include <sys/epoll.h>
#include <sys/prctl.h>

#include "load.h"

/* The writer pauses while the average subscriber is BACKLOG_WRITES behind. */
enum { BACKLOG_WRITES = 3, BUFFER_BYTES = 64 << 10, READY_MAX = 64, TIMEOUT_SECONDS = 60, NEXA_SUCCESS = 0x81, NEXA_CHANGE_EVENT = 0x90 };
enum { INSERT, SUBSCRIBE, GET_MORE };
static const uint64_t SECOND = 1000000000;
static const char KEY[16] = "################";
/* Its first byte occurs neither in UTF-8 nor as a type of MessagePack, so memchr finds it fast. */
static const char MARK[8] = "\xC1stamped";

struct stamp { char mark[sizeof MARK]; uint64_t number, time; };
struct slot { uint8_t *key, *stamp; };
struct connection { int fd; uint8_t *in; size_t in_count, capacity; uint64_t cursor, received; };

static struct workload workload;
static int is_mongo, is_writing, epoll;
static struct connection writer;
static uint8_t *insert, *get_more, *cursor_slot;
static struct slot *slots;
static uint64_t subscriber_count, slot_count, written, delivered;
/* Nanoseconds, by event. Only with a RATE. */
static uint64_t *latencies;

static void *allocated(void *memory) {
    if (!memory) die("no memory");
    return memory;
}

static uint8_t *copy_of(struct request request) { return memcpy(allocated(malloc(request.count)), request.bytes, request.count); }

static uint8_t *find(uint8_t *at, const uint8_t *end, const char *text, size_t count) {
    while ((at = memchr(at, text[0], (size_t)(end - at))) && at + count <= end) {
        if (memcmp(at, text, count) == 0) return at;
        at++;
    }
    return NULL;
}

static _Noreturn void reject(const char *what, const uint8_t *message, size_t count) {
    print_response(message, count);
    errno = 0;
    die(what);
}

static void transmit(const struct connection *c, const uint8_t *bytes, size_t count) {
    if (send(c->fd, bytes, count, MSG_NOSIGNAL) != (ssize_t)count) die("cannot send");
}

/* In MongoDB a failed command, a write error and a write concern error all have "errmsg". */
static void check(const uint8_t *message, size_t count) {
    if (is_mongo ? memmem(message, count, "errmsg", sizeof "errmsg") != NULL : message[5] != NEXA_SUCCESS) reject("a request failed", message, count);
}

/* Returns the number of events in the message. */
static uint64_t take_events(struct connection *c, uint8_t *message, size_t count, uint64_t time) {
    const uint64_t before = c->received;
    const uint8_t *end = message + count;
    struct stamp stamp;
    for (uint8_t *at = message; (at = find(at, end, MARK, sizeof MARK)) && at + sizeof stamp <= end; at += sizeof stamp) {
        memcpy(&stamp, at, sizeof stamp);
        if (stamp.number != c->received++ || stamp.number >= written) reject("an event is lost, repeated or out of order", message, count);
        if (latencies) latencies[delivered] = time - stamp.time;
        delivered++;
    }
    return c->received - before;
}

/* The next getMore is sent first, so that MongoDB does not wait for the generator. */
static void on_batch(struct connection *c, uint8_t *message, size_t count, uint64_t time) {
    if (!c->cursor) {
        const uint8_t *id = find(message, message + count, "\x12id", sizeof "\x12id");
        if (!id) reject("there is no cursor", message, count);
        memcpy(&c->cursor, id + sizeof "\x12id", sizeof c->cursor);
    }
    memcpy(cursor_slot, &c->cursor, sizeof c->cursor);
    transmit(c, get_more, workload.requests[GET_MORE].count);
    if (take_events(c, message, count, time) == 0) check(message, count);
}

/* Reads once. Returns the number of messages that this has completed. */
static uint32_t receive(struct connection *c) {
    if (c->in_count == c->capacity) c->in = allocated(realloc(c->in, c->capacity = c->capacity ? 2 * c->capacity : BUFFER_BYTES));
    const ssize_t count = recv(c->fd, c->in + c->in_count, c->capacity - c->in_count, 0);
    if (count <= 0) die("a connection has ended or timed out");
    const uint64_t time = now();
    uint8_t *at = c->in, *end = c->in + c->in_count + count;
    uint32_t completed = 0;
    for (size_t size; end - at >= 12; at += size, completed++) {
        size = is_mongo ? __builtin_bswap32(big_endian(at)) : 12 + big_endian(at + 8);
        if (size > (size_t)(end - at)) break;
        if (is_mongo && c != &writer) {
            on_batch(c, at, size, time);
        } else if (!is_mongo && at[5] == NEXA_CHANGE_EVENT) {
            take_events(c, at, size, time);
        } else {
            check(at, size);
        }
    }
    c->in_count = (size_t)(end - at);
    if (completed) memmove(c->in, at, c->in_count);
    return completed;
}

static void ask(struct connection *c, struct request request, uint32_t response_count) {
    transmit(c, request.bytes, request.count);
    for (uint32_t count = 0; count < response_count;) count += receive(c);
}

static void open_connection(struct connection *c, int port) {
    c->fd = connect_to(port);
    setsockopt(c->fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){.tv_sec = TIMEOUT_SECONDS}, sizeof(struct timeval));
    if (epoll_ctl(epoll, EPOLL_CTL_ADD, c->fd, &(struct epoll_event){.events = EPOLLIN, .data.ptr = c}) != 0) die("epoll");
    ask(c, workload.greeting, workload.greeting_answers);
}

static void find_slots(void) {
    insert = copy_of(workload.requests[INSERT]);
    const uint8_t *end = insert + workload.requests[INSERT].count;
    for (uint8_t *at = insert, *key; (key = find(at, end, KEY, sizeof KEY)) && (at = find(key, end, MARK, sizeof MARK));) {
        slots = allocated(realloc(slots, sizeof *slots * (slot_count + 1)));
        slots[slot_count++] = (struct slot){key, at};
    }
    if (slot_count == 0) die("the insert has no stamped document");
    if (!is_mongo) return;
    get_more = copy_of(workload.requests[GET_MORE]);
    if (!(cursor_slot = find(get_more, get_more + workload.requests[GET_MORE].count, "getMore", sizeof "getMore"))) die("there is no getMore");
    cursor_slot += sizeof "getMore";
}

static void write_documents(uint64_t time) {
    for (const struct slot *slot = slots; slot < slots + slot_count; slot++, written++) {
        for (size_t i = 0; i < sizeof KEY; i++) slot->key[i] = (uint8_t)"0123456789abcdef"[written >> 4 * (sizeof KEY - 1 - i) & 15];
        memcpy(slot->stamp + sizeof MARK, (uint64_t[]){written, time}, sizeof(struct stamp) - sizeof MARK);
    }
    transmit(&writer, insert, workload.requests[INSERT].count);
    is_writing = 1;
}

static uint64_t undelivered(void) { return written * subscriber_count - delivered; }

/* Serves the connections that become ready within that many nanoseconds. */
static void poll_connections(uint64_t wait) {
    struct epoll_event events[READY_MAX];
    const int ready = epoll_pwait2(epoll, events, READY_MAX, &(struct timespec){(time_t)(wait / SECOND), (long)(wait % SECOND)}, NULL);
    if (ready < 0 && errno != EINTR) die("epoll_pwait2");
    for (int i = 0; i < ready; i++)
        if (receive(events[i].data.ptr) && events[i].data.ptr == &writer) is_writing = 0;
}

/* Until the write is acknowledged and at most `limit` events are undelivered. */
static void wait_for_backlog(uint64_t limit) {
    for (const uint64_t deadline = now() + TIMEOUT_SECONDS * SECOND; is_writing || undelivered() > limit; poll_connections(SECOND))
        if (now() > deadline) die(is_writing ? "a write has no response" : "events are lost");
}

static void write_at_rate(uint64_t write_count, double rate) {
    const uint64_t started = now();
    for (uint64_t i = 1; i <= write_count; i++) {
        const uint64_t due = started + (uint64_t)((double)i / rate * 1e9);
        wait_for_backlog(UINT64_MAX);
        for (uint64_t time; (time = now()) < due;) poll_connections(due - time);
        write_documents(due);
    }
}

static void write_until(uint64_t end) {
    do {
        write_documents(now());
        wait_for_backlog((BACKLOG_WRITES - 1) * slot_count * subscriber_count);
    } while (now() < end);
}

static int ascending(const void *a, const void *b) {
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

int main(int count, char **arguments) {
    if (count != 7) {
        fprintf(stderr, "usage: streams PORT nexa|mongo FILE SUBSCRIBERS RATE SECONDS\n");
        return 2;
    }
    const int port = atoi(arguments[1]);
    const double rate = atof(arguments[5]), seconds = atof(arguments[6]);
    is_mongo = strcmp(arguments[2], "mongo") == 0;
    workload = read_workload(arguments[3]);
    if (atoi(arguments[4]) < 1 || !(rate >= 0) || !(seconds > 0)) die("an argument is out of range");
    if (workload.count <= (is_mongo ? GET_MORE : SUBSCRIBE)) die("a request is missing");
    subscriber_count = (uint64_t)atoi(arguments[4]);
    /* The default slack would add 50 µs to the latencies. */
    prctl(PR_SET_TIMERSLACK, 1);
    epoll = epoll_create1(0);
    find_slots();
    open_connection(&writer, port);
    struct connection *subscribers = allocated(calloc(subscriber_count, sizeof *subscribers));
    for (struct connection *c = subscribers; c < subscribers + subscriber_count; c++) {
        open_connection(c, port);
        ask(c, workload.requests[SUBSCRIBE], 1);
    }
    write_documents(now());
    wait_for_backlog(0);

    const uint64_t first = delivered, started = now(), write_count = 1 + (uint64_t)(rate * seconds);
    const clock_t cpu = clock();
    if (rate > 0) {
        latencies = allocated(calloc(first * (1 + write_count), sizeof *latencies));
        write_at_rate(write_count, rate);
    } else {
        write_until(started + (uint64_t)(seconds * 1e9));
    }
    wait_for_backlog(0);
    const double elapsed = (double)(now() - started) / 1e9, cores = (double)(clock() - cpu) / CLOCKS_PER_SEC / elapsed;
    const uint64_t events = delivered - first;
    printf("{");
    if (latencies) {
        uint64_t *counted = latencies + first;
        qsort(counted, events, sizeof *counted, ascending);
        printf("\"p50\":%.4f,\"p99\":%.4f,\"overrun\":%.4f,", (double)counted[events / 2] / 1e6, (double)counted[events * 99 / 100] / 1e6,
               elapsed - (double)write_count / rate);
    }
    printf("\"events\":%zu,\"seconds\":%.6f,\"generator_cores\":%.3f}\n", (size_t)events, elapsed, cores);
    return 0;
}
