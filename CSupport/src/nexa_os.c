#include <pthread.h>

#include "nexa_os.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>

/* A thread without a name works the same. */
void nexa_os_name_thread(const char *name) { (void)pthread_setname_np(pthread_self(), name); }

int nexa_os_accept(int fd) {
    int accepted = accept4(fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    return accepted >= 0 ? accepted : -errno;
}

bool nexa_os_read_cached(int fd, void *buffer, size_t byte_count, int64_t offset) {
    struct iovec part = {.iov_base = buffer, .iov_len = byte_count};
    return preadv2(fd, &part, 1, offset, RWF_NOWAIT) == (ssize_t)byte_count;
}

int nexa_os_file_identity(const char *path, uint64_t *inode, uint64_t *birth) {
    *birth = 0;
    struct statx extended;
    if (statx(AT_FDCWD, path, 0, STATX_INO | STATX_BTIME, &extended) == 0) {
        *inode = extended.stx_ino;
        if (extended.stx_mask & STATX_BTIME) {
            *birth = (uint64_t)extended.stx_btime.tv_sec * 1000000000u + extended.stx_btime.tv_nsec;
        }
        return 0;
    }
    /* Only where statx is missing or forbidden: after a passing error the identity would differ. */
    if (errno != ENOSYS && errno != EPERM && errno != EOPNOTSUPP) return errno;
    struct stat status;
    if (stat(path, &status) != 0) return errno;
    *inode = status.st_ino;
    return 0;
}

/* A call without flags does nothing, so it tells a seccomp filter from a file system that reports
 * EPERM for a write. */
static int sync_range(int fd, int64_t offset, int64_t byte_count, unsigned flags) {
    if (sync_file_range(fd, offset, byte_count, flags) == 0) return 0;
    int error = errno;
    bool is_unavailable = error == ENOSYS || (error == EPERM && sync_file_range(fd, 0, 0, 0) != 0);
    return is_unavailable ? 0 : error;
}

int nexa_os_write_back(int fd, int64_t offset, int64_t byte_count) {
    unsigned flags = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
    return sync_range(fd, offset, byte_count, flags);
}

int nexa_os_write_behind(int fd) {
    return sync_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE);
}

/* The kernel checks the whole file after it has waited for the range, which has no pages. */
int nexa_os_write_back_error(int fd) {
    return sync_range(fd, INT64_MAX - 1, 1, SYNC_FILE_RANGE_WAIT_BEFORE);
}
