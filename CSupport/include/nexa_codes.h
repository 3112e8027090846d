/* Short codes of vectors, for the approximate vector index: a rotation, int8 centroids, and codes from which distances are
 * estimated.
 *
 * Everything that is stored or that decides where something is stored (rotation, quantised vectors, dot products, codes,
 * factors) is equal to the bit on all processors and kernels: integer sums, and floats that are added in a fixed order without
 * fused multiply-adds. Vectors here have D = nexa_codes_padded(dimensions) numbers, a multiple of 64. */
#ifndef NEXA_CODES_H
#define NEXA_CODES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The most dimensions before padding: one more than a document's vector may have, for the metric `dot`. */
#define NEXA_CODES_DIMENSIONS_MAX 65536

typedef enum {
    NEXA_CODES_PORTABLE = 0,
    NEXA_CODES_NEON = 1,
    NEXA_CODES_DOTPROD = 2, /* NEON with dot products of bytes */
    NEXA_CODES_AVX2 = 3,
    NEXA_CODES_AVX512 = 4 /* with VNNI */
} nexa_codes_kernel;

/* The kernel that the functions below use; the processor is asked once. */
nexa_codes_kernel nexa_codes_best_kernel(void);

/* Makes the functions below use `kernel` if this processor runs it, and says whether it does. For tests and measurements: it
 * holds for the whole process, and results do not depend on it. */
bool nexa_codes_use_kernel(nexa_codes_kernel kernel);

/* D: `dimensions` rounded up to a multiple of 64. */
size_t nexa_codes_padded(size_t dimensions);

/* Turns a vector by a random rotation that `seed` names, into D floats. Lengths and distances stay. False: a number is not finite,
 * or the sum of the squares is above 1e36, so the vector has no code. `out` may be `prepared` if that has room for D. */
bool nexa_codes_rotate(const float *prepared, size_t dimensions, uint64_t seed, float *out);

/* Writes v / scale, rounded, to out and answers the scale, max |v| / 127. All zeros, or next to it: scale 0 and zeros. */
float nexa_codes_quantise(const float *v, size_t d, int8_t *out);

/* The same with a scale that is given, for the tables of centroids: numbers beyond 127 times the scale are cut off. */
void nexa_codes_quantise_by(const float *v, size_t d, float scale, int8_t *out);

/* out[i] = sum of query[j] * rows[i * d + j]. */
void nexa_codes_dots(const int8_t *query, const int8_t *rows, size_t rows_count, size_t d, int32_t *out);

/* The order of centroids by distance: out[i] = |row i|^2 - 2 (vector, row i), in units of table_scale^2. `dots` are those of the
 * quantised vector, whose scale is vector_scale, `squares` the dot products of the rows with themselves. The smallest is the
 * nearest. With |vector|^2 / table_scale^2 added it is the squared distance. */
void nexa_codes_order(
    const int32_t *dots, const int32_t *squares, size_t count, float vector_scale, float table_scale, float *out);

typedef enum {
    NEXA_CODE_BINARY = 1, /* a bit for each dimension */
    NEXA_CODE_INT4 = 4,   /* an eighth of the error of binary codes */
    NEXA_CODE_INT8 = 8,
    NEXA_CODE_FLOAT32 = 32 /* the rotated vector itself; its factors are 0 */
} nexa_code_kind;

/* Bytes of one code. */
size_t nexa_code_byte_count(nexa_code_kind kind, size_t d);

/* What an estimate needs beside the code: a = |r|^2, b = |r|^2 / (code, r), where r is the vector less its centroid. */
typedef struct {
    float a, b;
} nexa_code_factors;

/* The code of a rotated vector in the cluster of `centroid`. */
nexa_code_factors nexa_code_make(
    nexa_code_kind kind, const float *rotated, const int8_t *centroid, float centroid_scale, size_t d, uint8_t *code);

/* Blocks hold codes packed, in runs of 32: of the kind `binary` the first bytes of all 32 codes, then their second bytes, and so
 * on; the last run holds the rest in the same way. So the packed form of ONE code is the code itself. Both forms have count *
 * nexa_code_byte_count() bytes, and must not overlap. */
void nexa_code_pack(nexa_code_kind kind, size_t d, const uint8_t *codes, size_t count, uint8_t *packed);

/* Writes the code at `index` of a packed block of `count` codes to `code`. */
void nexa_code_unpack(nexa_code_kind kind, size_t d, const uint8_t *packed, size_t count, size_t index, uint8_t *code);

/* Writes `code` to `index` of a packed block of `count` codes. */
void nexa_code_put(nexa_code_kind kind, size_t d, const uint8_t *code, uint8_t *packed, size_t count, size_t index);

/* The bytes of a prepared query; the memory should be 64-aligned. */
size_t nexa_code_query_byte_count(nexa_code_kind kind, size_t d);

/* Prepares a rotated query for the codes of one cluster. */
void nexa_code_query_prepare(
    nexa_code_kind kind, const float *rotated_query, const int8_t *centroid, float centroid_scale, size_t d, void *query);

/* Estimated squared distances of `count` packed codes to the query. `codes`, `a` and `b` may be unaligned. */
void nexa_code_estimate(
    nexa_code_kind kind, const void *query, const uint8_t *codes, const float *a, const float *b, size_t count,
    float *distances);

/* Writes the indexes of the distances that are at most `limit` to `places`, and returns their
 * number. */
size_t nexa_codes_select(const float *distances, size_t count, float limit, uint32_t *places);

/* Prefetches the cache lines of `count` bytes, which need not be valid memory. */
static inline void nexa_codes_prefetch(const void *start, size_t count) {
    for (uintptr_t line = (uintptr_t)start & ~(uintptr_t)63; line < (uintptr_t)start + count; line += 64) {
        __builtin_prefetch((const void *)line);
    }
}

/* Takes `factor` standard deviations off each of `count` estimates, which makes them lower bounds that are seldom wrong. `a` and `b`
 * may be unaligned. */
void nexa_code_lower_bounds(
    nexa_code_kind kind, const void *query, const float *a, const float *b, size_t count, float factor, float *distances);

/* The squared distance of a rotated vector from a centroid. */
float nexa_codes_centroid_distance(const float *rotated, const int8_t *centroid, float centroid_scale, size_t d);

/* --- Sketches ---
 *
 * A sketch is the sign bits of an int4 code and two floats: a 1-bit RaBitQ code (Gao and Long,
 * 2024) that rejects most vectors before their codes are read. Sketches are derived in memory and
 * never stored. They are interleaved in runs for FastScan (Andre, Kermarrec and Le Scouarnec,
 * 2015), which sums table entries with in-register shuffles. One set of tables serves all
 * partitions: it is built relative to `mean`, a point near the centre of the data, in the scale of
 * the centroids. */

#define NEXA_SKETCH_RUN 16
/* The sum of a sketch's table entries must fit in 16 bits. */
#define NEXA_SKETCH_DIMENSIONS_MAX 4096

/* The bytes of `count` sketches, in whole runs. The memory must be 4-aligned, best 64-aligned. */
static inline size_t nexa_sketch_byte_count(size_t d, size_t count) {
    return (count + NEXA_SKETCH_RUN - 1) / NEXA_SKETCH_RUN * NEXA_SKETCH_RUN * (d / 8 + 2 * sizeof(float));
}

/* Writes the sketch of an int4 code to `index`. */
void nexa_sketch_put(
    const uint8_t *code, nexa_code_factors factors, const int8_t *centroid, const int8_t *mean, float centroid_scale, size_t d,
    uint8_t *sketches, size_t index);

/* The bytes of a query prepared for sketches; the memory should be 64-aligned. */
static inline size_t nexa_sketch_query_byte_count(size_t d) {
    return 64 + 4 * d;
}

void nexa_sketch_query_prepare(const float *rotated_query, const int8_t *mean, float centroid_scale, size_t d, void *query);

/* Writes the estimated squared distances of `count` sketches of one partition, less `factor`
 * standard deviations. `count` is rounded up to whole runs. As many bytes as are read are
 * prefetched from `ahead`, which need not be valid and may be NULL. */
void nexa_sketch_bounds(
    const void *query, float centroid_distance, float factor, const uint8_t *sketches, size_t count, const void *ahead,
    float *bounds);

#endif
