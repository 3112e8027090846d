/* What the load generators and the relay share: the clock, fatal errors, loopback connections and
 * files of prepared requests. */
#pragma once

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <linux/tcp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

/* Nanoseconds. */
static inline uint64_t now(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

static inline _Noreturn void die(const char *what) {
    fprintf(stderr, "%s: %s%s%s\n", program_invocation_short_name, what, errno ? ": " : "", errno ? strerror(errno) : "");
    exit(1);
}

/* Prints the start of a binary response to standard error. */
static inline void print_response(const uint8_t *bytes, size_t count) {
    for (size_t i = 0; i < count && i < 500; i++) fputc(bytes[i] >= ' ' && bytes[i] <= '~' ? bytes[i] : '.', stderr);
    fputc('\n', stderr);
}

static inline uint32_t big_endian(const uint8_t *at) { return (uint32_t)at[0] << 24 | (uint32_t)at[1] << 16 | (uint32_t)at[2] << 8 | at[3]; }

static inline struct sockaddr_in loopback(int port) {
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static inline int connect_to(int port) {
    struct sockaddr_in address = loopback(port);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof address) != 0) die("cannot connect");
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    return fd;
}

struct request { const uint8_t *bytes; uint32_t count; };
struct workload { struct request greeting, *requests; uint32_t greeting_answers, count; };

/* The file has the number of responses to the greeting, then the greeting and the requests, each
 * after its length. Integers are u32, big-endian. */
static inline struct workload read_workload(const char *path) {
    int file = open(path, O_RDONLY);
    if (file < 0) die(path);
    size_t size = (size_t)lseek(file, 0, SEEK_END), capacity = 0;
    const uint8_t *bytes = mmap(NULL, size, PROT_READ, MAP_PRIVATE | MAP_POPULATE, file, 0);
    if (bytes == MAP_FAILED || size < 8) die("the file of requests cannot be read");
    close(file);
    struct workload w = {.greeting_answers = big_endian(bytes), .greeting = {bytes + 8, big_endian(bytes + 4)}};
    for (size_t at = 8 + (size_t)w.greeting.count; at + 4 <= size;) {
        struct request one = {bytes + at + 4, big_endian(bytes + at)};
        if ((at += 4 + (size_t)one.count) > size) die("a request reaches beyond the end of the file");
        if (w.count == capacity && !(w.requests = realloc(w.requests, sizeof one * (capacity = 2 * capacity + 1024)))) die("no memory");
        w.requests[w.count++] = one;
    }
    if (w.count == 0) die("there are no requests");
    return w;
}
