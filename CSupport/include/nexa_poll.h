/* epoll(7) for Swift, which the Glibc module leaves out: readiness of many descriptors in one thread. Thin names over the system
 * calls: each returns 0 (or a count) or a negative errno, keeps no state and never blocks longer than the caller says. */
#ifndef NEXA_POLL_H
#define NEXA_POLL_H

#include <stdbool.h>
#include <stdint.h>

#define NEXA_POLL_READABLE 1u
#define NEXA_POLL_WRITABLE 2u
#define NEXA_POLL_FAILED 4u
/* As an interest: readable, but only once the peer has closed its sending side. */
#define NEXA_POLL_PEER_CLOSED 8u

/* One ready descriptor: the token it was added with, and what it is ready for. */
struct nexa_poll_event {
    uint32_t token;
    uint32_t ready;
};

/* A new poll descriptor, or a negative errno. Close it with close(2). */
int nexa_poll_create(void);

/* An eventfd that `poll_fd` reports with `token` after each `nexa_poll_wake`, or a negative errno.
 * It is edge-triggered, so a wake-up needs no read. */
int nexa_poll_create_wake(int poll_fd, uint32_t token);
void nexa_poll_wake(int wake_fd);

/* Watches `fd` for reading, and for writing too when `writable`; `change` alters the watch of an fd that was added before. */
int nexa_poll_watch(int poll_fd, int fd, uint32_t token, bool writable, bool change);

/* Watches `fd`, which was added before, for `interests` from now on. Failures of the descriptor are
 * always reported. */
int nexa_poll_change(int poll_fd, int fd, uint32_t token, uint32_t interests);

/* Watches `fd`, which was added before and is open, no longer. */
void nexa_poll_remove(int poll_fd, int fd);

/* `timeout_ns` (not negative) for epoll_wait(2), which counts milliseconds: rounded up, since a wait that ends too early is repeated
 * at once, again and again. */
static inline int nexa_poll_milliseconds(int64_t timeout_ns) {
    int64_t timeout_ms = timeout_ns / 1000000 + (timeout_ns % 1000000 != 0);
    return timeout_ms > 1000000 ? 1000000 : (int)timeout_ms;
}

/* Waits until something is ready or `timeout_ns` passed (negative: for ever) and writes at most `capacity` (<= 1024) events.
 * Returns their number; an interrupted wait returns 0. */
int nexa_poll_wait(int poll_fd, struct nexa_poll_event *events, int capacity, int64_t timeout_ns);

#endif
