// A resolver for tests, loaded with LD_PRELOAD. It answers for names that end in
// ".test", so no query leaves the machine.
//
// The file $NEXA_TEST_NAMES/NAME holds the numeric address of NAME, or "-" for a failure of the name
// server. While it is missing, a lookup hangs. Each lookup first appends a byte to NAME.lookups.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static FILE *open_entry(const char *name, const char *suffix, const char *mode) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s%s", getenv("NEXA_TEST_NAMES"), name, suffix);
    return fopen(path, mode);
}

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                struct addrinfo **found) {
    __typeof__(&getaddrinfo) next = dlsym(RTLD_NEXT, "getaddrinfo");
    const char *domain = name ? strrchr(name, '.') : NULL;
    if (!domain || strcmp(domain, ".test") != 0) return next(name, service, hints, found);
    FILE *file = open_entry(name, ".lookups", "a");
    if (!file || fputc('.', file) == EOF || fclose(file) != 0) abort();
    for (char address[64];; usleep(5000)) {
        if (!(file = open_entry(name, "", "r"))) continue;
        int count = fscanf(file, "%63s", address);
        fclose(file);
        if (count == 1 && address[0] == '-') return EAI_AGAIN;
        if (count == 1) return next(address, service, hints, found);
    }
}
