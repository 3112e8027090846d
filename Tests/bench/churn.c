/* The load of soak.py: a node under churn at a constant live size, every response verified.
 *
 *     churn PORT CONNECTIONS ORDERS_EACH RATE SAMPLES SAMPLE_SECONDS
 *
 * Loads ORDERS_EACH orders for each connection, repeats CYCLE for SAMPLES samples, and reads all
 * orders back. Each connection has its own orders, customers and queue, so it knows every result.
 * RATE is requests/s over all connections; 0 sends a request as soon as a connection is free. With
 * a rate, latency counts from the scheduled time, so that a stall shows in all requests it delays.
 *
 * Prints a line of JSON after the load, for each sample, and at the end.
 */
#include <poll.h>

#include "load.h"
#include "orders.h"

enum { CONNECTIONS_MAX = 256, BULK_DEPTH = 32, INPUT_BYTES = 128 << 10, QUEUE_LENGTH = 10, SUB_BUCKETS = 64, BUCKETS = 64 * SUB_BUCKETS };
enum { CREATE = 0x02, READ = 0x03, UPDATE = 0x04, DELETE = 0x05, QUERY = 0x06, DELETE_BY_FILTER = 0x33, SUCCESS = 0x81 };
enum operation { ADD_JOB, TAKE_JOB, ADD_SESSION, ADD_ORDER, DELETE_ORDER, MOVE_ORDER, READ_ORDER, FIND_ORDERS };

static const enum operation CYCLE[] = {ADD_JOB, READ_ORDER, ADD_ORDER, MOVE_ORDER, ADD_SESSION, FIND_ORDERS, TAKE_JOB, READ_ORDER, DELETE_ORDER, MOVE_ORDER};
enum { CYCLE_LENGTH = sizeof CYCLE / sizeof *CYCLE };
static const uint64_t SECOND = 1000000000;

/* `value` is the order that was read, the job that must be returned, or the number of results. */
struct pending { enum operation operation; uint64_t value, start; };

struct connection {
    int fd, in_flight, first;
    uint64_t index, random, step;
    /* Orders from `oldest` up to `next` are live. An order's customer is at its position in a ring. */
    uint64_t oldest, next, jobs_added, jobs_taken;
    uint32_t *customers, *order_counts;
    struct pending pending[BULK_DEPTH];
    size_t in_count;
    uint8_t in[INPUT_BYTES];
};

static struct connection *connections;
static struct pollfd sockets[CONNECTIONS_MAX];
static uint64_t connection_count, orders_each, customers_each, in_flight, responses, errors, wrong, last_progress;
static uint32_t histogram[BUCKETS];

/* A connection's own numbers of orders and customers, made unique over all connections. */
static uint64_t shared(const struct connection *c, uint64_t number) { return number * connection_count + c->index; }

/* One more slot than live orders, since an insert may precede its delete. */
static uint32_t *customer_of(struct connection *c, uint64_t order) { return &c->customers[order % (orders_each + 1)]; }

static uint64_t assign_customer(struct connection *c, uint64_t order) {
    uint32_t customer = *customer_of(c, order) = (uint32_t)random_below(&c->random, customers_each);
    c->order_counts[customer]++;
    return shared(c, customer);
}

static void open_fields(struct writer *w, uint8_t type, const char *collection, uint32_t count) {
    open_request(w, type);
    open_container(w, MAP, NULL, count + 1);
    put_string(w, "collection", collection);
}

/* Appends a request and applies it to the connection's model. `order` is for moves and reads. */
static void put_request(struct writer *w, struct connection *c, enum operation operation, uint64_t order, uint64_t start) {
    char text[TEXT_BYTES];
    uint8_t *request = w->at;
    uint64_t value = order;
    switch (operation) {
    case ADD_JOB:
        open_fields(w, CREATE, "jobs", 2);
        open_container(w, MAP, "data", 2);
        put_integer(w, "queue", (uint32_t)c->index);
        put_integer(w, "n", (uint32_t)c->jobs_added++);
        put_string(w, "return", "id");
        break;
    case TAKE_JOB:
        open_fields(w, DELETE_BY_FILTER, "jobs", 3);
        open_container(w, MAP, "filters", 1);
        put_integer(w, "queue", (uint32_t)c->index);
        open_container(w, MAP, "sort", 1);
        put_integer(w, "n", 1);
        put_string(w, "return", "before");
        value = c->jobs_taken++;
        break;
    case ADD_SESSION:
        open_fields(w, CREATE, "sessions", 2);
        open_container(w, MAP, "data", 2);
        put_string(w, "customer", customer_key(text, shared(c, random_below(&c->random, customers_each))));
        put_string(w, "token", numbered(text, "", random_below(&c->random, UINT64_MAX), 16, 16));
        put_string(w, "return", "id");
        break;
    case ADD_ORDER:
        open_fields(w, CREATE, "orders", 2);
        order = c->next++;
        put_order(w, "data", shared(c, order), assign_customer(c, order));
        put_string(w, "return", "id");
        break;
    case DELETE_ORDER:
        open_fields(w, DELETE, "orders", 1);
        c->order_counts[*customer_of(c, c->oldest)]--;
        put_string(w, "key", order_key(text, shared(c, c->oldest++)));
        break;
    case MOVE_ORDER:
        open_fields(w, UPDATE, "orders", 3);
        put_string(w, "key", order_key(text, shared(c, order)));
        c->order_counts[*customer_of(c, order)]--;
        open_container(w, MAP, "updates", 1);
        put_string(w, "customer", customer_key(text, assign_customer(c, order)));
        put_string(w, "return", "id");
        break;
    case READ_ORDER:
        open_fields(w, READ, "orders", 1);
        put_string(w, "key", order_key(text, shared(c, order)));
        break;
    case FIND_ORDERS:
        open_fields(w, QUERY, "orders", 1);
        value = random_below(&c->random, customers_each);
        open_container(w, MAP, "filters", 1);
        put_string(w, "customer", customer_key(text, shared(c, value)));
        value = c->order_counts[value];
        break;
    }
    close_request(w, request);
    c->pending[(c->first + c->in_flight++) % BULK_DEPTH] = (struct pending){operation, value, start};
    sockets[c->index].fd = c->fd;
    if (in_flight++ == 0) last_progress = now();
}

static void send_all(struct connection *c, const uint8_t *from, const uint8_t *end) {
    for (ssize_t count; from < end; from += count)
        if ((count = send(c->fd, from, (size_t)(end - from), MSG_NOSIGNAL)) < 0) die("cannot send");
}

static int is_correct(struct connection *c, const struct pending *request, const uint8_t *payload, size_t size) {
    uint8_t expected[ORDER_BYTES_MAX];
    struct writer w = {expected, 0};
    switch (request->operation) {
    case FIND_ORDERS:
        open_container(&w, ARRAY, NULL, (uint32_t)request->value);
        return size >= (size_t)(w.at - expected) && memcmp(payload, expected, (size_t)(w.at - expected)) == 0;
    case TAKE_JOB:
        put_integer(&w, "queue", (uint32_t)c->index);
        put_integer(&w, "n", (uint32_t)request->value);
        break;
    case READ_ORDER:
        put_order_fields(&w, shared(c, request->value), shared(c, *customer_of(c, request->value)));
        break;
    default:
        return 1;
    }
    return memmem(payload, size, expected, (size_t)(w.at - expected)) != NULL;
}

/* Buckets of microseconds, each at most 1/64 of its value wide. */
static int bucket(uint64_t microseconds) {
    int shift = microseconds < 2 * SUB_BUCKETS ? 0 : 57 - __builtin_clzll(microseconds);
    return shift * SUB_BUCKETS + (int)(microseconds >> shift);
}

static uint64_t bucket_start(int index) {
    return index < 2 * SUB_BUCKETS ? (uint64_t)index : (uint64_t)(SUB_BUCKETS + index % SUB_BUCKETS) << (index / SUB_BUCKETS - 1);
}

static void take_response(struct connection *c, uint8_t type, const uint8_t *payload, size_t size) {
    if (c->in_flight == 0) die("a response without a request");
    const struct pending *request = &c->pending[c->first];
    if (type != SUCCESS || !is_correct(c, request, payload, size)) {
        if (errors + wrong == 0) {
            fprintf(stderr, "churn: first %s, operation %d, type %#x: ", type == SUCCESS ? "wrong result" : "error", request->operation, type);
            print_response(payload, size);
        }
        ++*(type == SUCCESS ? &wrong : &errors);
    }
    histogram[bucket((last_progress - request->start) / 1000)]++;
    c->first = (c->first + 1) % BULK_DEPTH;
    /* ppoll skips a negative descriptor. */
    if (--c->in_flight == 0) sockets[c->index].fd = -1;
    in_flight--;
    responses++;
}

/* Takes the responses that have arrived, waiting for one until `deadline` at most. */
static void receive(uint64_t deadline) {
    uint64_t time = now(), left = deadline > time ? deadline - time : 0;
    errno = 0;
    if (in_flight > 0 && time - last_progress > 120 * SECOND) die("no response for two minutes");
    if (ppoll(sockets, connection_count, &(struct timespec){(time_t)(left / SECOND), (long)(left % SECOND)}, NULL) <= 0) return;
    for (struct connection *c = connections; c < connections + connection_count; c++) {
        if (!sockets[c->index].revents) continue;
        ssize_t count = recv(c->fd, c->in + c->in_count, INPUT_BYTES - c->in_count, 0);
        if (count <= 0) die("the node closed a connection");
        c->in_count += (size_t)count;
        last_progress = now();
        size_t at = 0;
        for (uint32_t size; c->in_count - at >= 12; at += 12 + size) {
            if ((size = big_endian(c->in + at + 8)) > INPUT_BYTES - 12) die("a response is larger than 128 KiB");
            if (c->in_count - at < 12 + size) break;
            take_response(c, c->in[at + 5], c->in + at + 12, size);
        }
        memmove(c->in, c->in + at, c->in_count -= at);
    }
}

static void drain(void) {
    while (in_flight > 0) receive(now() + SECOND);
}

/* `count` pipelined requests on each connection; reads go through its live orders. */
static void in_bulk(enum operation operation, uint64_t count) {
    static uint8_t buffer[BULK_DEPTH * ORDER_BYTES_MAX];
    for (uint64_t first = 0; first < count; first += BULK_DEPTH) {
        for (struct connection *c = connections; c < connections + connection_count; c++) {
            struct writer w = {buffer, 0};
            for (uint64_t i = first; i < count && i < first + BULK_DEPTH; i++) put_request(&w, c, operation, c->oldest + i, last_progress);
            send_all(c, buffer, w.at);
        }
        drain();
    }
}

/* Connections start at different steps of the cycle, so that the mix is the same at all times. */
static void send_step(struct connection *c, uint64_t start) {
    uint8_t buffer[ORDER_BYTES_MAX];
    struct writer w = {buffer, 0};
    put_request(&w, c, CYCLE[(c->index + c->step++) % CYCLE_LENGTH], c->oldest + random_below(&c->random, c->next - c->oldest), start);
    send_all(c, buffer, w.at);
}

/* Responses and latencies since the previous line; errors and wrong results since the start. */
static void report(const char *phase, uint64_t nanoseconds) {
    printf("{\"phase\":\"%s\",\"seconds\":%.6f,\"requests\":%llu,\"errors\":%llu,\"wrong\":%llu,\"generator_cpu\":%.3f,\"latencies\":[", phase,
           (double)nanoseconds / 1e9, (unsigned long long)responses, (unsigned long long)errors, (unsigned long long)wrong,
           (double)clock() / CLOCKS_PER_SEC);
    for (int i = 0, count = 0; i < BUCKETS; i++)
        if (histogram[i] > 0) printf("%s[%llu,%u]", count++ ? "," : "", (unsigned long long)bucket_start(i), histogram[i]);
    printf("]}\n");
    fflush(stdout);
    memset(histogram, 0, sizeof histogram);
    responses = 0;
}

static void churn(double rate, uint64_t samples, uint64_t sample_ns) {
    uint64_t start = now(), sampled = start, sent = 0, turn = 0;
    for (uint64_t sample = 1; sample <= samples;) {
        uint64_t deadline = start + sample * sample_ns;
        while (in_flight < connection_count) {
            uint64_t time = now(), due = rate > 0 ? start + (uint64_t)((double)sent / rate * 1e9) : time;
            if (due > time) {
                if (due < deadline) deadline = due;
                break;
            }
            while (connections[turn % connection_count].in_flight > 0) turn++;
            send_step(&connections[turn++ % connection_count], due);
            sent++;
        }
        receive(deadline);
        uint64_t time = now();
        if (time < start + sample * sample_ns) continue;
        report("churn", time - sampled);
        sampled = time;
        sample++;
    }
    /* Whole cycles leave as many orders and jobs as were loaded. */
    drain();
    for (int step = 0; step < CYCLE_LENGTH; step++) {
        for (struct connection *c = connections; c < connections + connection_count; c++)
            if (c->step % CYCLE_LENGTH != 0) send_step(c, now());
        drain();
    }
}

static void open_connection(struct connection *c, int port) {
    c->random = c->index = (uint64_t)(c - connections);
    c->customers = calloc(orders_each + 1, sizeof *c->customers);
    c->order_counts = calloc(customers_each, sizeof *c->order_counts);
    if (!c->customers || !c->order_counts) die("out of memory");
    c->fd = connect_to(port);
    sockets[c->index] = (struct pollfd){.fd = -1, .events = POLLIN};
}

int main(int count, char **arguments) {
    if (count != 7 || (connection_count = strtoull(arguments[2], NULL, 10)) < 1 || connection_count > CONNECTIONS_MAX ||
        (orders_each = strtoull(arguments[3], NULL, 10)) < ORDERS_PER_CUSTOMER) {
        fprintf(stderr, "usage: churn PORT CONNECTIONS(1-256) ORDERS_EACH(10-) RATE SAMPLES SAMPLE_SECONDS\n");
        return 2;
    }
    customers_each = orders_each / ORDERS_PER_CUSTOMER;
    if (!(connections = calloc(connection_count, sizeof *connections))) die("out of memory");
    for (uint64_t i = 0; i < connection_count; i++) open_connection(&connections[i], atoi(arguments[1]));
    uint64_t start = last_progress = now();
    in_bulk(ADD_ORDER, orders_each);
    in_bulk(ADD_JOB, QUEUE_LENGTH);
    report("load", now() - start);
    churn(atof(arguments[4]), strtoull(arguments[5], NULL, 10), (uint64_t)(atof(arguments[6]) * 1e9));
    start = now();
    in_bulk(READ_ORDER, orders_each);
    in_bulk(TAKE_JOB, QUEUE_LENGTH);
    report("verify", now() - start);
    return 0;
}
