/* A disk without a page cache whose operations a test can hold: LD_PRELOAD for a node with
 * `--disk-reads threads`. SLOWDISK names a file of three 32-bit integers that both sides map:
 * which `operation` is held, how many are in flight, and the latency of each in microseconds. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum operation { TABLE_READ = 1, SPILL_READ, SPILL_WRITE };

static struct {
    atomic_int held, in_flight, latency;
} *shared;

__attribute__((constructor)) static void map(void) {
    int fd = open(getenv("SLOWDISK"), O_RDWR);
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (shared == MAP_FAILED) abort();
    close(fd);
}

static void delay(int fd, enum operation operation) {
    const char *suffix = operation == TABLE_READ ? ".sst" : "spill.tmp (deleted)";
    char link[40], path[4096];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t count = readlink(link, path, sizeof path), length = strlen(suffix);
    if (count <= length || memcmp(path + count - length, suffix, length) != 0) return;
    if (shared->held && shared->held != (int)operation) return;
    shared->in_flight++;
    while (shared->held == (int)operation) usleep(5000);
    if (shared->latency) usleep(shared->latency);
    shared->in_flight--;
}

ssize_t preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags) {
    if (!(flags & RWF_NOWAIT)) return syscall(SYS_preadv2, fd, parts, count, offset, 0, flags);
    errno = EAGAIN;
    return -1;
}

ssize_t pread(int fd, void *buffer, size_t count, off_t offset) {
    delay(fd, TABLE_READ);
    delay(fd, SPILL_READ);
    return syscall(SYS_pread64, fd, buffer, count, offset);
}

int sync_file_range(int fd, off64_t offset, off64_t count, unsigned flags) {
    delay(fd, SPILL_WRITE);
    return syscall(SYS_sync_file_range, fd, offset, count, flags);
}
