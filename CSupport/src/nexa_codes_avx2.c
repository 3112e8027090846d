/* Kernels of nexa_codes.h for x86-64 processors with AVX2. */
#if defined(__x86_64__)
#define TARGET __attribute__((target("avx2")))

#include "nexa_codes_x86.h"

#define SIGNS(v) signs_of(v)

#include "nexa_codes_floats.h"

TARGET static inline __m256i widened(const int8_t *p) {
    return _mm256_cvtepi8_epi16(_mm_loadu_si128((const __m128i *)p));
}

/* Products of 16 bits: the instruction for bytes saturates. Four rows share what is loaded of the query. */
TARGET static void dots(const int8_t *query, const int8_t *rows, size_t count, size_t d, int32_t *out) {
    size_t i = 0;
    for (; i + 4 <= count; i += 4, rows += 4 * d) {
        __m256i s0 = _mm256_setzero_si256(), s1 = s0, s2 = s0, s3 = s0;
        for (size_t j = 0; j < d; j += 16) {
            if (j % 32 == 0) load_ahead(rows + 4 * j);
            const __m256i q = widened(query + j);
            s0 = _mm256_add_epi32(s0, _mm256_madd_epi16(q, widened(rows + j)));
            s1 = _mm256_add_epi32(s1, _mm256_madd_epi16(q, widened(rows + d + j)));
            s2 = _mm256_add_epi32(s2, _mm256_madd_epi16(q, widened(rows + 2 * d + j)));
            s3 = _mm256_add_epi32(s3, _mm256_madd_epi16(q, widened(rows + 3 * d + j)));
        }
        _mm_storeu_si128((__m128i *)(out + i), sums_of(s0, s1, s2, s3));
    }
    for (; i < count; i++, rows += d) {
        __m256i s0 = _mm256_setzero_si256(), s1 = s0;
        for (size_t j = 0; j < d; j += 32) {
            s0 = _mm256_add_epi32(s0, _mm256_madd_epi16(widened(query + j), widened(rows + j)));
            s1 = _mm256_add_epi32(s1, _mm256_madd_epi16(widened(query + j + 16), widened(rows + j + 16)));
        }
        s0 = _mm256_add_epi32(s0, s1);
        out[i] = _mm_cvtsi128_si32(sums_of(s0, s0, s0, s0));
    }
}

/* Entries of the tables for 32 codes: each half of a byte chooses one of 16. Both are at most 60. */
TARGET static inline __m256i entries(__m256i codes, const uint8_t *table) {
    const __m256i low = _mm256_broadcastsi128_si256(_mm_load_si128((const __m128i *)table));
    const __m256i high = _mm256_broadcastsi128_si256(_mm_load_si128((const __m128i *)table + 1));
    const __m256i mask = _mm256_set1_epi8(15);
    return _mm256_add_epi8(
        _mm256_shuffle_epi8(low, _mm256_and_si256(codes, mask)),
        _mm256_shuffle_epi8(high, _mm256_and_si256(_mm256_srli_epi16(codes, 4), mask)));
}

/* A narrow run is read 32 bytes wide as well: what belongs to the next bytes of its codes lands in sums that nobody reads. */
TARGET static void sums_binary(const uint8_t *table, const uint8_t *codes, size_t count, size_t d, int32_t *out) {
    const size_t size = d / 8;
    const uint8_t *const end = codes + size * count;
    int32_t sums[NEXA_CODES_RUN] = {0};
    for (size_t i = 0; i < size;) {
        /* 16 bits hold 256 times what two bytes of a code add: 4 * 60. */
        const size_t stop = size - i > 512 ? i + 512 : size;
        __m256i even = _mm256_setzero_si256(), odd = even;
        for (; i < stop; i += 2, table += 64, codes += 2 * count) {
            const __m256i first = entries(load_before(codes, end), table);
            const __m256i sum = _mm256_add_epi8(first, entries(load_before(codes + count, end), table + 32));
            even = _mm256_add_epi16(even, _mm256_and_si256(sum, _mm256_set1_epi16(255)));
            odd = _mm256_add_epi16(odd, _mm256_srli_epi16(sum, 8));
        }
        flush(even, odd, sums);
    }
    memcpy(out, sums, count * sizeof *out);
}

/* 64 dimensions of a code against the query. A sum of 16 bits has at most 4 * 15 * 128, so that four of them may be added. */
TARGET static inline __m256i halves_against(const uint8_t *code, __m256i first, __m256i second) {
    const __m256i mask = _mm256_set1_epi8(15), c = _mm256_loadu_si256((const __m256i *)code);
    return _mm256_add_epi16(
        _mm256_maddubs_epi16(_mm256_and_si256(c, mask), first),
        _mm256_maddubs_epi16(_mm256_and_si256(_mm256_srli_epi16(c, 4), mask), second));
}

TARGET static void sums_int4(const int8_t *query, const uint8_t *codes, size_t count, size_t d, int32_t *out) {
    const __m256i ones = _mm256_set1_epi16(1);
    const size_t size = d / 2;
    for (size_t i = 0; i < count; i += 4, codes += 4 * size) {
        /* Beyond the last code the last one is read again. */
        const size_t last = count - i - 1;
        const uint8_t *const c1 = codes + (last < 1 ? last : 1) * size, *const c2 = codes + (last < 2 ? last : 2) * size,
                             *const c3 = codes + (last < 3 ? last : 3) * size;
        __m256i s0 = _mm256_setzero_si256(), s1 = s0, s2 = s0, s3 = s0;
        for (size_t j = 0; j < size;) {
            const size_t stop = size - j > 128 ? j + 128 : size;
            __m256i t0 = _mm256_setzero_si256(), t1 = t0, t2 = t0, t3 = t0;
            for (; j < stop; j += 32) {
                if (last >= 3) load_ahead(codes + 4 * j);
                const __m256i first = _mm256_loadu_si256((const __m256i *)(query + 2 * j));
                const __m256i second = _mm256_loadu_si256((const __m256i *)(query + 2 * j + 32));
                t0 = _mm256_add_epi16(t0, halves_against(codes + j, first, second));
                t1 = _mm256_add_epi16(t1, halves_against(c1 + j, first, second));
                t2 = _mm256_add_epi16(t2, halves_against(c2 + j, first, second));
                t3 = _mm256_add_epi16(t3, halves_against(c3 + j, first, second));
            }
            s0 = _mm256_add_epi32(s0, _mm256_madd_epi16(t0, ones));
            s1 = _mm256_add_epi32(s1, _mm256_madd_epi16(t1, ones));
            s2 = _mm256_add_epi32(s2, _mm256_madd_epi16(t2, ones));
            s3 = _mm256_add_epi32(s3, _mm256_madd_epi16(t3, ones));
        }
        const __m128i sums = sums_of(s0, s1, s2, s3);
        if (last >= 3) {
            _mm_storeu_si128((__m128i *)(out + i), sums);
        } else {
            _mm_maskstore_epi32(out + i, _mm_cmpgt_epi32(_mm_set1_epi32((int)last + 1), _mm_setr_epi32(0, 1, 2, 3)), sums);
        }
    }
}

/* The table entries of two bytes of 16 sketches. */
TARGET static inline __m256i sketch_entries(const uint8_t *tables, const uint8_t *run) {
    const __m256i mask = _mm256_set1_epi8(15), signs = _mm256_loadu_si256((const __m256i *)run);
    const __m256i low = _mm256_loadu_si256((const __m256i *)tables), high = _mm256_loadu_si256((const __m256i *)(tables + 64));
    return _mm256_add_epi8(
        _mm256_shuffle_epi8(low, _mm256_and_si256(signs, mask)),
        _mm256_shuffle_epi8(high, _mm256_and_si256(_mm256_srli_epi16(signs, 4), mask)));
}

TARGET static inline void sums_sketch(const uint8_t *tables, const uint8_t *run, size_t d, const uint8_t *ahead, int32_t *out) {
    __m256i words = _mm256_setzero_si256(), odd = words;
    for (size_t i = 0; i < 2 * d; i += 64, tables += 128) {
        __builtin_prefetch(ahead + i);
        const __m256i sum = _mm256_add_epi8(sketch_entries(tables, run + i), sketch_entries(tables + 32, run + i + 32));
        words = _mm256_add_epi16(words, sum);
        odd = _mm256_add_epi16(odd, _mm256_srli_epi16(sum, 8));
    }
    store_sketch_sums(words, odd, out);
}

KERNELS(nexa_codes_avx2);
#endif
