/* A machine whose syncs can be slow and whose wall clock can be wrong: LD_PRELOAD for a node.
 * GRAYBOX names a file of two 64-bit integers that both sides map: the milliseconds that a sync
 * takes, and the seconds that the clock is ahead. A sync in flight follows a change of the first. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static struct {
    atomic_long sync_milliseconds, clock_seconds;
} *shared;

__attribute__((constructor)) static void map(void) {
    int fd = open(getenv("GRAYBOX"), O_RDONLY);
    void *mapped = mmap(NULL, sizeof *shared, PROT_READ, MAP_SHARED, fd, 0);
    if (mapped == MAP_FAILED) abort();
    shared = mapped;
    close(fd);
}

static int delayed(long call, int fd) {
    for (long waited = 0; shared && waited < shared->sync_milliseconds; waited += 5) usleep(5000);
    return syscall(call, fd);
}

int fsync(int fd) { return delayed(SYS_fsync, fd); }
int fdatasync(int fd) { return delayed(SYS_fdatasync, fd); }

int clock_gettime(clockid_t clock, struct timespec *time) {
    static int (*real)(clockid_t, struct timespec *);
    if (!real) real = dlsym(RTLD_NEXT, "clock_gettime");
    int result = real(clock, time);
    if (shared && clock == CLOCK_REALTIME) time->tv_sec += shared->clock_seconds;
    return result;
}
