/* The parts of nexa_codes.h that have a variant for each instruction set. All variants give the same bits. */
#ifndef NEXA_CODES_KERNELS_H
#define NEXA_CODES_KERNELS_H

#include "nexa_codes.h"

#define NEXA_CODES_RUN 32 /* codes that lie together in a packed block */

/* A prepared query. Behind it, from byte 64 on, stand for `binary` 16 bytes for each 4 dimensions: what a code with these 4 bits
 * has against the query there; for the others the quantised query. */
typedef struct {
    float squared; /* |query - centroid|^2 */
    float unit;    /* the dot product of a code with the query is `unit` times an integer */
    float noise;   /* variance that rounding the query adds to each of its numbers */
    uint32_t d;
    int32_t total; /* sum of the quantised query */
} nexa_codes_query;

/* A query prepared for sketches. Its tables start at byte 64. */
typedef struct {
    float step, total; /* (signs, query - mean) = step * the sum of the table entries - total */
    float noise;       /* the variance that rounding the entries adds to that */
    uint32_t d;
} nexa_sketch_query;

static inline uint8_t *nexa_codes_query_data(const void *query) {
    return (uint8_t *)query + 64;
}

typedef nexa_code_factors (*nexa_codes_make)(
    const float *v, const int8_t *centroid, float scale, size_t d, uint8_t *code);
typedef void (*nexa_codes_prepare)(const float *v, const int8_t *centroid, float scale, size_t d, nexa_codes_query *query);
/* One run: at most NEXA_CODES_RUN codes. */
typedef void (*nexa_codes_estimate)(
    const nexa_codes_query *query, const uint8_t *codes, const float *a, const float *b, size_t count, float *out);

typedef struct {
    void (*rotate)(float *v, size_t d, uint64_t seed);
    float (*sum_of_squares)(const float *v, size_t d);
    float (*largest)(const float *v, size_t d);
    void (*quantise)(const float *v, size_t d, float inverse, int8_t *out);
    void (*dots)(const int8_t *query, const int8_t *rows, size_t count, size_t d, int32_t *out);
    void (*order)(const int32_t *dots, const int32_t *squares, size_t count, float ratio, float *out);
    nexa_codes_make make_binary, make_int4, make_int8;
    nexa_codes_prepare prepare_binary, prepare_int8; /* int4 takes that of int8 */
    nexa_codes_estimate estimate_binary, estimate_int4, estimate_int8;
    size_t (*select_within)(const float *distances, size_t count, float limit, uint32_t *places);
    float (*centroid_distance)(const float *v, const int8_t *centroid, float scale, size_t d);
    void (*sketch_put)(
        const uint8_t *code, nexa_code_factors factors, const int8_t *centroid, const int8_t *mean, float scale, size_t d,
        uint8_t *run, size_t lane);
    void (*sketch_prepare)(const float *v, const int8_t *mean, float scale, size_t d, nexa_sketch_query *query);
    void (*sketch_bounds)(
        const nexa_sketch_query *query, float distance, float factor, const uint8_t *runs, size_t count, const uint8_t *ahead,
        float *bounds);
} nexa_codes_kernels;

extern const nexa_codes_kernels nexa_codes_portable;
#if defined(__x86_64__)
extern const nexa_codes_kernels nexa_codes_avx2, nexa_codes_avx512;
#elif defined(__aarch64__)
extern const nexa_codes_kernels nexa_codes_neon, nexa_codes_dotprod;
#endif

#endif
