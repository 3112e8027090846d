// Random access to an encoded posting list.
//
//     list    varint count | block                                        up to 128 postings
//             varint count | f32 least norm | skip entries | blocks       more
//     skip    u32 last document | u32 offset of the block | f32 least norm
//     block   u8 u8 u8 bit widths | documents - base | frequencies - 1 | lengths | u8 positions...
//
// Documents are packed as offsets from the block's base (frame of reference), not as gaps, so a
// seek searches in place and no block is ever unpacked. Full blocks round the width up to 16 bits,
// which a seek compares with SIMD instructions and without a branch.
#ifndef NEXA_POSTING_CURSOR_H
#define NEXA_POSTING_CURSOR_H

#include <string.h>

#include "nexa_postings.h"

// A fused multiply-add rounds differently, and scores must be equal on all nodes.
#pragma STDC FP_CONTRACT OFF

#define BM25_K1 1.2
#define BM25_B 0.75
#define SKIP_SIZE 12
#define NO_DOCUMENT UINT32_MAX

/// A term scores idf * (k1 + 1) / (1 + norm). `slope` is k1 * b / mean length.
static inline double bm25_norm(uint32_t frequency, uint32_t length, double slope) {
    return (BM25_K1 * (1 - BM25_B) + slope * length) / frequency;
}

static inline double bm25_slope(double mean_length) { return BM25_K1 * BM25_B / mean_length; }

static inline uint32_t load_u32(const uint8_t *at) {
    uint32_t value;
    memcpy(&value, at, 4);
    return value;
}

static inline float load_f32(const uint8_t *at) {
    float value;
    memcpy(&value, at, 4);
    return value;
}

static inline uint32_t unpack(const uint8_t *packed, uint32_t bit, uint32_t width) {
    uint64_t word;
    memcpy(&word, packed + (bit >> 3), 8);
    return (uint32_t)((word >> (bit & 7)) & ((UINT64_C(1) << width) - 1));
}

static inline uint32_t cursor_offset(const nexa_posting_cursor *c, uint32_t at) {
    return unpack(c->packed, at * c->document_bits, c->document_bits);
}

static inline uint32_t cursor_document(const nexa_posting_cursor *c, uint32_t at) { return c->base + cursor_offset(c, at); }

static inline uint32_t cursor_frequency(const nexa_posting_cursor *c, uint32_t at) {
    return 1 + unpack(c->packed, c->frequencies_at + at * c->frequency_bits, c->frequency_bits);
}

static inline uint32_t cursor_length(const nexa_posting_cursor *c, uint32_t at) {
    return unpack(c->packed, c->lengths_at + at * c->length_bits, c->length_bits);
}

static inline uint32_t block_last(const nexa_posting_cursor *c, uint32_t block) {
    return c->skips ? load_u32(c->skips + (size_t)block * SKIP_SIZE) : c->last;
}

static inline float block_norm_min(const nexa_posting_cursor *c, uint32_t block) {
    return c->skips ? load_f32(c->skips + (size_t)block * SKIP_SIZE + 8) : c->norm_min;
}

/// Marks the list as damaged and exhausts the cursor.
static inline bool cursor_fail(nexa_posting_cursor *c) {
    c->is_damaged = true;
    c->block = c->block_count;
    return false;
}

/// Makes the postings of `c->block` accessible, after checking that they lie within the list.
static inline bool cursor_enter(nexa_posting_cursor *c) {
    uint32_t block = c->block;
    if (c->entered == block) return true;
    size_t room = (size_t)(c->end - c->blocks);
    size_t offset = c->skips ? load_u32(c->skips + (size_t)block * SKIP_SIZE + 4) : 0;
    if (offset + 3 > room) return cursor_fail(c);
    const uint8_t *header = c->blocks + offset;
    // Loads the documents, frequencies and lengths together instead of one after the other.
    for (size_t line = 64; line <= 448 && offset + line < room; line += 64) __builtin_prefetch(header + line);
    if (header[0] > 31 || header[1] > 32 || header[2] > 32) return cursor_fail(c);
    c->size = block + 1 < c->block_count ? NEXA_POSTINGS_BLOCK : c->count - block * NEXA_POSTINGS_BLOCK;
    c->document_bits = header[0], c->frequency_bits = header[1], c->length_bits = header[2];
    c->frequencies_at = c->size * header[0];
    c->lengths_at = c->frequencies_at + c->size * header[1];
    size_t packed_size = (c->lengths_at + c->size * header[2] + 7) / 8;
    if (offset + 3 + packed_size + c->size > room) return cursor_fail(c);
    c->packed = header + 3;
    c->positions = c->packed + packed_size;
    c->base = block ? block_last(c, block - 1) + 1 : 0;
    c->last = cursor_document(c, c->size - 1);
    if (c->base > c->last || c->last >= c->document_count || c->last != block_last(c, block)) return cursor_fail(c);
    c->entered = block;
    c->position = 0;
    return true;
}

/// Returns the size of the count in front of a list; 0 if it is damaged.
static inline size_t read_count(const uint8_t *list, size_t size, uint32_t *count) {
    *count = 0;
    for (size_t at = 0; at < size && at < 4; at++) {
        *count |= (uint32_t)(list[at] & 0x7F) << (7 * at);
        if (list[at] < 0x80) return *count ? at + 1 : 0;
    }
    return 0;
}

static inline bool cursor_open(nexa_posting_cursor *c, const uint8_t *list, size_t size, uint32_t document_count) {
    *c = (nexa_posting_cursor){.end = list + size, .document_count = document_count, .entered = UINT32_MAX};
    size_t at = read_count(list, size, &c->count);
    if (!at || c->count > document_count) return cursor_fail(c);
    c->block_count = (c->count + NEXA_POSTINGS_BLOCK - 1) / NEXA_POSTINGS_BLOCK;
    c->blocks = list + at;
    if (c->block_count == 1) return cursor_enter(c);
    if (at + 4 + (size_t)c->block_count * SKIP_SIZE > size) return cursor_fail(c);
    c->norm_min = load_f32(list + at);
    c->skips = list + at + 4;
    c->blocks = c->skips + (size_t)c->block_count * SKIP_SIZE;
    return true;
}

/// Passes the blocks that end before `target`, without entering one. Returns false at the end.
static inline bool cursor_skip(nexa_posting_cursor *c, uint32_t target) {
    while (c->block + 16 < c->block_count && block_last(c, c->block + 15) < target) c->block += 16;
    while (c->block < c->block_count && block_last(c, c->block) < target) c->block++;
    return c->block < c->block_count;
}

/// The number of a full block's 16-bit offsets that are below `wanted`; at most 127.
static inline uint32_t count_below(const uint8_t *packed, uint16_t wanted) {
    typedef uint16_t lanes __attribute__((vector_size(16), aligned(1), may_alias));
    typedef uint16_t offset __attribute__((aligned(1), may_alias));
    // First the group of 16, by the last offset of each.
    uint32_t group = 0;
    for (size_t last = 15; last < NEXA_POSTINGS_BLOCK - 1; last += 16) group += ((const offset *)packed)[last] < wanted;
    const lanes *pair = (const lanes *)packed + 2 * group;
    lanes counts = -(lanes)(pair[0] < wanted) - (lanes)(pair[1] < wanted);
    uint64_t halves[2];
    memcpy(halves, &counts, sizeof halves);
    return (16 * group + (uint32_t)((halves[0] + halves[1]) * UINT64_C(0x0001000100010001) >> 48)) & (NEXA_POSTINGS_BLOCK - 1);
}

/// Moves to the first posting at or after `target` and returns its document.
/// Targets must not descend.
static inline uint32_t cursor_seek(nexa_posting_cursor *c, uint32_t target) {
    if (c->entered != c->block || c->last < target) {
        if (!cursor_skip(c, target) || !cursor_enter(c)) return NO_DOCUMENT;
    }
    if (c->document_bits == 16 && c->size == NEXA_POSTINGS_BLOCK && target > c->base) {
        c->position = count_below(c->packed, (uint16_t)(target - c->base));
        return cursor_document(c, c->position);
    }
    uint32_t at = c->position, document = cursor_document(c, at);
    if (document >= target) return document;
    // The posting at `at` is below the target, and the block's last one is not.
    uint32_t wanted = target - c->base;
    for (uint32_t span = c->size - 1 - at; span > 1;) {
        uint32_t half = span / 2;
        at = cursor_offset(c, at + half) < wanted ? at + half : at;
        span -= half;
    }
    c->position = at + 1;
    return cursor_document(c, at + 1);
}

#endif
