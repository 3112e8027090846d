/* System calls that Swift's Glibc module does not import. */
#ifndef NEXA_OS_H
#define NEXA_OS_H

#include <malloc.h> /* malloc_trim and mallopt, which Swift's Glibc lacks */
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Names the calling thread, as `top -H` and debuggers show it; at most 15 bytes are kept by the system. */
void nexa_os_name_thread(const char *name);

/* The next connection that waits at a listening socket, not inherited and without blocking calls; or a negative errno. */
int nexa_os_accept(int fd);

/* Reads from `offset` of a file into `buffer` if the page cache has all these bytes, and never waits for a disk. False: it has
 * not, or the file system does not support such reads. */
bool nexa_os_read_cached(int fd, void *buffer, size_t byte_count, int64_t offset);

/* The inode number of a file and its creation time in nanoseconds since 1970, which is 0 where none
 * is reported. Returns 0 or an errno. */
__attribute__((warn_unused_result)) int nexa_os_file_identity(const char *path, uint64_t *inode, uint64_t *birth);

/* The next three return 0 or an errno, and do nothing where sync_file_range is unavailable. Each
 * consumes a write-back error of any part of the file: a later fdatasync succeeds although the
 * pages were not written. */

/* Writes a range of a file from the page cache to the disk, and returns when the disk has taken it.
 * This does not make the bytes durable: the disk's cache and the file's metadata are not flushed. */
__attribute__((warn_unused_result)) int nexa_os_write_back(int fd, int64_t offset, int64_t byte_count);

/* Waits for the write-back that is in progress in a file, then starts that of its dirty pages. */
__attribute__((warn_unused_result)) int nexa_os_write_behind(int fd);

/* The error of a write-back that has failed since the last check. Does not wait. */
__attribute__((warn_unused_result)) int nexa_os_write_back_error(int fd);

#endif
