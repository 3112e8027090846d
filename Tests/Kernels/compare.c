/* Compares the kernels of this processor on random inputs: compare SEED ROUNDS. Prints which kernels ran, and a digest of their results,
 * which has to be the same on all processors: a node finds the cluster of a vector that another node has stored by computing it again. */
#include <inttypes.h>
#include <stdio.h>

#include "comparison.h"

static uint64_t state, digest = 0xcbf29ce484222325;

/* Knuth's linear congruential generator; its upper bits. */
static uint32_t below(uint32_t bound) {
    state = state * 6364136223846793005 + 1442695040888963407;
    return (uint32_t)(state >> 33) % bound;
}

/* From -size to size, with one rounding. */
static float *random_floats(size_t count, float size) {
    float *const out = malloc(4 * count);
    for (size_t i = 0; i < count; i++) out[i] = ((float)below(1 << 24) - (1 << 23)) * (size / (1 << 23));
    return out;
}

static void *random_bytes(size_t count) {
    uint8_t *const out = malloc(count);
    for (size_t i = 0; i < count; i++) out[i] = (uint8_t)below(256);
    return out;
}

/* FNV-1a. */
static void note(const void *bytes, size_t count) {
    for (size_t i = 0; i < count; i++) digest = (digest ^ ((const uint8_t *)bytes)[i]) * 0x100000001b3;
}

static void compare_one(void) {
    const nexa_code_kind kinds[] = {NEXA_CODE_BINARY, NEXA_CODE_INT4, NEXA_CODE_INT8, NEXA_CODE_FLOAT32}, kind = kinds[below(4)];
    const float sizes[] = {1, 1, 1, 1e-12f, 1e12f}, size = sizes[below(5)];
    const size_t dimensions = 1 + below(below(8) ? 400 : 5000), count = 1 + below(40);
    const size_t d = nexa_codes_padded(dimensions), code_size = nexa_code_byte_count(kind, d);
    float *const vector = random_floats(dimensions, size), *const factors = random_floats(2 * count, size);
    for (size_t i = 0; i < count; i++) factors[i] *= factors[i];
    void *const codes = kind == NEXA_CODE_FLOAT32 ? random_floats(count * d, size) : random_bytes(count * code_size);
    int8_t *const rows = random_bytes(count * d);
    results r = compared(vector, dimensions, rows, count, size / 256, kind, codes, factors);
    if (!r.has_code) abort();
    note(r.rotated, 4 * d);
    note(r.quantised, d);
    note(r.code, code_size);
    note(&r.scale, sizeof r.scale);
    note(&r.factors, sizeof r.factors);
    note(r.dots, 4 * count);
    note(r.distances, 4 * count);
    note(r.bounds, 4 * count);
    note(r.sketch_bounds, 4 * count);
    note(r.selected, sizeof r.selected);
    release(&r);
    free(vector);
    free(factors);
    free(codes);
    free(rows);
}

int main(int count, char **arguments) {
    if (count != 3) return fputs("usage: compare SEED ROUNDS\n", stderr), 2;
    state = strtoull(arguments[1], NULL, 10);
    for (long round = atol(arguments[2]); round > 0; round--) compare_one();
    const char *const names[] = {"portable", "NEON", "DOTPROD", "AVX2", "AVX-512"};
    for (int kernel = NEXA_CODES_PORTABLE; kernel <= NEXA_CODES_AVX512; kernel++) {
        if (nexa_codes_use_kernel((nexa_codes_kernel)kernel)) printf("%s ", names[kernel]);
    }
    printf("%016" PRIx64 "\n", digest);
    return 0;
}
