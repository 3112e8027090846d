/* The float part of nexa_codes.h, which each kernel file compiles for its instruction set: it defines TARGET (the attribute) and
 * SIGNS (a bit for each of 32 floats that is not negative) first, and dots, sums_binary and sums_int4 behind it.
 *
 * Why the results are equal to the bit: each element goes through the same operations, sums run in 32 lanes that are added in
 * one order, and nothing is contracted to fused multiply-adds. So these functions must stay free of operations whose rounding
 * the compiler may choose. */
#include <math.h>
#include <string.h>

#include "nexa_codes_kernels.h"

#pragma STDC FP_CONTRACT OFF

#define LANES 32

TARGET static float sum_lanes(const float *s) {
    float t[LANES / 2];
    for (size_t j = 0; j < LANES / 2; j++) t[j] = s[j] + s[j + LANES / 2];
    for (size_t n = LANES / 4; n > 0; n /= 2) {
        for (size_t j = 0; j < n; j++) t[j] = t[j] + t[j + n];
    }
    return t[0];
}

TARGET static float sum_of_squares(const float *v, size_t d) {
    float s[LANES] = {0};
    for (size_t i = 0; i < d; i += LANES) {
        for (size_t j = 0; j < LANES; j++) s[j] += v[i + j] * v[i + j];
    }
    return sum_lanes(s);
}

TARGET static float largest(const float *v, size_t d) {
    float s[LANES] = {0};
    for (size_t i = 0; i < d; i += LANES) {
        for (size_t j = 0; j < LANES; j++) {
            const float x = fabsf(v[i + j]);
            s[j] = x > s[j] ? x : s[j];
        }
    }
    float most = 0;
    for (size_t j = 0; j < LANES; j++) most = s[j] > most ? s[j] : most;
    return most;
}

/* The nearest integer, ties to even, of a number below 2^22: adding 1.5 * 2^23 leaves it in the low bits. Others, which only
 * damaged centroids lead to, give something. */
static inline int32_t nearest(float x) {
    const float shifted = x + 12582912.0f;
    uint32_t bits;
    memcpy(&bits, &shifted, 4);
    return (int32_t)(bits - 0x4b400000u);
}

TARGET static void quantise(const float *v, size_t d, float inverse, int8_t *out) {
    for (size_t i = 0; i < d; i++) {
        float x = v[i] * inverse;
        x = x > 127.0f ? 127.0f : x;
        x = x < -127.0f ? -127.0f : x;
        out[i] = (int8_t)nearest(x);
    }
}

#include "nexa_codes_rotation.h"

/* --- Codes --- */

/* LANES numbers of v less the centroid. */
#define RESIDUALS(r, i) \
    float r[LANES]; \
    for (size_t j = 0; j < LANES; j++) r[j] = v[(i) + j] - scale * (float)centroid[(i) + j]

static inline nexa_code_factors factors(float squared, float product) {
    const float b = squared / product;
    return (nexa_code_factors){squared, product > 0 && isfinite(b) ? b : 0};
}

TARGET static nexa_code_factors make_binary(const float *v, const int8_t *centroid, float scale, size_t d, uint8_t *code) {
    float squares[LANES] = {0}, sizes[LANES] = {0};
    for (size_t i = 0; i < d; i += LANES) {
        RESIDUALS(r, i);
        for (size_t j = 0; j < LANES; j++) {
            squares[j] += r[j] * r[j];
            sizes[j] += fabsf(r[j]);
        }
        const uint32_t signs = SIGNS(r);
        memcpy(code + i / 8, &signs, 4); /* little-endian, as are all machines that we build for */
    }
    return factors(sum_lanes(squares), sum_lanes(sizes));
}

TARGET static float largest_residual(const float *v, const int8_t *centroid, float scale, size_t d) {
    float most[LANES] = {0};
    for (size_t i = 0; i < d; i += LANES) {
        RESIDUALS(r, i);
        for (size_t j = 0; j < LANES; j++) most[j] = fabsf(r[j]) > most[j] ? fabsf(r[j]) : most[j];
    }
    return largest(most, LANES);
}

/* The factor that brings numbers up to `most` to at most `steps`; 0 where there is none. */
static inline float inverse_step(float steps, float most) {
    const float inverse = steps / most;
    return most > 0 && isfinite(inverse) ? inverse : 0;
}

/* Writes the residuals as int8 and answers their scale. *squared = |r|^2, *product = (code, r). */
TARGET static float residuals_int8(
    const float *v, const int8_t *centroid, float scale, size_t d, int8_t *code, float *squared, float *product) {
    const float most = largest_residual(v, centroid, scale, d), inverse = inverse_step(127, most);
    float squares[LANES] = {0}, products[LANES] = {0};
    for (size_t i = 0; i < d; i += LANES) {
        RESIDUALS(r, i);
        for (size_t j = 0; j < LANES; j++) {
            const int8_t c = (int8_t)nearest(r[j] * inverse);
            code[i + j] = c;
            squares[j] += r[j] * r[j];
            products[j] += r[j] * (float)c;
        }
    }
    *squared = sum_lanes(squares);
    *product = sum_lanes(products);
    return most / 127;
}

TARGET static nexa_code_factors make_int8(const float *v, const int8_t *centroid, float scale, size_t d, uint8_t *code) {
    float squared, product;
    residuals_int8(v, centroid, scale, d, (int8_t *)code, &squared, &product);
    return factors(squared, product);
}

TARGET static void prepare_int8(const float *v, const int8_t *centroid, float scale, size_t d, nexa_codes_query *query) {
    float squared, product;
    int8_t *const quantised = (int8_t *)nexa_codes_query_data(query);
    const float step = residuals_int8(v, centroid, scale, d, quantised, &squared, &product);
    int32_t total = 0;
    for (size_t i = 0; i < d; i++) total += quantised[i];
    *query = (nexa_codes_query){squared, step, step * step / 12, (uint32_t)d, total};
}

/* A number u from 0 to 15 stands for 2u - 15 half steps. The step is the best one for numbers of a normal distribution, which
 * those of a rotated vector have nearly. Of 64 dimensions, the first 32 are the low halves of 32 bytes, the others the high
 * ones. */
TARGET static nexa_code_factors make_int4(const float *v, const int8_t *centroid, float scale, size_t d, uint8_t *code) {
    float squares[LANES] = {0}, products[LANES] = {0};
    for (size_t i = 0; i < d; i += LANES) {
        RESIDUALS(r, i);
        for (size_t j = 0; j < LANES; j++) squares[j] += r[j] * r[j];
    }
    const float squared = sum_lanes(squares), inverse = inverse_step(1, 0.335f * sqrtf(squared / (float)d));
    for (size_t i = 0; i < d; i += LANES) {
        RESIDUALS(r, i);
        uint8_t part[LANES];
        for (size_t j = 0; j < LANES; j++) {
            float x = r[j] * inverse + 7.5f;
            x = x > 15.0f ? 15.0f : x;
            x = x < 0.0f ? 0.0f : x;
            const int32_t u = nearest(x) & 15;
            part[j] = (uint8_t)u;
            products[j] += r[j] * (float)(2 * u - 15);
        }
        uint8_t *const bytes = code + i / (2 * LANES) * LANES;
        if (i % (2 * LANES) == 0) {
            memcpy(bytes, part, LANES);
        } else {
            for (size_t j = 0; j < LANES; j++) bytes[j] |= (uint8_t)(part[j] << 4);
        }
    }
    return factors(squared, sum_lanes(products));
}

typedef uint8_t bytes16 __attribute__((vector_size(16)));

/* For each of the 16 codes of 4 dimensions: u for each bit that is not set, 15 - u for each that is. */
TARGET static inline void write_table(const uint8_t *u, uint8_t *table) {
    static const bytes16 bits[4] = {
        {0, 255, 0, 255, 0, 255, 0, 255, 0, 255, 0, 255, 0, 255, 0, 255},
        {0, 0, 255, 255, 0, 0, 255, 255, 0, 0, 255, 255, 0, 0, 255, 255},
        {0, 0, 0, 0, 255, 255, 255, 255, 0, 0, 0, 0, 255, 255, 255, 255},
        {0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 255, 255, 255, 255, 255, 255},
    };
    bytes16 sum = (bytes16){0} + (uint8_t)(u[0] + u[1] + u[2] + u[3]);
    for (size_t j = 0; j < 4; j++) sum += bits[j] & ((bytes16){0} + (uint8_t)(15 - 2 * u[j]));
    memcpy(table, &sum, 16);
}

/* The residual is taken as step * (2u - 15) with u from 0 to 15, and a code as +1 and -1. Their product is step * (15 d - 2 S),
 * where S is the sum of the tables' entries for the code. */
TARGET static void prepare_binary(const float *v, const int8_t *centroid, float scale, size_t d, nexa_codes_query *query) {
    const float most = largest_residual(v, centroid, scale, d), inverse = inverse_step(7.5f, most), step = most / 15;
    float squares[LANES] = {0};
    uint8_t *table = nexa_codes_query_data(query);
    for (size_t i = 0; i < d; i += LANES) {
        RESIDUALS(r, i);
        uint8_t u[LANES];
        for (size_t j = 0; j < LANES; j++) {
            squares[j] += r[j] * r[j];
            u[j] = (uint8_t)(nearest(r[j] * inverse + 7.5f) & 15);
        }
        for (size_t j = 0; j < LANES; j += 4, table += 16) write_table(u + j, table);
    }
    *query = (nexa_codes_query){sum_lanes(squares), step, step * step / 3, (uint32_t)d, 0};
}

#include "nexa_codes_sketch.h"

/* --- Results --- */

TARGET static void order(const int32_t *dots, const int32_t *squares, size_t count, float ratio, float *out) {
    for (size_t i = 0; i < count; i++) out[i] = (float)squares[i] - ratio * (float)dots[i];
}

TARGET static size_t select_within(const float *distances, size_t count, float limit, uint32_t *places) {
    size_t found = 0, i = 0;
    for (; i + LANES <= count; i += LANES) {
        float within[LANES];
        for (size_t j = 0; j < LANES; j++) within[j] = distances[i + j] <= limit ? 1.0f : -1.0f;
        for (uint32_t bits = SIGNS(within); bits; bits &= bits - 1) places[found++] = (uint32_t)i + (uint32_t)__builtin_ctz(bits);
    }
    for (; i < count; i++) {
        places[found] = (uint32_t)i;
        found += distances[i] <= limit;
    }
    return found;
}

typedef float unaligned_float __attribute__((aligned(1)));

/* Distances from the integer sums of a run: |query - centroid|^2 + a - 2 b (code, query - centroid). */
TARGET static void distances(
    const nexa_codes_query *query, const int32_t *sums, const unaligned_float *a, const unaligned_float *b, size_t count,
    float *out) {
    const float squared = query->squared, unit = -2 * query->unit;
    for (size_t i = 0; i < count; i++) out[i] = squared + (a[i] + b[i] * (unit * (float)sums[i]));
}

#define ESTIMATE(name, integers) \
    TARGET static void name( \
        const nexa_codes_query *query, const uint8_t *codes, const float *a, const float *b, size_t count, float *out) { \
        int32_t sums[NEXA_CODES_RUN]; \
        integers(query, codes, count, sums); \
        distances(query, sums, a, b, count, out); \
    }

/* The kernel's table, and what is the same in each of them: from the integer sums of its own functions to products of code and
 * query. */
#define KERNELS(name) \
    TARGET static void products_binary(const nexa_codes_query *query, const uint8_t *codes, size_t count, int32_t *out) { \
        sums_binary(nexa_codes_query_data(query), codes, count, query->d, out); \
        for (size_t j = 0; j < count; j++) out[j] = 15 * (int32_t)query->d - 2 * out[j]; \
    } \
    TARGET static void products_int4(const nexa_codes_query *query, const uint8_t *codes, size_t count, int32_t *out) { \
        sums_int4((const int8_t *)nexa_codes_query_data(query), codes, count, query->d, out); \
        for (size_t j = 0; j < count; j++) out[j] = 2 * out[j] - 15 * query->total; \
    } \
    TARGET static void products_int8(const nexa_codes_query *query, const uint8_t *codes, size_t count, int32_t *out) { \
        dots((const int8_t *)nexa_codes_query_data(query), (const int8_t *)codes, count, query->d, out); \
    } \
    ESTIMATE(estimate_binary, products_binary) \
    ESTIMATE(estimate_int4, products_int4) \
    ESTIMATE(estimate_int8, products_int8) \
    const nexa_codes_kernels name = { \
        .rotate = rotate, .sum_of_squares = sum_of_squares, .largest = largest, .quantise = quantise, \
        .dots = dots, .order = order, \
        .make_binary = make_binary, .make_int4 = make_int4, .make_int8 = make_int8, \
        .prepare_binary = prepare_binary, .prepare_int8 = prepare_int8, \
        .estimate_binary = estimate_binary, .estimate_int4 = estimate_int4, .estimate_int8 = estimate_int8, \
        .select_within = select_within, .centroid_distance = centroid_distance, \
        .sketch_put = sketch_put, .sketch_prepare = sketch_prepare, .sketch_bounds = sketch_bounds, \
    }
