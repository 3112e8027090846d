// Preloaded into `nexadb move`: stops the process once, before or after it sends a step.
// STOP_TYPE is the request's type byte, and STOP_AFTER may be set.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

ssize_t send(int socket, const void *bytes, size_t count, int flags) {
    static bool has_stopped;
    ssize_t (*next)(int, const void *, size_t, int) = dlsym(RTLD_NEXT, "send");
    bool stops = !has_stopped && count > 12 && memcmp(bytes, "NEXA", 4) == 0 &&
                 ((const unsigned char *)bytes)[5] == atoi(getenv("STOP_TYPE"));
    if (stops) has_stopped = true;
    if (stops && !getenv("STOP_AFTER")) raise(SIGSTOP);
    ssize_t sent = next(socket, bytes, count, flags);
    if (stops && getenv("STOP_AFTER")) raise(SIGSTOP);
    return sent;
}
