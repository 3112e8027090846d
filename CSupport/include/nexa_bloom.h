/* Blocked Bloom filter: all bits of a key lie in one line of 64 bytes, so a look-up costs one cache miss. Keys are given as
 * 64-bit hashes.
 *
 *   filter = u8 kind (1) | u8 probes | u16 0 | u32 key count | u32 line count | u32 0 | lines of 64 bytes
 *   line   = (high half of the hash * line count) >> 32
 *   probes = the low half times 0x9E3779B9, again and again; its top nine bits are the bit in the line */
#ifndef NEXA_BLOOM_H
#define NEXA_BLOOM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "nexa_status.h"

#define NEXA_BLOOM_HEADER_BYTE_COUNT 16u
#define NEXA_BLOOM_LINE_BYTE_COUNT 64u

typedef struct nexa_bloom {
    const uint8_t *lines;
    uint32_t line_count;
    uint32_t probe_count;
    uint32_t key_count;
} nexa_bloom;

/* Bytes of a filter for that many distinct keys; 0 when one of the numbers is beyond the limits of the format. */
size_t nexa_bloom_byte_count(size_t key_count, unsigned bits_per_key);

/* Builds the filter in `out`, which has `nexa_bloom_byte_count` bytes. */
nexa_status nexa_bloom_build(const uint64_t *hashes, size_t count, unsigned bits_per_key, uint8_t *out, size_t out_len);

/* Checks a filter; the view borrows its bytes. Fastest where the lines are 64-byte aligned. */
nexa_status nexa_bloom_open(const uint8_t *bytes, size_t len, nexa_bloom *bloom);

/* The line of the keys with this hash. */
static inline const uint8_t *nexa_bloom_line(const nexa_bloom *bloom, uint64_t hash) {
    return bloom->lines + ((hash >> 32) * bloom->line_count >> 32) * NEXA_BLOOM_LINE_BYTE_COUNT;
}

/* Prefetches the line that `nexa_bloom_may_contain` reads for this hash. */
static inline void nexa_bloom_prefetch(const nexa_bloom *bloom, uint64_t hash) { __builtin_prefetch(nexa_bloom_line(bloom, hash)); }

/* False: no key with this hash was added. */
static inline bool nexa_bloom_may_contain(const nexa_bloom *bloom, uint64_t hash) {
    const uint8_t *bytes = nexa_bloom_line(bloom, hash);
    uint32_t probe = (uint32_t)hash;
    for (uint32_t i = 0; i < bloom->probe_count; i++) {
        probe *= 0x9E3779B9u;
        uint32_t bit = probe >> 23;
        if ((bytes[bit >> 3] >> (bit & 7) & 1) == 0) return false;
    }
    return true;
}

/* Writes the positions of the hashes that `nexa_bloom_may_contain` allows, and returns their number.
 * `places` has room for `count`. No branch depends on a probe, so their cache misses overlap. */
size_t nexa_bloom_select(const nexa_bloom *bloom, const uint64_t *hashes, size_t count, size_t *places);

#endif
