/* See nexa_select.h.
 *
 * The walk over a map is a chain of dependent loads, some 17 cycles for each field. So several maps
 * are walked in turns, one lane for each, and their chains overlap.
 *
 * The documents of a collection mostly have their fields in the same order. The lanes therefore
 * first skip to the positions at which the selected fields were in an earlier map, without reading
 * other names (speculation as in Mison; Li et al., VLDB 2017). Lanes that miss start again and search. */
#include "nexa_select.h"

#include <stdlib.h>

#include "../wire/nexa_path.h"

/* What `skip` may read: a fixstr and two bytes of its value. */
#define HEAD_BYTES_MAX 34
#define CHUNK_BYTES 32
/* Lanes whose positions fit in registers. */
#define GROUP 8
/* The calls without speculation, after one in which most lanes missed. */
#define BACKOFF_CALLS 16

struct nexa_selection {
    /* By `signature`: a bit for each length below 32 that a selected name has. */
    uint32_t lengths[256];
    /* The selected fields in the order of the learned map, each after `gap` others. */
    struct {
        uint32_t gap, name;
    } layout[NEXA_SELECT_NAMES_MAX];
    bool has_layout;
    uint32_t backoff;
    size_t count;
    nexa_bytes names[];
};

typedef struct {
    /* The next entry. Before `limit`, HEAD_BYTES_MAX are left. */
    const uint8_t *p, *limit, *end;
    /* The entries so far lie from `out` + 3 to `at`. */
    uint8_t *out, *at;
    /* A bit for each name. */
    uint64_t found;
    nexa_bytes *map;
} lane;

static inline uint8_t signature(const uint8_t *name, const uint8_t *end) { return (uint8_t)(name[0] + 8 * end[-1]); }

nexa_selection *nexa_selection_create(const nexa_bytes *names, size_t count) {
    size_t size = sizeof(nexa_selection) + count * sizeof(nexa_bytes);
    for (size_t i = 0; i < count; i++) size += names[i].len;
    nexa_selection *const s = calloc(1, size);
    if (s == NULL) return NULL;
    s->count = count;
    uint8_t *text = (uint8_t *)(s->names + count);
    for (size_t i = 0; i < count; text += names[i++].len) {
        const size_t len = names[i].len;
        s->names[i] = (nexa_bytes){text, len};
        if (len > 0) memcpy(text, names[i].ptr, len);
        if (len > 0 && len < 32) s->lengths[signature(text, text + len)] |= (uint32_t)1 << len;
    }
    /* The empty name has no signature. */
    for (size_t i = 0; i < 256; i++) s->lengths[i] |= 1;
    return s;
}

void nexa_selection_destroy(nexa_selection *s) { free(s); }

static inline bool begin(lane *l, nexa_bytes *map, uint8_t *out) {
    const uint8_t *const start = map->ptr, *const end = start + map->len;
    mp_head h;
    if (!mp_read_head(start, end, &h) || h.kind != MP_MAP) return false;
    *l = (lane){h.body, map->len > HEAD_BYTES_MAX ? end - HEAD_BYTES_MAX : start, end, out, out + 3, 0, map};
    return true;
}

static inline void finish(const lane *l, size_t count) {
    uint8_t *const start = count < 16 ? l->out + 2 : l->out;
    l->out[0] = 0xde;
    l->out[1] = 0;
    l->out[2] = (uint8_t)(count < 16 ? 0x80 + count : count);
    *l->map = (nexa_bytes){start, (size_t)(l->at - start)};
}

/* Returns the end of the entry at `p`; NULL if it is malformed, or its name is no string. */
static inline __attribute__((always_inline)) const uint8_t *read_entry(const lane *l, const uint8_t *p, nexa_bytes *name) {
    mp_head h;
    if (__builtin_expect(p < l->limit && (size_t)*p - 0xa0 < 32, 1)) h = (mp_head){.body = p + 1, .len = *p - 0xa0};
    else if (!mp_read_head(p, l->end, &h) || h.kind != MP_STR || h.body + h.len == l->end) return NULL;
    *name = (nexa_bytes){h.body, h.len};
    const uint8_t *const value = h.body + h.len;
    const size_t size = mp_fixed_size[*value];
    return size != 0 && size <= (size_t)(l->end - value) ? value + size : mp_next(value, l->end);
}

static inline bool is_named(nexa_bytes name, nexa_bytes wanted) {
    return name.len == wanted.len && mp_names_equal(name.ptr, wanted.ptr, name.len);
}

/* The number of the name; `count` if it is not selected. */
static inline size_t number_of(const nexa_selection *s, nexa_bytes name) {
    size_t i = 0;
    while (i < s->count && !is_named(name, s->names[i])) i++;
    return i;
}

static inline void copy_entry(lane *l, const uint8_t *next) {
    const size_t len = (size_t)(next - l->p);
    if (len <= CHUNK_BYTES && l->p < l->limit) memcpy(l->at, l->p, CHUNK_BYTES);
    else memcpy(l->at, l->p, len);
    l->at += len;
}

/* MARK: Searching */

/* Passes one entry. Returns false once the lane is over. */
static inline bool search_entry(const nexa_selection *s, lane *l) {
    const uint8_t *const p = l->p;
    if (__builtin_expect(p < l->limit && (size_t)*p - 0xa0 < 32, 1)) {
        const size_t len = (size_t)*p - 0xa0, size = mp_fixed_size[p[1 + len]];
        if (__builtin_expect((s->lengths[signature(p + 1, p + 1 + len)] >> len & 1) == 0 && size != 0, 1)) {
            if (size > (size_t)(l->end - p) - 1 - len) return false;
            l->p = p + 1 + len + size;
            return true;
        }
    }
    if (p != l->end) {
        nexa_bytes name;
        const uint8_t *const next = read_entry(l, p, &name);
        if (next == NULL) return false;
        const size_t number = number_of(s, name);
        if (number < s->count && (l->found >> number & 1) == 0) {
            copy_entry(l, next);
            l->found |= (uint64_t)1 << number;
        }
        l->p = next;
        if (l->found != UINT64_MAX >> (64 - s->count)) return true;
    }
    finish(l, (size_t)__builtin_popcountll(l->found));
    return false;
}

static void search(const nexa_selection *s, lane *lanes, size_t count) {
    for (lane *last = lanes + count; last != lanes;) {
        for (lane *l = last; l != lanes;) {
            if (!search_entry(s, --l)) *l = *--last;
        }
    }
}

/* MARK: Speculating */

/* False if the map lacks a selected field. */
static bool learn(nexa_selection *s, const lane *l) {
    uint64_t found = 0;
    const uint8_t *p = l->p;
    for (uint32_t count = 0, gap = 0; count < s->count;) {
        nexa_bytes name;
        if ((p = read_entry(l, p, &name)) == NULL) return false;
        const size_t number = number_of(s, name);
        if (number == s->count || found >> number & 1) {
            gap++;
            continue;
        }
        found |= (uint64_t)1 << number;
        s->layout[count].gap = gap;
        s->layout[count++].name = (uint32_t)number;
        gap = 0;
    }
    return true;
}

/* The address after the entry at `p`. One that is not below the map's end stays so. */
static inline __attribute__((always_inline)) uintptr_t skip(const lane *l, uintptr_t address) {
    const uint8_t *const p = (const uint8_t *)address;
    if (__builtin_expect(address < (uintptr_t)l->limit && (size_t)*p - 0xa0 < 32, 1)) {
        const uint8_t *const value = p + *p - 0x9f;
        const size_t size = mp_fixed_size[*value];
        if (__builtin_expect(size != 0, 1)) return (uintptr_t)value + size;
        if (*value == 0xd9) return (uintptr_t)value + 2 + value[1];
    }
    if (address >= (uintptr_t)l->end) return address;
    const size_t room = (size_t)(l->end - p), name_len = nexa_mp_skip(p, room);
    const size_t value_len = name_len != 0 ? nexa_mp_skip(p + name_len, room - name_len) : 0;
    return address + (value_len != 0 ? name_len + value_len : room);
}

static __attribute__((noinline)) void skip_group(lane *lanes, uint32_t count) {
    uintptr_t p[GROUP];
#pragma clang loop unroll(full)
    for (size_t i = 0; i < GROUP; i++) p[i] = (uintptr_t)lanes[i].p;
    for (; count != 0; count--) {
#pragma clang loop unroll(full)
        for (size_t i = 0; i < GROUP; i++) p[i] = skip(&lanes[i], p[i]);
    }
#pragma clang loop unroll(full)
    for (size_t i = 0; i < GROUP; i++) lanes[i].p = p[i] < (uintptr_t)lanes[i].end ? (const uint8_t *)p[i] : lanes[i].end;
}

/* Finishes the lanes that have the learned layout. Returns a bit for each of the others. */
static uint32_t speculate(const nexa_selection *s, lane *lanes) {
    uint32_t missed = 0;
    for (size_t field = 0; field < s->count; field++) {
        if (s->layout[field].gap != 0) skip_group(lanes, s->layout[field].gap);
        const nexa_bytes wanted = s->names[s->layout[field].name];
        for (lane *l = lanes; l != lanes + GROUP; l++) {
            nexa_bytes name;
            const uint8_t *const next = read_entry(l, l->p, &name);
            if (next != NULL && is_named(name, wanted)) {
                copy_entry(l, next);
                l->p = next;
            } else {
                missed |= 1u << (l - lanes);
                l->p = l->end;
            }
        }
    }
    for (size_t i = 0; i < GROUP; i++) {
        if ((missed >> i & 1) == 0) finish(&lanes[i], s->count);
    }
    return missed;
}

void nexa_select(nexa_selection *s, nexa_bytes *maps, size_t count, uint8_t *out) {
    lane lanes[NEXA_SELECT_MAPS_MAX];
    size_t lane_count = 0, open_count = 0, next = 0;
    for (size_t i = 0; i < count; out += maps[i++].len + NEXA_SELECT_SLACK) lane_count += begin(&lanes[lane_count], &maps[i], out);
    if (s->count == 0) {
        while (next < lane_count) finish(&lanes[next++], 0);
    } else if (s->backoff > 0) {
        s->backoff--;
    } else if (lane_count >= GROUP) {
        if (!s->has_layout) s->has_layout = learn(s, &lanes[0]);
        for (; s->has_layout && lane_count - next >= GROUP; next += GROUP) {
            const uint32_t missed = speculate(s, lanes + next);
            for (size_t i = 0; missed >> i != 0; i++) {
                if (missed >> i & 1) begin(&lanes[open_count++], lanes[next + i].map, lanes[next + i].out);
            }
            if (missed != 0 && __builtin_popcount(missed) > GROUP / 2) s->has_layout = false;
        }
        if (!s->has_layout) s->backoff = BACKOFF_CALLS;
    }
    while (next < lane_count) lanes[open_count++] = lanes[next++];
    search(s, lanes, open_count);
}
