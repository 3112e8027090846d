/* The page cache and the disk under a process, by LD_PRELOAD: what Linux does with written pages, so that a test can take the power away.
 *
 *   PAGECACHE_ROOT     files below this directory are followed
 *   PAGECACHE_STATE    directory for what the disk has: INODE.pages, a byte a page, and INODE.disk, the page's bytes where it is not clean
 *   PAGECACHE_FAIL     the n-th fdatasync that has pages of a log segment to write fails; 0: none. Segments that are only made ready have none:
 *                      the log does without them
 *   PAGECACHE_ERRNO    with this number; EIO where it is not given
 *   PAGECACHE_SEED     which pages of a failed sync reach the disk all the same
 *   PAGECACHE_SLOW     "all": every sync of the log takes 1 ms; "failure": the one that fails takes 10 ms
 *   PAGECACHE_LAZY     writing what is there already leaves a page as it is, for tests of the test: as if the process had only synced again
 *
 * A test can also pick the moment, by creating one of these files in PAGECACHE_STATE. The call
 * that fails removes it.
 *
 *   log-sync           fails the next fdatasync that has pages of a log segment to write
 *   table-sync         fails the next such fdatasync of a table
 *   table-write-back   fails the next sync_file_range of a table, and not the fdatasync after it
 *
 * A written page is DIRTY. A sync makes it CLEAN, and a failed one LOST: reads show it, no sync writes it, and it is gone when the cache is.
 * All of it outlives the process, as the real cache does. Nothing is synced in earnest, and zeros take no space. rig/pagecache.py does what
 * happens while the process is down. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PAGE = 4096, PAGE_COUNT = 1 << 18, FILE_COUNT = 1 << 14 };
enum { CLEAN = 0, DIRTY = 1, LOST = 2, STATE = 3, HAS_BYTES = 4 };

struct followed {
    ino_t inode;
    uint8_t *pages;
    int disk;
    int is_log, is_table;
};

static struct followed files[FILE_COUNT];
static int file_count;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static const char *root, *state;
static long fail_at, sync_count;
static uint64_t random_state;
static int fail_number, is_lazy;

static ssize_t (*real_pwrite)(int, const void *, size_t, off_t);
static int (*real_open)(const char *, int, ...);
static int (*real_fdatasync)(int);
static int (*real_fsync)(int);
static int (*real_sync_file_range)(int, off64_t, off64_t, unsigned);
static int (*real_fallocate)(int, off_t, off_t);

__attribute__((constructor)) static void begin(void) {
    real_pwrite = dlsym(RTLD_NEXT, "pwrite");
    real_open = dlsym(RTLD_NEXT, "open");
    real_fdatasync = dlsym(RTLD_NEXT, "fdatasync");
    real_fsync = dlsym(RTLD_NEXT, "fsync");
    real_sync_file_range = dlsym(RTLD_NEXT, "sync_file_range");
    real_fallocate = dlsym(RTLD_NEXT, "posix_fallocate");
    root = getenv("PAGECACHE_ROOT");
    state = getenv("PAGECACHE_STATE");
    fail_at = getenv("PAGECACHE_FAIL") ? atol(getenv("PAGECACHE_FAIL")) : 0;
    random_state = getenv("PAGECACHE_SEED") ? strtoull(getenv("PAGECACHE_SEED"), NULL, 10) : 1;
    fail_number = getenv("PAGECACHE_ERRNO") ? atoi(getenv("PAGECACHE_ERRNO")) : EIO;
    is_lazy = getenv("PAGECACHE_LAZY") != NULL;
}

static int chance(int percent) {
    random_state = random_state * 6364136223846793005u + 1442695040888963407u;
    return (int)((random_state >> 33) % 100) < percent;
}

static struct followed *find(int fd) {
    struct stat status;
    if (!root || fstat(fd, &status)) return NULL;
    for (int i = file_count - 1; i >= 0; i--)
        if (files[i].inode == status.st_ino) return &files[i];
    return NULL;
}

/* With `is_new` the inode's number may have belonged to a file that is gone. */
static void follow(int fd, const char *path, int is_new) {
    struct stat status;
    char name[4096];
    if (fstat(fd, &status) || !S_ISREG(status.st_mode)) return;
    pthread_mutex_lock(&lock);
    struct followed *file = find(fd);
    if (!file) {
        if (file_count == FILE_COUNT) abort();
        file = &files[file_count++];
        file->inode = status.st_ino;
        snprintf(name, sizeof name, "%s/%lu.pages", state, (unsigned long)status.st_ino);
        int pages = real_open(name, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        int is_unknown = pages >= 0 && lseek(pages, 0, SEEK_END) == 0;
        if (pages < 0 || ftruncate(pages, PAGE_COUNT)) abort();
        file->pages = mmap(NULL, PAGE_COUNT, PROT_READ | PROT_WRITE, MAP_SHARED, pages, 0);
        if (file->pages == MAP_FAILED) abort();
        close(pages);
        /* A file that was written without this library is on the disk. */
        for (off_t i = 0; is_unknown && i * PAGE < status.st_size && i < PAGE_COUNT; i++) file->pages[i] = CLEAN | HAS_BYTES;
        snprintf(name, sizeof name, "%s/%lu.disk", state, (unsigned long)status.st_ino);
        file->disk = real_open(name, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        if (file->disk < 0) abort();
    }
    if (is_new) {
        memset(file->pages, 0, PAGE_COUNT);
        if (ftruncate(file->disk, 0)) abort();
    }
    size_t length = strlen(path);
    file->is_log = length > 4 && !strcmp(path + length - 4, ".wal");
    file->is_table = length > 4 && !strcmp(path + length - 4, ".sst");
    pthread_mutex_unlock(&lock);
}

static int is_zero(const char *bytes, size_t count) { return !count || (!bytes[0] && !memcmp(bytes, bytes + 1, count - 1)); }

/* One page's part of a write. What the disk has is kept before the page changes. */
static ssize_t write_part(struct followed *file, int fd, const char *bytes, size_t count, off_t offset) {
    uint8_t *page = &file->pages[offset / PAGE];
    off_t start = offset / PAGE * PAGE;
    char old[PAGE] = {0};
    if (!(*page & HAS_BYTES) && is_zero(bytes, count)) {
        struct stat status;
        if (!fstat(fd, &status) && status.st_size >= offset + (off_t)count) return (ssize_t)count;
    }
    if ((*page & HAS_BYTES) && pread(fd, old, PAGE, start) < 0) return -1;
    if (is_lazy && !memcmp(old + (offset - start), bytes, count)) return (ssize_t)count;
    if ((*page & STATE) == CLEAN && real_pwrite(file->disk, old, PAGE, start) != PAGE) abort();
    *page = DIRTY | HAS_BYTES;
    return real_pwrite(fd, bytes, count, offset);
}

ssize_t pwrite(int fd, const void *bytes, size_t count, off_t offset) {
    struct followed *file;
    pthread_mutex_lock(&lock);
    file = find(fd);
    pthread_mutex_unlock(&lock);
    if (!file) return real_pwrite(fd, bytes, count, offset);
    size_t done = 0;
    while (done < count) {
        size_t room = (size_t)(PAGE - (offset + (off_t)done) % PAGE), part = count - done < room ? count - done : room;
        if (write_part(file, fd, (const char *)bytes + done, part, offset + (off_t)done) != (ssize_t)part) return -1;
        done += part;
    }
    return (ssize_t)done;
}

ssize_t pwrite64(int fd, const void *bytes, size_t count, off64_t offset) { return pwrite(fd, bytes, count, offset); }

static int has_dirty_pages(const struct followed *file, off_t last) {
    for (off_t i = 0; i <= last; i++)
        if ((file->pages[i] & STATE) == DIRTY) return 1;
    return 0;
}

static int take_trigger(const char *trigger) {
    char name[4096];
    snprintf(name, sizeof name, "%s/%s", state, trigger);
    return unlink(name) == 0;
}

int sync_file_range(int fd, off64_t offset, off64_t count, unsigned flags) {
    pthread_mutex_lock(&lock);
    struct followed *file = find(fd);
    pthread_mutex_unlock(&lock);
    if (!file || !file->is_table || !(flags & SYNC_FILE_RANGE_WAIT_AFTER) || !take_trigger("table-write-back"))
        return real_sync_file_range(fd, offset, count, flags);
    for (off_t i = offset / PAGE; i * PAGE < offset + count; i++)
        if ((file->pages[i] & STATE) == DIRTY) file->pages[i] = LOST | HAS_BYTES;
    errno = fail_number;
    return -1;
}

int fdatasync(int fd) {
    pthread_mutex_lock(&lock);
    struct followed *file = find(fd);
    pthread_mutex_unlock(&lock);
    if (!file) return real_fdatasync(fd);
    struct stat status;
    if (fstat(fd, &status)) abort();
    off_t last = status.st_size / PAGE < PAGE_COUNT ? status.st_size / PAGE : PAGE_COUNT - 1;
    pthread_mutex_lock(&lock);
    int fails = file->is_log && has_dirty_pages(file, last) && (++sync_count == fail_at || take_trigger("log-sync"));
    fails |= file->is_table && has_dirty_pages(file, last) && take_trigger("table-sync");
    pthread_mutex_unlock(&lock);
    const char *slow = getenv("PAGECACHE_SLOW");
    if (slow && file->is_log && strcmp(slow, "all") == 0) usleep(1000);
    if (slow && fails && strcmp(slow, "failure") == 0) usleep(10000);
    int reaches = fails ? (chance(50) ? 0 : 50) : 100;
    for (off_t i = 0; i <= last; i++) {
        if ((file->pages[i] & STATE) != DIRTY) continue;
        file->pages[i] = (uint8_t)((chance(reaches) ? CLEAN : LOST) | HAS_BYTES);
    }
    if (fails) errno = fail_number;
    return fails ? -1 : 0;
}

int fsync(int fd) { return root ? 0 : real_fsync(fd); }

int posix_fallocate(int fd, off_t offset, off_t count) {
    pthread_mutex_lock(&lock);
    struct followed *file = find(fd);
    pthread_mutex_unlock(&lock);
    struct stat status;
    if (!file || fstat(fd, &status)) return real_fallocate(fd, offset, count);
    return status.st_size >= offset + count || !ftruncate(fd, offset + count) ? 0 : errno;
}

int posix_fallocate64(int fd, off64_t offset, off64_t count) { return posix_fallocate(fd, offset, count); }

int open(const char *path, int flags, ...) {
    mode_t mode = 0;
    if (flags & (O_CREAT | O_TMPFILE)) {
        va_list arguments;
        va_start(arguments, flags);
        mode = va_arg(arguments, mode_t);
        va_end(arguments);
    }
    int fd = real_open(path, flags, mode);
    int is_written = (flags & O_ACCMODE) != O_RDONLY;
    if (fd >= 0 && root && is_written && !strncmp(path, root, strlen(root))) follow(fd, path, (flags & O_EXCL) != 0);
    return fd;
}

int open64(const char *path, int flags, ...) {
    mode_t mode = 0;
    if (flags & (O_CREAT | O_TMPFILE)) {
        va_list arguments;
        va_start(arguments, flags);
        mode = va_arg(arguments, mode_t);
        va_end(arguments);
    }
    return open(path, flags, mode);
}
