/* A TCP relay on loopback that delays each direction, in place of netem, which needs root and is
 * missing from some kernels. Bandwidth is not limited.
 *
 *     delay_relay ONE_WAY_MICROSECONDS LISTEN_PORT:TARGET_PORT...
 */
#include <sys/epoll.h>
#include <sys/prctl.h>

#include "load.h"

enum { FDS_MAX = 1024, EVENTS_MAX = 64, CHUNK_BYTES = 256 << 10 };

/* A chunk without bytes stands for the end of the stream. */
struct chunk { struct chunk *next; uint64_t due; size_t count, sent; uint8_t bytes[]; };

/* A listener has a `target_port`. A connection has a `peer`, and the chunks to be sent to itself. */
struct endpoint { int target_port, peer, is_blocked, has_ended; struct chunk *first, *last; };

static struct endpoint endpoints[FDS_MAX];
static int epoll, highest_fd;
static uint64_t delay_ns;

static void watch(int fd, int operation) {
    struct epoll_event event = {.events = EPOLLIN | (endpoints[fd].is_blocked ? EPOLLOUT : 0), .data.fd = fd};
    if (epoll_ctl(epoll, operation, fd, &event) != 0) die("epoll");
}

static void add(int fd, struct endpoint endpoint) {
    int one = 1;
    if (fd >= FDS_MAX) die("too many connections");
    if (fd > highest_fd) highest_fd = fd;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    endpoints[fd] = endpoint;
    watch(fd, EPOLL_CTL_ADD);
}

static void accept_connection(int listener) {
    int client = accept(listener, NULL, NULL), server = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in target = loopback(endpoints[listener].target_port);
    if (client < 0 || server < 0) die("cannot accept");
    if (connect(server, (struct sockaddr *)&target, sizeof target) != 0) {
        close(client);
        close(server);
        return;
    }
    add(client, (struct endpoint){.peer = server});
    add(server, (struct endpoint){.peer = client});
}

static void discard(int fd) {
    for (struct chunk *chunk = endpoints[fd].first, *next; chunk; chunk = next) {
        next = chunk->next;
        free(chunk);
    }
    endpoints[fd] = (struct endpoint){0};
    close(fd);
}

static void receive(int fd) {
    static uint8_t buffer[CHUNK_BYTES];
    ssize_t count = recv(fd, buffer, sizeof buffer, MSG_DONTWAIT);
    if (count < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (count <= 0) {
        count = 0;
        endpoints[fd].has_ended = 1;
        epoll_ctl(epoll, EPOLL_CTL_DEL, fd, NULL);
    }
    struct chunk *chunk = malloc(sizeof *chunk + (size_t)count);
    if (!chunk) die("no memory");
    *chunk = (struct chunk){.due = now() + delay_ns, .count = (size_t)count};
    memcpy(chunk->bytes, buffer, chunk->count);
    struct endpoint *to = &endpoints[endpoints[fd].peer];
    *(to->first ? &to->last->next : &to->first) = chunk;
    to->last = chunk;
}

/* Sends the chunks that are due. Returns when the next one is, or UINT64_MAX. */
static uint64_t deliver(int fd, uint64_t time) {
    struct endpoint *to = &endpoints[fd];
    for (struct chunk *chunk; (chunk = to->first) && !to->is_blocked && !to->has_ended;) {
        if (chunk->due > time) return chunk->due;
        ssize_t count = chunk->count ? send(fd, chunk->bytes + chunk->sent, chunk->count - chunk->sent, MSG_DONTWAIT | MSG_NOSIGNAL) : 0;
        if (count < 0 && errno == EAGAIN) {
            to->is_blocked = 1;
            watch(fd, EPOLL_CTL_MOD);
        } else if (count <= 0) {
            discard(to->peer);
            discard(fd);
        } else if ((chunk->sent += (size_t)count) == chunk->count) {
            to->first = chunk->next;
            free(chunk);
        }
    }
    if (to->has_ended && endpoints[to->peer].has_ended) {
        discard(to->peer);
        discard(fd);
    }
    return UINT64_MAX;
}

int main(int count, char **arguments) {
    if (count < 3) {
        fprintf(stderr, "usage: delay_relay ONE_WAY_MICROSECONDS LISTEN_PORT:TARGET_PORT...\n");
        return 2;
    }
    delay_ns = strtoull(arguments[1], NULL, 10) * 1000;
    /* The default slack would add 50 µs to each direction. */
    prctl(PR_SET_TIMERSLACK, 1);
    epoll = epoll_create1(0);
    for (int i = 2; i < count; i++) {
        int port, target_port, one = 1, fd = socket(AF_INET, SOCK_STREAM, 0);
        if (sscanf(arguments[i], "%d:%d", &port, &target_port) != 2) die("expected LISTEN_PORT:TARGET_PORT");
        struct sockaddr_in address = loopback(port);
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
        if (bind(fd, (struct sockaddr *)&address, sizeof address) != 0 || listen(fd, 128) != 0) die("cannot listen");
        add(fd, (struct endpoint){.target_port = target_port});
    }
    for (;;) {
        uint64_t time = now(), next = UINT64_MAX;
        for (int fd = 0; fd <= highest_fd; fd++) {
            uint64_t due = deliver(fd, time);
            if (due < next) next = due;
        }
        time = now();
        uint64_t wait = next > time ? next - time : 0;
        struct timespec timeout = {(time_t)(wait / 1000000000), (long)(wait % 1000000000)};
        struct epoll_event events[EVENTS_MAX];
        int ready = epoll_pwait2(epoll, events, EVENTS_MAX, next == UINT64_MAX ? NULL : &timeout, NULL);
        if (ready < 0 && errno != EINTR) die("epoll_pwait2");
        for (int i = 0; i < ready; i++) {
            int fd = events[i].data.fd;
            if (events[i].events & EPOLLOUT) {
                endpoints[fd].is_blocked = 0;
                watch(fd, EPOLL_CTL_MOD);
            }
            if (endpoints[fd].target_port) accept_connection(fd);
            else if (events[i].events & ~EPOLLOUT) receive(fd);
        }
    }
}
