/* Preloaded into a node under callgrind. It takes the machine's speed out of the counts, and passes
 * commands to valgrind.
 *
 * The clocks stop at the command "stop", or at the start if COUNTS_STOPPED is set. Time then
 * advances only with the turns of the event loop, and no wait times out. So time slices, timers and
 * the slow-query log act alike on an idle and on a busy machine. Reading the clock makes no system
 * call, as with the vDSO, which valgrind disables.
 *
 * Also, a thread that is woken runs only once the others sleep: it must hold the baton. Otherwise
 * the scheduler would decide whether handing work over takes a system call. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>
#include <valgrind/valgrind.h>

/* A turn lasts as long as the window of IdlePolling, so the loop never polls. */
enum { turn_ns = 200000, second_ns = 1000000000 };

static const struct timespec forever = {.tv_sec = INT64_C(1) << 33};

static atomic_bool is_stopped;
static _Atomic int64_t elapsed_ns;
/* By clock id, the time of the stop; 0 for the clocks that keep running. */
static int64_t stopped_ns[CLOCK_BOOTTIME + 1];

static long system_call(long number, long a, long b, long c, long d, long e, long f) {
    static long (*next)(long, ...);
    if (!next) next = dlsym(RTLD_NEXT, "syscall");
    return next(number, a, b, c, d, e, f);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    if (!is_stopped || clock < 0 || clock > CLOCK_BOOTTIME || !stopped_ns[clock]) {
        return (int)system_call(SYS_clock_gettime, clock, (long)time, 0, 0, 0, 0);
    }
    const int64_t now = stopped_ns[clock] + elapsed_ns;
    *time = (struct timespec){now / second_ns, now % second_ns};
    return 0;
}

static pthread_mutex_t baton = PTHREAD_MUTEX_INITIALIZER;
static _Thread_local __attribute__((tls_model("initial-exec"))) bool has_baton;
/* Its destructor releases the baton of a thread that exits. */
static pthread_key_t exit_key;

/* callgrind.py subtracts the cost of this function. The time limit ends a deadlock with a thread
 * that blocks in a way that this file does not see. */
__attribute__((noinline)) void counts_hold_baton(bool holds) {
    if (has_baton) pthread_mutex_unlock(&baton);
    has_baton = false;
    if (!holds || !is_stopped) return;
    struct timespec end;
    system_call(SYS_clock_gettime, CLOCK_REALTIME, (long)&end, 0, 0, 0, 0);
    end.tv_sec += 5;
    has_baton = pthread_mutex_timedlock(&baton, &end) == 0;
    pthread_setspecific(exit_key, &baton);
}

static void drop_baton(void *unused) {
    (void)unused;
    counts_hold_baton(false);
}

int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *end) {
    if (is_stopped) end = &forever;
    /* The condition's clock is private, but an uptime is far smaller than a date. */
    const clockid_t clock = end->tv_sec < 1000000000 ? CLOCK_MONOTONIC : CLOCK_REALTIME;
    counts_hold_baton(false);
    const int status = pthread_cond_clockwait(condition, mutex, clock, end);
    pthread_mutex_unlock(mutex);
    counts_hold_baton(true);
    pthread_mutex_lock(mutex);
    return status;
}

int pthread_cond_wait(pthread_cond_t *condition, pthread_mutex_t *mutex) {
    return pthread_cond_timedwait(condition, mutex, &forever);
}

int epoll_wait(int fd, struct epoll_event *events, int capacity, int ms) {
    if (ms == 0) return epoll_pwait(fd, events, capacity, 0, NULL);
    counts_hold_baton(false);
    const int count = epoll_pwait(fd, events, capacity, is_stopped ? -1 : ms, NULL);
    counts_hold_baton(true);
    return count;
}

/* The timers of SwiftNIO and Dispatch. */
int timerfd_settime(int fd, int flags, const struct itimerspec *value, struct itimerspec *old) {
    static const struct itimerspec never;
    return (int)system_call(SYS_timerfd_settime, fd, flags, (long)(is_stopped ? &never : value), (long)old, 0, 0);
}

/* The event loop calls epoll_pwait2 by number. Older versions of valgrind lack it, and the loop's
 * fallback would cost a second system call. */
long syscall(long number, ...) {
    long a[6];
    va_list arguments;
    va_start(arguments, number);
    for (int i = 0; i < 6; i++) a[i] = va_arg(arguments, long);
    va_end(arguments);
    if (number != SYS_epoll_pwait2) return system_call(number, a[0], a[1], a[2], a[3], a[4], a[5]);
    const struct timespec *limit = (const struct timespec *)a[3];
    const int64_t ns = limit ? limit->tv_sec * second_ns + limit->tv_nsec : -1;
    const int ms = ns < 0 ? -1 : (int)((ns + 999999) / 1000000);
    const int count = epoll_wait((int)a[0], (struct epoll_event *)a[1], (int)a[2], ms);
    if (is_stopped) elapsed_ns += turn_ns;
    return count;
}

/* Without RWF_NOWAIT: as if the page cache had every block, on any file system. */
ssize_t preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags) {
    (void)flags;
    return preadv(fd, parts, count, offset);
}

/* The address of a memtable's arena seeds the heights in its skiplist, so it must not depend on
 * what other threads have mapped before. */
void *mmap(void *hint, size_t length, int protection, int flags, int fd, off_t offset) {
    static _Atomic uintptr_t next = UINT64_C(32) << 30;
    if (!hint && length >= 32 << 20) hint = (void *)atomic_fetch_add(&next, ((length >> 28) + 1) << 28);
    return (void *)system_call(SYS_mmap, (long)hint, (long)length, protection, flags, fd, offset);
}

/* The clocks first jump by over a second, so that periodic work is due, and then has the same phase
 * in every run. */
static void stop_clocks(void) {
    const clockid_t clocks[] = {CLOCK_REALTIME, CLOCK_MONOTONIC, CLOCK_BOOTTIME};
    for (int i = 0; i < 3; i++) {
        struct timespec now;
        clock_gettime(clocks[i], &now);
        stopped_ns[clocks[i]] = (now.tv_sec + 2) * second_ns;
    }
    is_stopped = 1;
}

/* Each packet is "stop" or a monitor command, and is acknowledged with one byte. */
static void *serve_commands(void *argument) {
    const int fd = (int)(intptr_t)argument;
    for (;;) {
        char command[128] = {0};
        /* The node must not outlive the benchmark. */
        if (read(fd, command, sizeof command - 1) <= 0) _exit(1);
        if (strcmp(command, "stop") == 0) {
            stop_clocks();
        } else {
            VALGRIND_MONITOR_COMMAND(command);
        }
        if (write(fd, "", 1) != 1) _exit(1);
    }
}

__attribute__((constructor)) static void start(void) {
    /* Valgrind's launcher loads this library too. */
    if (!RUNNING_ON_VALGRIND) return;
    pthread_key_create(&exit_key, drop_baton);
    if (getenv("COUNTS_STOPPED")) stop_clocks();
    /* The thread inherits the mask, and so takes none of the node's signals. */
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pthread_t thread;
    pthread_create(&thread, NULL, serve_commands, (void *)(intptr_t)atoi(getenv("COUNTS_CONTROL_FD")));
    pthread_sigmask(SIG_SETMASK, &before, NULL);
}
