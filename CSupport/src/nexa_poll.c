#include "nexa_poll.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

enum { capacity_max = 1024 };

int nexa_poll_create(void) {
    int fd = epoll_create1(EPOLL_CLOEXEC);
    return fd >= 0 ? fd : -errno;
}

int nexa_poll_create_wake(int poll_fd, uint32_t token) {
    int fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (fd < 0) return -errno;
    struct epoll_event event = {.events = EPOLLIN | EPOLLET, .data.u32 = token};
    if (epoll_ctl(poll_fd, EPOLL_CTL_ADD, fd, &event) == 0) return fd;
    int code = errno;
    close(fd);
    return -code;
}

/* The write fails only when the 64-bit counter is full. */
void nexa_poll_wake(int wake_fd) { (void)!eventfd_write(wake_fd, 1); }

int nexa_poll_watch(int poll_fd, int fd, uint32_t token, bool writable, bool change) {
    struct epoll_event event = {.events = EPOLLIN | (writable ? (uint32_t)EPOLLOUT : 0u), .data.u32 = token};
    return epoll_ctl(poll_fd, change ? EPOLL_CTL_MOD : EPOLL_CTL_ADD, fd, &event) == 0 ? 0 : -errno;
}

int nexa_poll_change(int poll_fd, int fd, uint32_t token, uint32_t interests) {
    uint32_t bits = (interests & NEXA_POLL_READABLE ? (uint32_t)EPOLLIN : 0u) | (interests & NEXA_POLL_WRITABLE ? (uint32_t)EPOLLOUT : 0u);
    if (interests & NEXA_POLL_PEER_CLOSED) bits |= EPOLLRDHUP;
    struct epoll_event event = {.events = bits, .data.u32 = token};
    return epoll_ctl(poll_fd, EPOLL_CTL_MOD, fd, &event) == 0 ? 0 : -errno;
}

void nexa_poll_remove(int poll_fd, int fd) { (void)epoll_ctl(poll_fd, EPOLL_CTL_DEL, fd, NULL); }

int nexa_poll_wait(int poll_fd, struct nexa_poll_event *events, int capacity, int64_t timeout_ns) {
    struct epoll_event ready[capacity_max];
    if (capacity > capacity_max) capacity = capacity_max;
    struct timespec limit = {.tv_sec = timeout_ns / 1000000000, .tv_nsec = timeout_ns % 1000000000};
    int count = epoll_pwait2(poll_fd, ready, capacity, timeout_ns < 0 ? NULL : &limit, NULL);
    /* ENOSYS before Linux 5.11; EPERM from a seccomp profile that predates the call. The fallback
     * has a resolution of milliseconds. */
    if (count < 0 && (errno == ENOSYS || errno == EPERM)) {
        count = epoll_wait(poll_fd, ready, capacity, timeout_ns < 0 ? -1 : nexa_poll_milliseconds(timeout_ns));
    }
    if (count < 0) return errno == EINTR ? 0 : -errno;
    for (int i = 0; i < count; i++) {
        uint32_t bits = ready[i].events;
        events[i].token = ready[i].data.u32;
        events[i].ready = (bits & (EPOLLIN | EPOLLRDHUP) ? NEXA_POLL_READABLE : 0u)
            | (bits & EPOLLOUT ? NEXA_POLL_WRITABLE : 0u)
            | (bits & (EPOLLERR | EPOLLHUP) ? NEXA_POLL_FAILED : 0u);
    }
    return count;
}
