/* What the AVX2 and AVX-512 kernels of nexa_codes.h share. TARGET is defined before. */
#include <immintrin.h>
#include <string.h>

#include "nexa_codes_kernels.h"

TARGET static inline uint32_t signs_of(const float *v) {
    uint32_t bits = 0;
    for (int j = 0; j < 4; j++) {
        const __m256 set = _mm256_cmp_ps(_mm256_loadu_ps(v + 8 * j), _mm256_setzero_ps(), _CMP_GE_OQ);
        bits |= (uint32_t)_mm256_movemask_ps(set) << (8 * j);
    }
    return bits;
}

/* Has 128 bytes brought into the cache that the kernel needs soon. Four codes are read at a time, each in pieces, which the
 * processor does not foresee well: without this, codes of 768 dimensions that come from memory take twice as long. */
static inline void load_ahead(const void *p) {
    __builtin_prefetch((const char *)p + 2048);
    __builtin_prefetch((const char *)p + 2048 + 64);
}

/* The sums of four registers of eight. */
TARGET static inline __m128i sums_of(__m256i a, __m256i b, __m256i c, __m256i d) {
    const __m256i s = _mm256_hadd_epi32(_mm256_hadd_epi32(a, b), _mm256_hadd_epi32(c, d));
    return _mm_add_epi32(_mm256_castsi256_si128(s), _mm256_extracti128_si256(s, 1));
}

/* Adds 16 sums of 16 bits to 32 bits each. */
TARGET static inline void flush(__m256i even, __m256i odd, int32_t *sums) {
    uint16_t e[16], o[16];
    _mm256_storeu_si256((__m256i *)e, even);
    _mm256_storeu_si256((__m256i *)o, odd);
    for (size_t j = 0; j < 16; j++) {
        sums[2 * j] += e[j];
        sums[2 * j + 1] += o[j];
    }
}

/* The bytes of 32 codes at p, of which those from `end` on do not exist. */
TARGET static inline __m256i load_before(const uint8_t *p, const uint8_t *end) {
    if (end - p >= 32) return _mm256_loadu_si256((const __m256i *)p);
    uint8_t part[32] = {0};
    memcpy(part, p, (size_t)(end - p));
    return _mm256_loadu_si256((const __m256i *)part);
}

/* Finishes the sums of 16 sketches, each half of a register holding a part. `words` has the sums of
 * pairs of bytes read as 16-bit words, modulo 2^16, and `odd` those of their high bytes. */
TARGET static inline void store_sketch_sums(__m256i words, __m256i odd, int32_t *out) {
    const __m128i high = _mm_add_epi16(_mm256_castsi256_si128(odd), _mm256_extracti128_si256(odd, 1));
    const __m128i both = _mm_add_epi16(_mm256_castsi256_si128(words), _mm256_extracti128_si256(words, 1));
    const __m128i low = _mm_sub_epi16(both, _mm_slli_epi16(high, 8));
    _mm256_storeu_si256((__m256i *)out, _mm256_cvtepu16_epi32(_mm_unpacklo_epi16(low, high)));
    _mm256_storeu_si256((__m256i *)(out + 8), _mm256_cvtepu16_epi32(_mm_unpackhi_epi16(low, high)));
}
