/* Kernels of nexa_codes.h in plain C. */
#include "nexa_codes_kernels.h"

#define TARGET

static inline uint32_t signs_of(const float *v) {
    uint32_t bits = 0;
    for (uint32_t j = 0; j < 32; j++) bits |= (uint32_t)(v[j] >= 0) << j;
    return bits;
}

#define SIGNS(v) signs_of(v)

#include "nexa_codes_floats.h"

static void dots(const int8_t *query, const int8_t *rows, size_t count, size_t d, int32_t *out) {
    for (size_t i = 0; i < count; i++, rows += d) {
        int32_t sum = 0;
        for (size_t j = 0; j < d; j++) sum += (int32_t)query[j] * rows[j];
        out[i] = sum;
    }
}

static void sums_binary(const uint8_t *table, const uint8_t *codes, size_t count, size_t d, int32_t *out) {
    for (size_t j = 0; j < count; j++) out[j] = 0;
    for (size_t i = 0; i < d / 8; i++, table += 32, codes += count) {
        for (size_t j = 0; j < count; j++) out[j] += table[codes[j] & 15] + table[16 + (codes[j] >> 4)];
    }
}

static void sums_int4(const int8_t *query, const uint8_t *codes, size_t count, size_t d, int32_t *out) {
    for (size_t i = 0; i < count; i++) {
        int32_t sum = 0;
        for (size_t j = 0; j < d; j += 64, codes += 32) {
            for (size_t l = 0; l < 32; l++) sum += query[j + l] * (codes[l] & 15) + query[j + 32 + l] * (codes[l] >> 4);
        }
        out[i] = sum;
    }
}

static inline void sums_sketch(const uint8_t *tables, const uint8_t *run, size_t d, const uint8_t *ahead, int32_t *out) {
    for (size_t j = 0; j < NEXA_SKETCH_RUN; j++) out[j] = 0;
    for (size_t i = 0; i < d / 8; i++, run += NEXA_SKETCH_RUN) {
        const uint8_t *const table = tables + i / 4 * 128 + i % 4 * 16;
        for (size_t j = 0; j < NEXA_SKETCH_RUN; j++) out[j] += table[run[j] & 15] + table[64 + (run[j] >> 4)];
    }
}

KERNELS(nexa_codes_portable);
