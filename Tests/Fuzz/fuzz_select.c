/* Selects fields of arbitrary bytes, and compares the result for valid maps with a plain search. */
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "nexa_select.h"

enum { NAMES = 4, ROUNDS = 2 };

static bool is_same(nexa_bytes a, nexa_bytes b) { return a.len == b.len && (a.len == 0 || memcmp(a.ptr, b.ptr, a.len) == 0); }

static void check(nexa_bytes map, nexa_bytes selected, const nexa_bytes *names, size_t count) {
    size_t offset, size = 1;
    const bool is_map = map.len != 0 && ((map.ptr[0] & 0xf0) == 0x80 || (map.ptr[0] & 0xfe) == 0xde);
    if (!is_map || nexa_mp_validate(map.ptr, map.len, 32, 1, &offset) != NEXA_MP_OK) return;
    for (size_t i = 0; i < count; i++) {
        const nexa_bytes value = nexa_mp_map_find(map.ptr, map.len, names[i].ptr, names[i].len);
        if (!is_same(value, nexa_mp_map_find(selected.ptr, selected.len, names[i].ptr, names[i].len))) abort();
        /* The header of a name has at most five bytes. */
        if (value.len != 0) size += 5 + names[i].len + value.len;
    }
    if (selected.len > size || nexa_mp_skip(selected.ptr, selected.len) != selected.len) abort();
}

/* The input is a byte that chooses the names, a byte for each lane that changes its copy of the
 * map, and the map. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const char *const texts[] = {"", "a", "b", "_id", "abcdefghi", "0123456789012345678901234567890123"};
    if (size < 1 + NEXA_SELECT_MAPS_MAX) return 0;
    nexa_bytes names[NAMES], maps[NEXA_SELECT_MAPS_MAX], selected[NEXA_SELECT_MAPS_MAX];
    size_t count = 0, room = 0;
    for (size_t i = 0; i < 6 && count < NAMES; i++) {
        if (data[0] >> i & 1) names[count++] = (nexa_bytes){(const uint8_t *)texts[i], strlen(texts[i])};
    }
    const size_t lane_count = NEXA_SELECT_MAPS_MAX - 5 * (data[0] >> 6), len = size - 1 - NEXA_SELECT_MAPS_MAX;
    for (size_t i = 0; i < lane_count; i++) {
        const uint8_t change = data[1 + i];
        const size_t kept = change >= 0xf0 ? len * (change & 15) / 16 : len;
        uint8_t *const copy = memcpy(malloc(kept), data + 1 + NEXA_SELECT_MAPS_MAX, kept);
        if (change != 0 && change < kept) copy[change] ^= 3;
        maps[i] = (nexa_bytes){copy, kept};
        room += kept + NEXA_SELECT_SLACK;
    }
    nexa_selection *const selection = nexa_selection_create(names, count);
    uint8_t *const out = malloc(room);
    for (int round = 0; round < ROUNDS; round++) {
        memcpy(selected, maps, lane_count * sizeof *maps);
        nexa_select(selection, selected, lane_count, out);
        for (size_t i = 0; i < lane_count; i++) check(maps[i], selected[i], names, count);
    }
    for (size_t i = 0; i < lane_count; i++) free((void *)maps[i].ptr);
    free(out);
    nexa_selection_destroy(selection);
    return 0;
}
