/* A disk without a page cache whose reads of tables a test can hold: LD_PRELOAD for a node with
 * `--disk-reads threads`. SLOWDISK names a file of three 32-bit integers that both sides map:
 * whether reads are held, how many are in flight, and the latency of each in microseconds. */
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

static struct {
    atomic_int is_held, in_flight, latency;
} *shared;

__attribute__((constructor)) static void map(void) {
    int fd = open(getenv("SLOWDISK"), O_RDWR);
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (shared == MAP_FAILED) abort();
    close(fd);
}

static int is_table(int fd) {
    char link[40], path[4096];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t count = readlink(link, path, sizeof path);
    return count > 4 && memcmp(path + count - 4, ".sst", 4) == 0;
}

ssize_t preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags) {
    if (!(flags & RWF_NOWAIT)) return syscall(SYS_preadv2, fd, parts, count, offset, 0, flags);
    errno = EAGAIN;
    return -1;
}

ssize_t pread(int fd, void *buffer, size_t count, off_t offset) {
    if (is_table(fd)) {
        shared->in_flight++;
        while (shared->is_held) usleep(5000);
        if (shared->latency) usleep(shared->latency);
        shared->in_flight--;
    }
    return syscall(SYS_pread64, fd, buffer, count, offset);
}
