// Encodes, decodes and counts posting lists. nexa_posting_cursor.h draws the format.
#include <float.h>

#include "nexa_posting_cursor.h"

static uint8_t width_of(uint32_t value) { return value ? (uint8_t)(32 - __builtin_clz(value)) : 0; }

typedef struct {
    uint8_t *out;
    uint64_t pending;
    uint32_t bit_count;
} bit_writer;

static inline void pack(bit_writer *writer, uint32_t value, uint32_t width) {
    writer->pending |= (uint64_t)value << writer->bit_count;
    writer->bit_count += width;
    memcpy(writer->out, &writer->pending, 8);
    writer->out += writer->bit_count >> 3;
    writer->pending >>= writer->bit_count & ~7u;
    writer->bit_count &= 7;
}

static uint8_t *encode_block(const nexa_posting *postings, uint32_t count, uint32_t base, uint8_t *out) {
    uint32_t frequencies = 0, lengths = 0;
    for (uint32_t i = 0; i < count; i++) frequencies |= postings[i].frequency - 1, lengths |= postings[i].length;
    uint8_t widths[3] = {width_of(postings[count - 1].document - base), width_of(frequencies), width_of(lengths)};
    if (count == NEXA_POSTINGS_BLOCK && widths[0] < 16) widths[0] = 16;
    memcpy(out, widths, 3);
    bit_writer writer = {.out = out + 3};
    for (uint32_t i = 0; i < count; i++) pack(&writer, postings[i].document - base, widths[0]);
    for (uint32_t i = 0; i < count; i++) pack(&writer, postings[i].frequency - 1, widths[1]);
    for (uint32_t i = 0; i < count; i++) pack(&writer, postings[i].length, widths[2]);
    out = writer.out + (writer.bit_count > 0);
    for (uint32_t i = 0; i < count; i++) *out++ = postings[i].positions;
    return out;
}

size_t nexa_postings_bound(size_t count) {
    return 8 + (count / NEXA_POSTINGS_BLOCK + 1) * (SKIP_SIZE + 3) + 13 * count + NEXA_POSTINGS_PADDING;
}

size_t nexa_postings_encode(const nexa_posting *postings, uint32_t count, double mean_length, uint8_t *out) {
    uint8_t *at = out;
    uint32_t rest = count;
    for (; rest >= 0x80; rest >>= 7) *at++ = (uint8_t)(rest | 0x80);
    *at++ = (uint8_t)rest;
    if (count <= NEXA_POSTINGS_BLOCK) return (size_t)(encode_block(postings, count, 0, at) - out);
    uint8_t *header = at, *skip = header + 4;
    uint8_t *blocks = at = skip + (size_t)((count + NEXA_POSTINGS_BLOCK - 1) / NEXA_POSTINGS_BLOCK) * SKIP_SIZE;
    double slope = bm25_slope(mean_length);
    float list_min = FLT_MAX;
    for (uint32_t first = 0; first < count; first += NEXA_POSTINGS_BLOCK, skip += SKIP_SIZE) {
        uint32_t size = count - first < NEXA_POSTINGS_BLOCK ? count - first : NEXA_POSTINGS_BLOCK;
        float block_min = FLT_MAX;
        for (uint32_t i = first; i < first + size; i++) {
            float norm = (float)bm25_norm(postings[i].frequency, postings[i].length, slope);
            if (norm < block_min) block_min = norm;
        }
        if (block_min < list_min) list_min = block_min;
        uint32_t offset = (uint32_t)(at - blocks);
        memcpy(skip, &postings[first + size - 1].document, 4);
        memcpy(skip + 4, &offset, 4);
        memcpy(skip + 8, &block_min, 4);
        at = encode_block(postings + first, size, first ? postings[first - 1].document + 1 : 0, at);
    }
    memcpy(header, &list_min, 4);
    return (size_t)(at - out);
}

uint32_t nexa_postings_count(const uint8_t *list, size_t size) {
    uint32_t count;
    return read_count(list, size, &count) ? count : 0;
}

bool nexa_postings_decode(const uint8_t *list, size_t size, uint32_t document_count, nexa_posting *out) {
    nexa_posting_cursor c;
    uint32_t least = 0;
    for (cursor_open(&c, list, size, document_count); c.block < c.block_count && cursor_enter(&c); c.block++) {
        for (uint32_t at = 0; at < c.size; at++, out++) {
            *out = (nexa_posting){cursor_document(&c, at), cursor_frequency(&c, at), cursor_length(&c, at), c.positions[at]};
            if (out->document < least || out->document > c.last || !out->frequency) return false;
            least = out->document + 1;
        }
    }
    return !c.is_damaged;
}

int64_t nexa_postings_count_in_bitmap(const uint8_t *list, size_t size, uint32_t document_count, const uint64_t *bitmap) {
    nexa_posting_cursor c;
    int64_t found = 0;
    for (cursor_open(&c, list, size, document_count); c.block < c.block_count && cursor_enter(&c); c.block++) {
        for (uint32_t at = 0; at < c.size; at++) {
            uint32_t document = cursor_document(&c, at);
            if (document > c.last) return -1;
            found += (int64_t)(bitmap[document >> 6] >> (document & 63) & 1);
        }
    }
    return c.is_damaged ? -1 : found;
}

int64_t nexa_postings_count_in_array(
    const uint8_t *list, size_t size, uint32_t document_count, const uint32_t *documents, size_t count) {
    nexa_posting_cursor c;
    int64_t found = 0;
    cursor_open(&c, list, size, document_count);
    for (size_t i = 0; i < count; i++) found += cursor_seek(&c, documents[i]) == documents[i];
    return c.is_damaged ? -1 : found;
}
