#include "nexa_lz4.h"

#include <lz4.h>
#include <lz4hc.h>
#include <stdlib.h>
#include <string.h>

size_t nexa_lz4_bound(size_t len) {
    return len > LZ4_MAX_INPUT_SIZE ? 0 : (size_t)LZ4_compressBound((int)len);
}

size_t nexa_lz4_compress(const void *src, size_t len, void *dst, size_t capacity) {
    if (len > LZ4_MAX_INPUT_SIZE) return 0;
    char roomy[24 << 10];
    if (capacity < nexa_lz4_bound(len) && nexa_lz4_bound(len) <= sizeof roomy) {
        /* With room for the worst case, liblz4 checks no bounds and is a tenth faster. */
        const size_t count = (size_t)LZ4_compress_default(src, roomy, (int)len, sizeof roomy);
        if (count > capacity) return 0;
        memcpy(dst, roomy, count);
        return count;
    }
    const int room = capacity > LZ4_MAX_INPUT_SIZE ? LZ4_MAX_INPUT_SIZE : (int)capacity;
    const int written = LZ4_compress_default(src, dst, (int)len, room);
    return written > 0 ? (size_t)written : 0;
}

_Bool nexa_lz4_decompress(const void *src, size_t len, void *dst, size_t raw_len) {
    if (len > LZ4_MAX_INPUT_SIZE || raw_len > LZ4_MAX_INPUT_SIZE) return 0;
    return LZ4_decompress_safe(src, dst, (int)len, (int)raw_len) == (int)raw_len;
}

/* A length whose token has `code`. */
static size_t read_length(const uint8_t **in, size_t code) {
    if (code < 15) return code;
    do code += **in;
    while (*(*in)++ == 255);
    return code;
}

nexa_lz4_chunk nexa_lz4_compress_chunk(void *state, const uint8_t *src, size_t start, size_t len, uint8_t *dst) {
    if (start == 0) LZ4_initStream(state, (size_t)LZ4_sizeofState());
    const int written = LZ4_compress_fast_continue(state, (const char *)src + start, (char *)dst, (int)len, (int)nexa_lz4_bound(len), 1);
    if (written <= 0) return (nexa_lz4_chunk){.leading_literal_count = len};
    const uint8_t *in = dst + 1, *end = dst + written;
    nexa_lz4_chunk chunk = {.leading_literal_count = read_length(&in, dst[0] >> 4), .match_code = dst[0] & 15};
    chunk.body = in += chunk.leading_literal_count;
    for (uint8_t token = dst[0]; in < end; in += chunk.trailing_literal_count) {
        in += 2;
        read_length(&in, token & 15);
        chunk.body_len = (size_t)(in - chunk.body);
        token = *in++;
        chunk.trailing_literal_count = read_length(&in, token >> 4);
    }
    return chunk;
}

/* Each further level searches twice as far; level 9 saves 2 % more at half the speed. */
enum { HC_LEVEL = 5 };

struct nexa_lz4hc {
    LZ4_streamHC_t *working;
    /* The state after loading the dictionary. Copying it for each block costs a tenth of loading
     * again; LZ4_attach_HC_dictionary is not exported by the shared library. */
    LZ4_streamHC_t *loaded;
    _Bool has_dictionary;
};

nexa_lz4hc *nexa_lz4hc_create(void) {
    nexa_lz4hc *compressor = calloc(1, sizeof *compressor);
    if (!compressor) return NULL;
    compressor->working = LZ4_createStreamHC();
    compressor->loaded = LZ4_createStreamHC();
    if (compressor->working && compressor->loaded) return compressor;
    nexa_lz4hc_destroy(compressor);
    return NULL;
}

void nexa_lz4hc_destroy(nexa_lz4hc *compressor) {
    if (!compressor) return;
    LZ4_freeStreamHC(compressor->working);
    LZ4_freeStreamHC(compressor->loaded);
    free(compressor);
}

void nexa_lz4hc_set_dictionary(nexa_lz4hc *compressor, nexa_dictionary dictionary) {
    compressor->has_dictionary = dictionary.len > 0 && dictionary.len <= NEXA_DICTIONARY_BYTE_COUNT_MAX;
    if (!compressor->has_dictionary) return;
    LZ4_resetStreamHC_fast(compressor->loaded, HC_LEVEL);
    LZ4_loadDictHC(compressor->loaded, (const char *)dictionary.bytes, (int)dictionary.len);
}

_Bool nexa_lz4hc_has_dictionary(const nexa_lz4hc *compressor) { return compressor->has_dictionary; }

size_t nexa_lz4hc_compress(nexa_lz4hc *compressor, const uint8_t *src, size_t len, uint8_t *dst, size_t capacity) {
    if (len == 0 || len > LZ4_MAX_INPUT_SIZE) return 0;
    if (compressor->has_dictionary) memcpy(compressor->working, compressor->loaded, (size_t)LZ4_sizeofStateHC());
    else LZ4_resetStreamHC_fast(compressor->working, HC_LEVEL);
    const int room = capacity > LZ4_MAX_INPUT_SIZE ? LZ4_MAX_INPUT_SIZE : (int)capacity;
    const int written = LZ4_compress_HC_continue(compressor->working, (const char *)src, (char *)dst, (int)len, room);
    return written > 0 ? (size_t)written : 0;
}
