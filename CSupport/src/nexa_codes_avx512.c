/* Kernels of nexa_codes.h for x86-64 processors with AVX-512 and VNNI. */
#if defined(__x86_64__)
#define TARGET __attribute__((target("avx512f,avx512bw,avx512dq,avx512vl,avx512vnni")))

#include "nexa_codes_x86.h"

#define SIGNS(v) signs_of(v)

#include "nexa_codes_floats.h"

/* Its two halves added. */
TARGET static inline __m256i folded(__m512i v) {
    return _mm256_add_epi32(_mm512_castsi512_si256(v), _mm512_extracti64x4_epi64(v, 1));
}

/* The instruction multiplies unsigned by signed bytes. So it takes the rows with 128 added, and 128 times the sum of the query
 * is taken off again. */
TARGET static void dots(const int8_t *query, const int8_t *rows, size_t count, size_t d, int32_t *out) {
    const __m512i shift = _mm512_set1_epi8(-128);
    __m512i total = _mm512_setzero_si512();
    for (size_t j = 0; j < d; j += 64) total = _mm512_dpbusd_epi32(total, shift, _mm512_loadu_si512(query + j));
    const __m256i off = folded(total);
    const __m128i surplus = sums_of(off, off, off, off);
    for (size_t i = 0; i < count; i += 4, rows += 4 * d) {
        /* Beyond the last row the last one is read again. */
        const size_t last = count - i - 1;
        const int8_t *const r1 = rows + (last < 1 ? last : 1) * d, *const r2 = rows + (last < 2 ? last : 2) * d,
                           *const r3 = rows + (last < 3 ? last : 3) * d;
        __m512i s0 = _mm512_setzero_si512(), s1 = s0, s2 = s0, s3 = s0;
        for (size_t j = 0; j < d; j += 64) {
            load_ahead(rows + 4 * j);
            load_ahead(rows + 4 * j + 128);
            const __m512i q = _mm512_loadu_si512(query + j);
            s0 = _mm512_dpbusd_epi32(s0, _mm512_xor_si512(_mm512_loadu_si512(rows + j), shift), q);
            s1 = _mm512_dpbusd_epi32(s1, _mm512_xor_si512(_mm512_loadu_si512(r1 + j), shift), q);
            s2 = _mm512_dpbusd_epi32(s2, _mm512_xor_si512(_mm512_loadu_si512(r2 + j), shift), q);
            s3 = _mm512_dpbusd_epi32(s3, _mm512_xor_si512(_mm512_loadu_si512(r3 + j), shift), q);
        }
        const __m128i sums = _mm_sub_epi32(sums_of(folded(s0), folded(s1), folded(s2), folded(s3)), surplus);
        _mm_mask_storeu_epi32(out + i, last < 3 ? (__mmask8)((2u << last) - 1) : 15, sums);
    }
}

/* Entries of the tables for 32 codes and two of their bytes, in the lower and the upper half. */
TARGET static inline __m512i entries(const uint8_t *codes, size_t count, const uint8_t *end, const uint8_t *table) {
    const __m512i mask = _mm512_set1_epi8(15), tables = _mm512_loadu_si512(table);
    const __m512i c = _mm512_inserti64x4(_mm512_castsi256_si512(load_before(codes, end)), load_before(codes + count, end), 1);
    const __m512i low = _mm512_shuffle_i64x2(tables, tables, 0xa0), high = _mm512_shuffle_i64x2(tables, tables, 0xf5);
    return _mm512_add_epi8(
        _mm512_shuffle_epi8(low, _mm512_and_si512(c, mask)),
        _mm512_shuffle_epi8(high, _mm512_and_si512(_mm512_srli_epi16(c, 4), mask)));
}

/* As in nexa_codes_avx2.c, but four bytes of each code at a time. */
TARGET static void sums_binary(const uint8_t *table, const uint8_t *codes, size_t count, size_t d, int32_t *out) {
    const size_t size = d / 8;
    const uint8_t *const end = codes + size * count;
    int32_t sums[NEXA_CODES_RUN] = {0};
    for (size_t i = 0; i < size;) {
        const size_t stop = size - i > 512 ? i + 512 : size;
        __m512i even = _mm512_setzero_si512(), odd = even;
        for (; i < stop; i += 4, table += 128, codes += 4 * count) {
            const __m512i first = entries(codes, count, end, table);
            const __m512i sum = _mm512_add_epi8(first, entries(codes + 2 * count, count, end, table + 64));
            even = _mm512_add_epi16(even, _mm512_and_si512(sum, _mm512_set1_epi16(255)));
            odd = _mm512_add_epi16(odd, _mm512_srli_epi16(sum, 8));
        }
        flush(_mm512_castsi512_si256(even), _mm512_castsi512_si256(odd), sums);
        flush(_mm512_extracti64x4_epi64(even, 1), _mm512_extracti64x4_epi64(odd, 1), sums);
    }
    memcpy(out, sums, count * sizeof *out);
}

/* 64 dimensions of a code, one a byte. */
TARGET static inline __m512i numbers(const uint8_t *code) {
    const __m256i c = _mm256_loadu_si256((const __m256i *)code);
    return _mm512_and_si512(_mm512_inserti64x4(_mm512_castsi256_si512(c), _mm256_srli_epi16(c, 4), 1), _mm512_set1_epi8(15));
}

TARGET static void sums_int4(const int8_t *query, const uint8_t *codes, size_t count, size_t d, int32_t *out) {
    const size_t size = d / 2;
    for (; count >= 4; count -= 4, codes += 4 * size, out += 4) {
        const uint8_t *const c1 = codes + size, *const c2 = c1 + size, *const c3 = c2 + size;
        __m512i s0 = _mm512_setzero_si512(), s1 = s0, s2 = s0, s3 = s0;
        for (size_t j = 0; j < size; j += 32) {
            load_ahead(codes + 4 * j);
            const __m512i q = _mm512_loadu_si512(query + 2 * j);
            s0 = _mm512_dpbusd_epi32(s0, numbers(codes + j), q);
            s1 = _mm512_dpbusd_epi32(s1, numbers(c1 + j), q);
            s2 = _mm512_dpbusd_epi32(s2, numbers(c2 + j), q);
            s3 = _mm512_dpbusd_epi32(s3, numbers(c3 + j), q);
        }
        _mm_storeu_si128((__m128i *)out, sums_of(folded(s0), folded(s1), folded(s2), folded(s3)));
    }
    /* Mostly a single code that has passed its sketch, after which nothing is worth prefetching. */
    for (; count > 0; count--, codes += size) {
        __m512i sum = _mm512_setzero_si512();
        for (size_t j = 0; j < size; j += 32) sum = _mm512_dpbusd_epi32(sum, numbers(codes + j), _mm512_loadu_si512(query + 2 * j));
        *out++ = _mm512_reduce_add_epi32(sum);
    }
}

/* The table entries of four bytes of 16 sketches. */
TARGET static inline __m512i sketch_entries(const uint8_t *tables, const uint8_t *run) {
    const __m512i mask = _mm512_set1_epi8(15), signs = _mm512_loadu_si512(run);
    return _mm512_add_epi8(
        _mm512_shuffle_epi8(_mm512_loadu_si512(tables), _mm512_and_si512(signs, mask)),
        _mm512_shuffle_epi8(_mm512_loadu_si512(tables + 64), _mm512_and_si512(_mm512_srli_epi16(signs, 4), mask)));
}

TARGET static inline __m256i folded_words(__m512i v) {
    return _mm256_add_epi16(_mm512_castsi512_si256(v), _mm512_extracti64x4_epi64(v, 1));
}

TARGET static inline void sums_sketch(const uint8_t *tables, const uint8_t *run, size_t d, const uint8_t *ahead, int32_t *out) {
    __m512i words = _mm512_setzero_si512(), odd = words;
    for (size_t i = 0; i < 2 * d; i += 128, tables += 256) {
        __builtin_prefetch(ahead + i);
        __builtin_prefetch(ahead + i + 64);
        const __m512i sum = _mm512_add_epi8(sketch_entries(tables, run + i), sketch_entries(tables + 128, run + i + 64));
        words = _mm512_add_epi16(words, sum);
        odd = _mm512_add_epi16(odd, _mm512_srli_epi16(sum, 8));
    }
    store_sketch_sums(folded_words(words), folded_words(odd), out);
}

KERNELS(nexa_codes_avx512);
#endif
