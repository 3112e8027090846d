/* Runs all functions of nexa_codes.h on one input with every kernel of this processor. */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "nexa_codes.h"

static void check_floats(const float *a, const float *b, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (memcmp(a + i, b + i, 4) != 0 && !(isnan(a[i]) && isnan(b[i]))) abort();
    }
}

typedef struct {
    bool has_code;
    float *rotated, scale, distances[40], bounds[40], sketch_bounds[48];
    uint32_t selected[40];
    int8_t *quantised;
    int32_t dots[40];
    uint8_t *code;
    nexa_code_factors factors;
} results;

static void sketched(
    const float *rotated, size_t d, const int8_t *centroid, const int8_t *mean, float scale, const uint8_t *codes,
    const float *factors, size_t count, float *bounds) {
    uint8_t *const sketches = calloc(nexa_sketch_byte_count(d, count), 1);
    void *const query = aligned_alloc(64, nexa_sketch_query_byte_count(d));
    for (size_t i = 0; i < count; i++) {
        nexa_code_factors own;
        memcpy(&own.a, (const char *)factors + 4 * i, 4);
        memcpy(&own.b, (const char *)factors + 4 * (count + i), 4);
        nexa_sketch_put(codes + i * d / 2, own, centroid, mean, scale, d, sketches, i);
    }
    nexa_sketch_query_prepare(rotated, mean, scale, d, query);
    nexa_sketch_bounds(query, nexa_codes_centroid_distance(rotated, centroid, scale, d), 2, sketches, count, NULL, bounds);
    free(query);
    free(sketches);
}

static results all_of(
    const float *vector, size_t dimensions, const int8_t *rows, size_t count, float scale, nexa_code_kind kind, const uint8_t *codes,
    const float *factors) {
    const size_t d = nexa_codes_padded(dimensions), size = nexa_code_byte_count(kind, d);
    results r = {.rotated = calloc(d, 4), .quantised = calloc(d, 1), .code = calloc(size, 1)};
    void *const query = aligned_alloc(64, (nexa_code_query_byte_count(kind, d) + 63) / 64 * 64);
    r.has_code = nexa_codes_rotate(vector, dimensions, 7, r.rotated);
    if (r.has_code) {
        r.scale = nexa_codes_quantise(r.rotated, d, r.quantised);
        nexa_codes_dots(r.quantised, rows, count, d, r.dots);
        r.factors = nexa_code_make(kind, r.rotated, rows, scale, d, r.code);
        nexa_code_query_prepare(kind, r.rotated, rows, scale, d, query);
        nexa_code_estimate(kind, query, codes, factors, factors + count, count, r.distances);
        memcpy(r.bounds, r.distances, sizeof r.bounds);
        nexa_code_lower_bounds(kind, query, factors, factors + count, count, 2, r.bounds);
        nexa_codes_select(r.bounds, count, r.bounds[0], r.selected);
        if (kind == NEXA_CODE_INT4 && d <= NEXA_SKETCH_DIMENSIONS_MAX) {
            sketched(r.rotated, d, rows, rows + (count - 1) * d, scale, codes, factors, count, r.sketch_bounds);
        }
    }
    free(query);
    return r;
}

static void release(results *r) {
    free(r->rotated);
    free(r->quantised);
    free(r->code);
}

/* What the portable kernel gives for up to 40 codes; aborts if another kernel gives anything else. */
static results compared(
    const float *vector, size_t dimensions, const int8_t *rows, size_t count, float scale, nexa_code_kind kind, const uint8_t *codes,
    const float *factors) {
    const size_t d = nexa_codes_padded(dimensions);
    nexa_codes_use_kernel(NEXA_CODES_PORTABLE);
    results expected = all_of(vector, dimensions, rows, count, scale, kind, codes, factors);
    for (int kernel = NEXA_CODES_NEON; kernel <= NEXA_CODES_AVX512; kernel++) {
        if (!nexa_codes_use_kernel((nexa_codes_kernel)kernel)) continue;
        results r = all_of(vector, dimensions, rows, count, scale, kind, codes, factors);
        if (r.has_code != expected.has_code) abort();
        if (r.has_code) {
            check_floats(r.rotated, expected.rotated, d);
            check_floats(&r.scale, &expected.scale, 1);
            check_floats(&r.factors.a, &expected.factors.a, 1);
            check_floats(&r.factors.b, &expected.factors.b, 1);
            check_floats(r.distances, expected.distances, count);
            check_floats(r.bounds, expected.bounds, count);
            check_floats(r.sketch_bounds, expected.sketch_bounds, count);
            if (memcmp(r.selected, expected.selected, sizeof r.selected) != 0) abort();
            if (memcmp(r.quantised, expected.quantised, d) != 0 || memcmp(r.dots, expected.dots, 4 * count) != 0) abort();
            if (isfinite(r.factors.a) && memcmp(r.code, expected.code, nexa_code_byte_count(kind, d)) != 0) abort();
        }
        release(&r);
    }
    return expected;
}
