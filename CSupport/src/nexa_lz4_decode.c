/* Decodes an LZ4 block that was compressed with a dictionary; total for any input.
 *
 * LZ4_decompress_safe_usingDict leaves its fast path for each match in the dictionary, and most
 * matches of a small block lie there. Here the source of a match is selected without a branch.
 *
 *   sequence = token | literal length - 15? | literals | u16 offset | match length - 19?
 *   token    = literal length << 4 | match length - 4; at 15, bytes are added up to one below 255
 *
 * The last sequence ends after its literals. */
#include <stdbool.h>
#include <string.h>

#include "nexa_lz4.h"

enum { MATCH_MIN = 4, EXTENDED = 15, STEP = NEXA_DICTIONARY_SLACK };

typedef uint8_t half_step __attribute__((vector_size(STEP / 2)));

typedef struct decoder {
    const uint8_t *in;
    const uint8_t *in_end;
    uint8_t *out;
    size_t position;
    size_t out_len;
    const uint8_t *dictionary_end;
    size_t dictionary_len;
} decoder;

/* Loads before it stores, so the ranges may overlap beyond the bytes that count. */
static inline void copy_step(uint8_t *to, const uint8_t *from) {
    half_step low, high;
    memcpy(&low, from, sizeof low);
    memcpy(&high, from + sizeof low, sizeof high);
    memcpy(to, &low, sizeof low);
    memcpy(to + sizeof low, &high, sizeof high);
}

/* Copies `len` bytes, and fewer than STEP beyond them. */
static inline void copy_steps(uint8_t *to, const uint8_t *from, size_t len) {
    for (size_t done = 0; done < len; done += STEP) copy_step(to + done, from + done);
}

/* Decodes sequences with copies of fixed length. Stops before one that is near the end of a buffer,
 * very long or invalid, or whose match overlaps itself or the end of the dictionary. */
static inline void decode_common_sequences(decoder *d) {
    while (d->in_end - d->in >= STEP && d->out_len - d->position >= 2 * STEP) {
        const uint8_t *in = d->in + 1;
        size_t literal_len = d->in[0] >> 4, match_len = d->in[0] & 15;
        if (__builtin_expect(literal_len == EXTENDED, 0)) {
            if (*in == 255) return;
            literal_len += *in++;
            if ((size_t)(d->in_end - in) < literal_len + STEP || d->out_len - d->position < literal_len + STEP) return;
            copy_steps(d->out + d->position, in, literal_len);
        } else {
            memcpy(d->out + d->position, in, 16);
        }
        in += literal_len;
        const size_t position = d->position + literal_len, offset = in[0] | (size_t)in[1] << 8;
        const size_t is_extended = (match_len + 1) >> 4;
        match_len += MATCH_MIN + (in[2] & -is_extended);

        const size_t in_dictionary = -(size_t)(offset > position);
        /* From the start of the match to the end of the dictionary, or of the output so far. */
        const size_t available = offset - (position & in_dictionary);
        if (__builtin_expect(available < match_len || offset > position + d->dictionary_len, 0)) return;
        const uint8_t *source = (in_dictionary ? d->dictionary_end : d->out + position) - available;
        if (__builtin_expect(match_len > STEP, 0)) {
            if (in[2] == 255 || d->out_len - position < match_len + STEP) return;
            copy_steps(d->out + position, source, match_len);
        } else {
            copy_step(d->out + position, source);
        }
        d->position = position + match_len;
        d->in = in + 2 + is_extended;
    }
}

static inline bool extend_length(decoder *d, size_t *len) {
    if (*len != EXTENDED) return true;
    while (d->in < d->in_end) {
        const uint8_t more = *d->in++;
        *len += more;
        if (more != 255) return true;
    }
    return false;
}

static inline bool decode_literals(decoder *d, size_t len) {
    if (!extend_length(d, &len) || len > (size_t)(d->in_end - d->in) || len > d->out_len - d->position) return false;
    if (len > 0) memcpy(d->out + d->position, d->in, len);
    d->in += len;
    d->position += len;
    return true;
}

static inline bool decode_match(decoder *d, size_t len) {
    if (d->in_end - d->in < 2) return false;
    size_t offset = d->in[0] | (size_t)d->in[1] << 8;
    d->in += 2;
    if (!extend_length(d, &len)) return false;
    len += MATCH_MIN;
    if (offset == 0 || offset > d->position + d->dictionary_len || len > d->out_len - d->position) return false;
    if (offset > d->position) {
        const size_t available = offset - d->position, count = available < len ? available : len;
        memcpy(d->out + d->position, d->dictionary_end - available, count);
        d->position += count;
        len -= count;
    }
    /* A match that overlaps itself repeats `offset` bytes; each copy doubles the repetition. */
    for (; len > 0; offset *= 2) {
        const size_t count = offset < len ? offset : len;
        memcpy(d->out + d->position, d->out + d->position - offset, count);
        d->position += count;
        len -= count;
    }
    return true;
}

bool nexa_lz4_decompress_with(nexa_dictionary dictionary, const uint8_t *src, size_t len, uint8_t *dst, size_t raw_len) {
    if (len == 0 || dictionary.len == 0) return false;
    decoder d = {.in = src, .in_end = src + len, .out = dst, .out_len = raw_len,
                 .dictionary_end = dictionary.bytes + dictionary.len, .dictionary_len = dictionary.len};
    for (;;) {
        decode_common_sequences(&d);
        if (d.in == d.in_end) return false;
        const uint8_t token = *d.in++;
        if (!decode_literals(&d, token >> 4)) return false;
        if (d.in == d.in_end) return d.position == raw_len;
        if (!decode_match(&d, token & 15)) return false;
    }
}
