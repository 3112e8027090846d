/* Reduces documents to some of their top-level fields, in one pass over each. */
#ifndef NEXA_SELECT_H
#define NEXA_SELECT_H

#include <stddef.h>
#include <stdint.h>

#include "nexa_msgpack.h"

#define NEXA_SELECT_NAMES_MAX 64
/* The most maps in one call. */
#define NEXA_SELECT_MAPS_MAX 16
/* The output of a map needs this many bytes more than the map. */
#define NEXA_SELECT_SLACK 40

/* It learns the layout of the maps, so it is confined to one thread at a time. */
typedef struct nexa_selection nexa_selection;

/* Copies the names, which are distinct and at most NEXA_SELECT_NAMES_MAX. NULL: out of memory. */
nexa_selection *nexa_selection_create(const nexa_bytes *names, size_t count);
void nexa_selection_destroy(nexa_selection *selection);

/* Replaces each of `maps` by the map of its selected fields, in their order. The results are written
 * to `out`, which has room for each map and its NEXA_SELECT_SLACK. What is no map with strings as
 * names, or is malformed before the last of these fields, may be left as it is. Of two fields with
 * one name, either is selected. */
void nexa_select(nexa_selection *selection, nexa_bytes *maps, size_t count, uint8_t *out);

#endif
