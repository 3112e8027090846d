/* The functions of nexa_codes.h over the kernel that was chosen, and the packing of codes. */
#include "nexa_codes.h"

#include <math.h>
#include <stdatomic.h>
#include <string.h>

#include "nexa_codes_kernels.h"

#if defined(__aarch64__)
#include <asm/hwcap.h>
#include <sys/auxv.h>
#endif

#pragma STDC FP_CONTRACT OFF

/* Vectors with larger squares are refused, so that no sum of theirs overflows. */
#define SQUARES_MAX 1e36f

static const nexa_codes_kernels *kernels_of(nexa_codes_kernel kernel) {
    switch (kernel) {
    case NEXA_CODES_PORTABLE:
        return &nexa_codes_portable;
#if defined(__x86_64__)
    case NEXA_CODES_AVX2:
        __builtin_cpu_init();
        return __builtin_cpu_supports("avx2") ? &nexa_codes_avx2 : NULL;
    case NEXA_CODES_AVX512:
        __builtin_cpu_init();
        return __builtin_cpu_supports("avx512f") && __builtin_cpu_supports("avx512bw") && __builtin_cpu_supports("avx512dq")
                && __builtin_cpu_supports("avx512vl") && __builtin_cpu_supports("avx512vnni")
            ? &nexa_codes_avx512
            : NULL;
#elif defined(__aarch64__)
    case NEXA_CODES_NEON:
        return &nexa_codes_neon;
    case NEXA_CODES_DOTPROD:
        return getauxval(AT_HWCAP) & HWCAP_ASIMDDP ? &nexa_codes_dotprod : NULL;
#endif
    default:
        return NULL;
    }
}

/* NULL until the first use. Threads that meet there store the same. */
static _Atomic(const nexa_codes_kernels *) chosen;

nexa_codes_kernel nexa_codes_best_kernel(void) {
    nexa_codes_kernel kernel = NEXA_CODES_AVX512;
    while (!kernels_of(kernel)) kernel--;
    return kernel;
}

bool nexa_codes_use_kernel(nexa_codes_kernel kernel) {
    const nexa_codes_kernels *const wanted = kernels_of(kernel);
    if (wanted) atomic_store_explicit(&chosen, wanted, memory_order_relaxed);
    return wanted;
}

static inline const nexa_codes_kernels *kernels(void) {
    const nexa_codes_kernels *k = atomic_load_explicit(&chosen, memory_order_relaxed);
    if (__builtin_expect(!k, 0)) {
        k = kernels_of(nexa_codes_best_kernel());
        atomic_store_explicit(&chosen, k, memory_order_relaxed);
    }
    return k;
}

size_t nexa_codes_padded(size_t dimensions) {
    return (dimensions + 63) / 64 * 64;
}

bool nexa_codes_rotate(const float *prepared, size_t dimensions, uint64_t seed, float *out) {
    const nexa_codes_kernels *const k = kernels();
    const size_t d = nexa_codes_padded(dimensions);
    memmove(out, prepared, dimensions * sizeof *out);
    memset(out + dimensions, 0, (d - dimensions) * sizeof *out);
    if (!(k->sum_of_squares(out, d) <= SQUARES_MAX)) return false;
    k->rotate(out, d, seed);
    return true;
}

float nexa_codes_quantise(const float *v, size_t d, int8_t *out) {
    const float scale = kernels()->largest(v, d) / 127;
    nexa_codes_quantise_by(v, d, scale, out);
    return isfinite(1 / scale) ? scale : 0;
}

void nexa_codes_quantise_by(const float *v, size_t d, float scale, int8_t *out) {
    const float inverse = 1 / scale;
    if (isfinite(inverse)) {
        kernels()->quantise(v, d, inverse, out);
    } else {
        memset(out, 0, d);
    }
}

void nexa_codes_dots(const int8_t *query, const int8_t *rows, size_t rows_count, size_t d, int32_t *out) {
    kernels()->dots(query, rows, rows_count, d, out);
}

void nexa_codes_order(
    const int32_t *dots, const int32_t *squares, size_t count, float vector_scale, float table_scale, float *out) {
    const float ratio = 2 * (vector_scale / table_scale);
    kernels()->order(dots, squares, count, isfinite(ratio) ? ratio : 0, out);
}

size_t nexa_code_byte_count(nexa_code_kind kind, size_t d) {
    return d * kind / 8;
}

nexa_code_factors nexa_code_make(
    nexa_code_kind kind, const float *rotated, const int8_t *centroid, float centroid_scale, size_t d, uint8_t *code) {
    if (kind == NEXA_CODE_FLOAT32) {
        memcpy(code, rotated, d * sizeof *rotated);
        return (nexa_code_factors){0, 0};
    }
    const nexa_codes_kernels *const k = kernels();
    const nexa_codes_make make = kind == NEXA_CODE_BINARY ? k->make_binary : kind == NEXA_CODE_INT4 ? k->make_int4 : k->make_int8;
    return make(rotated, centroid, centroid_scale, d, code);
}

/* The codes in the run that begins at `first`. */
static inline size_t run_width(size_t count, size_t first) {
    return count - first < NEXA_CODES_RUN ? count - first : NEXA_CODES_RUN;
}

void nexa_code_pack(nexa_code_kind kind, size_t d, const uint8_t *codes, size_t count, uint8_t *packed) {
    const size_t size = nexa_code_byte_count(kind, d);
    if (kind != NEXA_CODE_BINARY) {
        memcpy(packed, codes, count * size);
        return;
    }
    for (size_t first = 0; first < count; first += NEXA_CODES_RUN) {
        const size_t width = run_width(count, first);
        for (size_t i = 0; i < size; i++) {
            for (size_t j = 0; j < width; j++) *packed++ = codes[(first + j) * size + i];
        }
    }
}

void nexa_code_unpack(nexa_code_kind kind, size_t d, const uint8_t *packed, size_t count, size_t index, uint8_t *code) {
    const size_t size = nexa_code_byte_count(kind, d);
    if (kind != NEXA_CODE_BINARY) {
        memcpy(code, packed + index * size, size);
        return;
    }
    const size_t first = index - index % NEXA_CODES_RUN, width = run_width(count, first);
    packed += first * size + index % NEXA_CODES_RUN;
    for (size_t i = 0; i < size; i++) code[i] = packed[i * width];
}

void nexa_code_put(nexa_code_kind kind, size_t d, const uint8_t *code, uint8_t *packed, size_t count, size_t index) {
    const size_t size = nexa_code_byte_count(kind, d);
    if (kind != NEXA_CODE_BINARY) {
        memcpy(packed + index * size, code, size);
        return;
    }
    const size_t first = index - index % NEXA_CODES_RUN, width = run_width(count, first);
    packed += first * size + index % NEXA_CODES_RUN;
    for (size_t i = 0; i < size; i++) packed[i * width] = code[i];
}

size_t nexa_code_query_byte_count(nexa_code_kind kind, size_t d) {
    return 64 + (kind == NEXA_CODE_BINARY || kind == NEXA_CODE_FLOAT32 ? 4 * d : d);
}

void nexa_code_query_prepare(
    nexa_code_kind kind, const float *rotated_query, const int8_t *centroid, float centroid_scale, size_t d, void *query) {
    if (kind == NEXA_CODE_BINARY) {
        kernels()->prepare_binary(rotated_query, centroid, centroid_scale, d, query);
    } else if (kind == NEXA_CODE_FLOAT32) {
        *(nexa_codes_query *)query = (nexa_codes_query){.squared = kernels()->sum_of_squares(rotated_query, d), .d = (uint32_t)d};
        memcpy(nexa_codes_query_data(query), rotated_query, d * sizeof *rotated_query);
    } else {
        kernels()->prepare_int8(rotated_query, centroid, centroid_scale, d, query);
    }
}

/* Memory sets the pace here, so one version serves all processors. */
static void estimate_float32(const nexa_codes_query *query, const uint8_t *codes, size_t count, float *out) {
    typedef float lanes __attribute__((vector_size(64), aligned(1), may_alias));
    const lanes *const q = (const lanes *)nexa_codes_query_data(query), *code = (const lanes *)codes;
    for (size_t i = 0; i < count; i++) {
        lanes sums = {0};
        for (size_t j = 0; j < query->d / 16; j++) {
            const lanes difference = q[j] - *code++;
            sums += difference * difference;
        }
        float sum = 0;
        for (int lane = 0; lane < 16; lane++) sum += sums[lane];
        out[i] = sum;
    }
}

void nexa_code_estimate(
    nexa_code_kind kind, const void *query, const uint8_t *codes, const float *a, const float *b, size_t count,
    float *distances) {
    if (kind == NEXA_CODE_FLOAT32) {
        estimate_float32(query, codes, count, distances);
        return;
    }
    const nexa_codes_kernels *const k = kernels();
    const nexa_codes_estimate estimate =
        kind == NEXA_CODE_BINARY ? k->estimate_binary : kind == NEXA_CODE_INT4 ? k->estimate_int4 : k->estimate_int8;
    const size_t size = nexa_code_byte_count(kind, ((const nexa_codes_query *)query)->d);
    for (size_t first = 0; first < count; first += NEXA_CODES_RUN) {
        estimate(query, codes + first * size, a + first, b + first, run_width(count, first), distances + first);
    }
}

/* Unlike sqrtf it sets no errno, so that a loop with it is vectorised. Both round correctly. */
#if __has_builtin(__builtin_elementwise_sqrt)
#define ROOT __builtin_elementwise_sqrt
#else
#define ROOT sqrtf
#endif

/* What the code lacks of r lies in a random direction. Binary: the code is b * (+1 or -1) in each dimension, so the square of
 * that is d b^2 - a. Int4: the step was chosen for a share of a. Int8: rounding lacks b^2 / 12 in each dimension. On top comes
 * the rounding of the query. Float32 has only the rounding of the rotation and of the sums. */
void nexa_code_lower_bounds(
    nexa_code_kind kind, const void *query, const float *a, const float *b, size_t count, float factor, float *distances) {
    typedef float unaligned __attribute__((aligned(1)));
    const unaligned *const as = a, *const bs = b;
    const nexa_codes_query *const q = query;
    const float d = (float)q->d, squared = q->squared, noise = q->noise, twice = 2 * factor;
    if (kind == NEXA_CODE_FLOAT32) {
        for (size_t i = 0; i < count; i++) distances[i] -= factor * (1e-6f * squared);
    } else if (kind == NEXA_CODE_INT4) {
        const float share = squared * 0.0117f / d + noise;
        for (size_t i = 0; i < count; i++) distances[i] -= twice * ROOT(as[i] * share);
    } else if (kind == NEXA_CODE_INT8) {
        const float share = squared / 12;
        for (size_t i = 0; i < count; i++) distances[i] -= twice * ROOT(share * bs[i] * bs[i] + as[i] * noise);
    } else {
        const float share = squared / d;
        for (size_t i = 0; i < count; i++) {
            const float whole = d * bs[i] * bs[i], missing = whole - as[i];
            distances[i] -= twice * ROOT(share * (missing > 0 ? missing : 0) + whole * noise);
        }
    }
}

size_t nexa_codes_select(const float *distances, size_t count, float limit, uint32_t *places) {
    return kernels()->select_within(distances, count, limit, places);
}

float nexa_codes_centroid_distance(const float *rotated, const int8_t *centroid, float centroid_scale, size_t d) {
    return kernels()->centroid_distance(rotated, centroid, centroid_scale, d);
}

void nexa_sketch_put(
    const uint8_t *code, nexa_code_factors factors, const int8_t *centroid, const int8_t *mean, float centroid_scale, size_t d,
    uint8_t *sketches, size_t index) {
    uint8_t *const run = sketches + index / NEXA_SKETCH_RUN * nexa_sketch_byte_count(d, 1);
    kernels()->sketch_put(code, factors, centroid, mean, centroid_scale, d, run, index % NEXA_SKETCH_RUN);
}

void nexa_sketch_query_prepare(const float *rotated_query, const int8_t *mean, float centroid_scale, size_t d, void *query) {
    kernels()->sketch_prepare(rotated_query, mean, centroid_scale, d, query);
}

void nexa_sketch_bounds(
    const void *query, float centroid_distance, float factor, const uint8_t *sketches, size_t count, const void *ahead,
    float *bounds) {
    kernels()->sketch_bounds(query, centroid_distance, factor, sketches, count, ahead ? ahead : sketches, bounds);
}
