/* LD_PRELOAD for a server: every fsync and fdatasync returns SYNC_DELAY_US later, as on a network
 * volume. Concurrent syncs are delayed concurrently. Writes with O_DSYNC and syncs through io_uring
 * are not delayed.
 */
#include <errno.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int delayed(long result) {
    int error = errno;
    struct timespec left = {SYNC_DELAY_US / 1000000, SYNC_DELAY_US % 1000000 * 1000L};
    while (nanosleep(&left, &left) != 0 && errno == EINTR) {}
    errno = error;
    return (int)result;
}

int fsync(int fd) { return delayed(syscall(SYS_fsync, fd)); }

int fdatasync(int fd) { return delayed(syscall(SYS_fdatasync, fd)); }
