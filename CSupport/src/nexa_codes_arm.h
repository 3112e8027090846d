/* What the kernels of nexa_codes.h for 64-bit Arm share. TARGET is defined before. */
#include <arm_neon.h>
#include <string.h>

#include "nexa_codes_kernels.h"

TARGET static inline uint32_t signs_of(const float *v) {
    static const uint16_t places[8] = {1, 2, 4, 8, 16, 32, 64, 128};
    uint32_t bits = 0;
    for (int j = 0; j < 4; j++) {
        const uint16x4_t low = vmovn_u32(vcgezq_f32(vld1q_f32(v + 8 * j))), high = vmovn_u32(vcgezq_f32(vld1q_f32(v + 8 * j + 4)));
        bits |= (uint32_t)vaddvq_u16(vandq_u16(vcombine_u16(low, high), vld1q_u16(places))) << (8 * j);
    }
    return bits;
}

/* Entries of the tables for 16 codes: each half of a byte chooses one of 16. Both are at most 60. */
TARGET static inline uint8x16_t entries(const uint8_t *codes, const uint8_t *table) {
    const uint8x16_t c = vld1q_u8(codes);
    return vaddq_u8(
        vqtbl1q_u8(vld1q_u8(table), vandq_u8(c, vdupq_n_u8(15))), vqtbl1q_u8(vld1q_u8(table + 16), vshrq_n_u8(c, 4)));
}

/* A narrow run is read 32 bytes wide as well: what belongs to the next bytes of its codes lands in sums that nobody reads. */
TARGET static void sums_binary(const uint8_t *table, const uint8_t *codes, size_t count, size_t d, int32_t *out) {
    const size_t size = d / 8;
    const uint8_t *const end = codes + size * count;
    int32_t sums[NEXA_CODES_RUN] = {0};
    for (size_t i = 0; i < size;) {
        /* 16 bits hold 512 times what a byte of a code adds: 2 * 60. */
        const size_t stop = size - i > 512 ? i + 512 : size;
        uint16x8_t s[4] = {vdupq_n_u16(0), vdupq_n_u16(0), vdupq_n_u16(0), vdupq_n_u16(0)};
        for (; i < stop; i++, table += 32, codes += count) {
            uint8_t part[32];
            const uint8_t *p = codes;
            if (end - codes < 32) {
                memset(part, 0, sizeof part);
                p = memcpy(part, codes, (size_t)(end - codes));
            }
            const uint8x16_t first = entries(p, table), second = entries(p + 16, table);
            s[0] = vaddw_u8(s[0], vget_low_u8(first));
            s[1] = vaddw_high_u8(s[1], first);
            s[2] = vaddw_u8(s[2], vget_low_u8(second));
            s[3] = vaddw_high_u8(s[3], second);
        }
        for (size_t j = 0; j < NEXA_CODES_RUN; j++) sums[j] += s[j / 8][j % 8];
    }
    memcpy(out, sums, count * sizeof *out);
}

/* The table entries of one byte of 16 sketches. */
TARGET static inline uint8x16_t sketch_entries(const uint8_t *tables, const uint8_t *run) {
    const uint8x16_t signs = vld1q_u8(run);
    return vaddq_u8(
        vqtbl1q_u8(vld1q_u8(tables), vandq_u8(signs, vdupq_n_u8(15))), vqtbl1q_u8(vld1q_u8(tables + 64), vshrq_n_u8(signs, 4)));
}

TARGET static inline void sums_sketch(const uint8_t *tables, const uint8_t *run, size_t d, const uint8_t *ahead, int32_t *out) {
    uint16x8_t low = vdupq_n_u16(0), high = low;
    for (size_t i = 0; i < 2 * d; i += 64, tables += 128) {
        __builtin_prefetch(ahead + i);
        for (size_t j = 0; j < 64; j += 32) {
            const uint8x16_t sum = vaddq_u8(sketch_entries(tables + j, run + i + j), sketch_entries(tables + j + 16, run + i + j + 16));
            low = vaddw_u8(low, vget_low_u8(sum));
            high = vaddw_high_u8(high, sum);
        }
    }
    uint16_t sums[NEXA_SKETCH_RUN];
    vst1q_u16(sums, low);
    vst1q_u16(sums + 8, high);
    for (size_t j = 0; j < NEXA_SKETCH_RUN; j++) out[j] = sums[j];
}
