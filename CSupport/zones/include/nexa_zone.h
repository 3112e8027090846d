/* Time zones of the tz database, by Abseil's time library (CCTZ). Any number of threads may share
 * a zone.
 *
 * A target of its own, because it is C++. */
#ifndef NEXA_ZONE_H
#define NEXA_ZONE_H

#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct nexa_zone nexa_zone;

/* The zone in the TZif file at this absolute path; NULL if there is no such file, or if it counts
 * leap seconds. The library reads each file once, and keeps it until the process ends. */
nexa_zone *nexa_zone_open(const char *path);

void nexa_zone_close(nexa_zone *zone);

/* Seconds ahead of UTC at an instant, which is given in seconds since 1970. */
int64_t nexa_zone_offset(const nexa_zone *zone, int64_t seconds);

#ifdef __cplusplus
}
#endif

#endif
