/* The sketches of nexa_codes.h, which each kernel file compiles for its instruction set. The kernel
 * file defines `sums_sketch` after including it. The rules of nexa_codes_floats.h apply.
 *
 * With v = 2u - 15 the int4 code and s its signs, (v, y) is estimated by (s, y) |v|^2 / (s, v), as
 * RaBitQ estimates it for the vector v. The query enters as y = (query - mean) - (centroid - mean):
 * the first term goes into the tables, and the second into the vector's constant. */

/* 1 - 2 / pi, the share of a Gaussian vector's signs that is orthogonal to it, plus the int4 code's
 * own error. */
#define SKETCH_VARIANCE 0.37f

TARGET static inline void sums_sketch(const uint8_t *tables, const uint8_t *run, size_t d, const uint8_t *ahead, int32_t *out);

TARGET static float centroid_distance(const float *v, const int8_t *centroid, float scale, size_t d) {
    float squares[LANES] = {0};
    for (size_t i = 0; i < d; i += LANES) {
        RESIDUALS(r, i);
        for (size_t j = 0; j < LANES; j++) squares[j] += r[j] * r[j];
    }
    return sum_lanes(squares);
}

TARGET static void sketch_put(
    const uint8_t *code, nexa_code_factors factors, const int8_t *centroid, const int8_t *mean, float scale, size_t d,
    uint8_t *run, size_t lane) {
    int32_t squares[LANES] = {0}, sizes[LANES] = {0}, offsets[LANES] = {0};
    for (size_t i = 0; i < d; i += LANES) {
        const uint8_t *const bytes = code + i / (2 * LANES) * LANES;
        const unsigned shift = i % (2 * LANES) == 0 ? 0 : 4;
        float v[LANES];
        for (size_t j = 0; j < LANES; j++) {
            const int32_t number = 2 * ((bytes[j] >> shift) & 15) - 15, offset = centroid[i + j] - mean[i + j];
            v[j] = (float)number;
            squares[j] += number * number;
            sizes[j] += number < 0 ? -number : number;
            offsets[j] += number < 0 ? -offset : offset;
        }
        const uint32_t signs = SIGNS(v);
        for (size_t j = 0; j < 4; j++) run[(i / 8 + j) * NEXA_SKETCH_RUN + lane] = (uint8_t)(signs >> (8 * j));
    }
    int32_t square = 0, size = 0, offset = 0;
    for (size_t j = 0; j < LANES; j++) square += squares[j], size += sizes[j], offset += offsets[j];
    float *const constants = (float *)(run + d / 8 * NEXA_SKETCH_RUN), *const weights = constants + NEXA_SKETCH_RUN;
    weights[lane] = 2 * factors.b * ((float)square / (float)size);
    constants[lane] = factors.a + weights[lane] * (scale * (float)offset);
}

/* Each table has the products of 4 dimensions with their 16 combinations of signs, scaled to 0..63
 * so that four entries add up within a byte. 32 dimensions take 128 bytes: the tables for the low
 * halves of their 4 bytes of signs, then those for the high halves. */
TARGET static void sketch_prepare(const float *v, const int8_t *centroid, float scale, size_t d, nexa_sketch_query *query) {
    static const float signs[4][16] = {
        {0, 1, 0, 1, 0, 1, 0, 1, 0, 1, 0, 1, 0, 1, 0, 1},
        {0, 0, 1, 1, 0, 0, 1, 1, 0, 0, 1, 1, 0, 0, 1, 1},
        {0, 0, 0, 0, 1, 1, 1, 1, 0, 0, 0, 0, 1, 1, 1, 1},
        {0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 1, 1, 1, 1, 1, 1},
    };
    float most = 0, total = 0;
    for (size_t i = 0; i < d; i += LANES) {
        RESIDUALS(r, i);
        for (size_t j = 0; j < LANES; j += 4) {
            const float width = (fabsf(r[j]) + fabsf(r[j + 1])) + (fabsf(r[j + 2]) + fabsf(r[j + 3]));
            most = width > most ? width : most;
            total += width;
        }
    }
    const float inverse = inverse_step(63, most), step = 2 * most / 63;
    for (size_t i = 0; i < d; i += LANES) {
        RESIDUALS(r, i);
        for (size_t j = 0; j < LANES; j += 4) {
            uint8_t *const table = nexa_codes_query_data(query) + 4 * i + (j & 4) * 16 + j / 8 * 16;
            float entries[16] = {0};
            for (size_t l = 0; l < 4; l++) {
                const float x = r[j + l] * inverse, least = x < 0 ? x : 0;
                for (size_t m = 0; m < 16; m++) entries[m] += signs[l][m] * x - least;
            }
            for (size_t m = 0; m < 16; m++) table[m] = (uint8_t)(nearest(entries[m]) & 63);
        }
    }
    *query = (nexa_sketch_query){step, total, (float)(d / 4) * step * step / 12, (uint32_t)d};
}

TARGET static void sketch_bounds(
    const nexa_sketch_query *query, float distance, float factor, const uint8_t *runs, size_t count, const uint8_t *ahead,
    float *restrict bounds) {
    const size_t d = query->d, run_size = nexa_sketch_byte_count(d, 1);
    const float step = query->step, base = query->total - factor * sqrtf(SKETCH_VARIANCE * distance + query->noise);
    for (size_t first = 0; first < count; first += NEXA_SKETCH_RUN, runs += run_size, ahead += run_size) {
        int32_t sums[NEXA_SKETCH_RUN];
        sums_sketch(nexa_codes_query_data(query), runs, d, ahead, sums);
        __builtin_prefetch(ahead + run_size - 128);
        __builtin_prefetch(ahead + run_size - 64);
        const float *const constants = (const float *)(runs + d / 8 * NEXA_SKETCH_RUN), *const weights = constants + NEXA_SKETCH_RUN;
        for (size_t j = 0; j < NEXA_SKETCH_RUN; j++) {
            bounds[first + j] = distance + (constants[j] + weights[j] * (base - step * (float)sums[j]));
        }
    }
}
