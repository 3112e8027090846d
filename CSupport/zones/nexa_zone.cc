#include "nexa_zone.h"

#include <absl/time/time.h>
#include <sys/stat.h>

struct nexa_zone {
    absl::TimeZone rules;
};

nexa_zone *nexa_zone_open(const char *path) {
    /* The library also remembers each path that failed, so it is given only files that exist. */
    struct stat status;
    absl::TimeZone rules;
    if (stat(path, &status) != 0 || !S_ISREG(status.st_mode) || !absl::LoadTimeZone(path, &rules)) return nullptr;
    return new nexa_zone{rules};
}

void nexa_zone_close(nexa_zone *zone) { delete zone; }

int64_t nexa_zone_offset(const nexa_zone *zone, int64_t seconds) {
    return zone->rules.At(absl::FromUnixSeconds(seconds)).offset;
}
