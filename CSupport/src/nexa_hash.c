/* XXH3-64 with the vector width that every processor of the platform has, and the choice between the two kernels. */
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "nexa_hash.h"

/* Up to here XXH3 uses no vectors at all, so the choice would only cost. */
enum { SHORT_INPUT_MAX = 240 };

__attribute__((noinline)) uint64_t nexa_xxh3_baseline(const void *data, size_t len, uint64_t seed) {
    return XXH3_64bits_withSeed(data, len, seed);
}

int nexa_xxh3_has_avx2(void) {
#if defined(__x86_64__)
    return __builtin_cpu_supports("avx2") != 0;
#else
    return 0;
#endif
}

__attribute__((flatten)) uint64_t nexa_xxh3(const void *data, size_t len, uint64_t seed) {
    /* Keys are mostly this short. Inlined for them alone, XXH3 saves no registers. */
    if (len <= 32) return XXH3_64bits_withSeed(data, len, seed);
    if (len > SHORT_INPUT_MAX && nexa_xxh3_has_avx2()) return nexa_xxh3_avx2(data, len, seed);
    return nexa_xxh3_baseline(data, len, seed);
}

nexa_xxh3_stream *nexa_xxh3_create(uint64_t seed) {
    XXH3_state_t *state = XXH3_createState();
    if (state) XXH3_64bits_reset_withSeed(state, seed);
    return (nexa_xxh3_stream *)state;
}

void nexa_xxh3_update(nexa_xxh3_stream *stream, const void *data, size_t len) {
    XXH3_64bits_update((XXH3_state_t *)stream, data, len);
}

uint64_t nexa_xxh3_digest(const nexa_xxh3_stream *stream) { return XXH3_64bits_digest((const XXH3_state_t *)stream); }

void nexa_xxh3_destroy(nexa_xxh3_stream *stream) { XXH3_freeState((XXH3_state_t *)stream); }

static bool add_to_hash(void *context, const uint8_t *bytes, size_t len) {
    uint64_t *const hash = context;
    *hash = nexa_xxh3(bytes, len, *hash);
    return false;
}

uint64_t nexa_collation_hash(nexa_collation collation, const uint8_t *text, size_t len, uint64_t seed) {
    nexa_collation_key(collation, text, len, add_to_hash, &seed);
    return seed;
}
