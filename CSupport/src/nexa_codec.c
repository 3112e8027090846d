/* LZ4 and the block trailer; the layout is drawn in nexa_codec.h. */
#include "nexa_codec.h"

#include <lz4.h>
#include <string.h>

#include "nexa_hash.h"

size_t nexa_codec_state_size(void) { return (size_t)LZ4_sizeofState(); }

/* With room for the worst case, LZ4 runs without checks of the output, which is a tenth faster. */
size_t nexa_codec_stored_max(size_t raw_len) { return nexa_lz4_bound(raw_len) + NEXA_TRAILER_BYTE_COUNT; }

nexa_status nexa_codec_decompress(const uint8_t *payload, size_t payload_len, uint8_t *raw, size_t raw_len) {
    if (payload_len > NEXA_BLOCK_BYTE_COUNT_MAX || raw_len > NEXA_BLOCK_BYTE_COUNT_MAX) return NEXA_CORRUPT;
    int len = LZ4_decompress_safe((const char *)payload, (char *)raw, (int)payload_len, (int)raw_len);
    return len >= 0 && (size_t)len == raw_len ? NEXA_OK : NEXA_CORRUPT;
}

/* Appends the trailer to the `len` compressed bytes in `out`. The raw bytes replace them if there
 * are none, or if they save too little to pay for decoding at each read. */
static size_t seal(nexa_trailer fields, const uint8_t *raw, size_t len, uint64_t seed, uint8_t *out) {
    if (len == 0 || len > (size_t)fields.raw_len * 22 / 25) {
        fields.codec = NEXA_CODEC_RAW;
        len = fields.raw_len;
        if (len > 0) memcpy(out, raw, len);
    }
    if (fields.codec != NEXA_CODEC_LZ4_DICTIONARY) fields.dictionary = 0;
    uint8_t *trailer = out + len;
    trailer[0] = fields.type;
    trailer[1] = fields.codec;
    memcpy(trailer + 2, &fields.dictionary, 2);
    memcpy(trailer + 4, &fields.raw_len, 4);
    uint64_t checksum = nexa_xxh3(out, len + 8, seed);
    memcpy(trailer + 8, &checksum, 8);
    return len + NEXA_TRAILER_BYTE_COUNT;
}

nexa_status nexa_block_store(void *state, uint8_t type, const uint8_t *raw, size_t raw_len, uint64_t file_context,
                             uint64_t offset, uint8_t *out, size_t out_capacity, size_t *stored_len) {
    if (raw_len > NEXA_BLOCK_BYTE_COUNT_MAX) return NEXA_TOO_LARGE;
    if (out_capacity < nexa_codec_stored_max(raw_len)) return NEXA_NO_SPACE;
    int len = 0;
    if (state && raw_len > 0)
        len = LZ4_compress_fast_extState(state, (const char *)raw, (char *)out, (int)raw_len, (int)nexa_lz4_bound(raw_len), 1);
    nexa_trailer fields = {.type = type, .codec = NEXA_CODEC_LZ4, .raw_len = (uint32_t)raw_len};
    *stored_len = seal(fields, raw, len > 0 ? (size_t)len : 0, file_context ^ offset, out);
    return NEXA_OK;
}

nexa_status nexa_block_store_strong(nexa_lz4hc *compressor, uint16_t dictionary, uint8_t type, const uint8_t *raw,
                                    size_t raw_len, uint64_t file_context, uint64_t offset, uint8_t *out,
                                    size_t out_capacity, size_t *stored_len) {
    if (raw_len > NEXA_BLOCK_BYTE_COUNT_MAX) return NEXA_TOO_LARGE;
    if (out_capacity < nexa_codec_stored_max(raw_len)) return NEXA_NO_SPACE;
    size_t len = nexa_lz4hc_compress(compressor, raw, raw_len, out, nexa_lz4_bound(raw_len));
    uint8_t codec = nexa_lz4hc_has_dictionary(compressor) ? NEXA_CODEC_LZ4_DICTIONARY : NEXA_CODEC_LZ4;
    nexa_trailer fields = {.type = type, .codec = codec, .dictionary = dictionary, .raw_len = (uint32_t)raw_len};
    *stored_len = seal(fields, raw, len, file_context ^ offset, out);
    return NEXA_OK;
}

nexa_status nexa_block_check_stored(const uint8_t *stored, size_t stored_len, uint8_t type, uint64_t file_context,
                                    uint64_t offset, nexa_trailer *trailer) {
    if (stored_len < NEXA_TRAILER_BYTE_COUNT) return NEXA_CORRUPT;
    size_t payload_len = stored_len - NEXA_TRAILER_BYTE_COUNT;
    const uint8_t *bytes = stored + payload_len;
    trailer->type = bytes[0];
    trailer->codec = bytes[1];
    memcpy(&trailer->dictionary, bytes + 2, 2);
    memcpy(&trailer->raw_len, bytes + 4, 4);
    memcpy(&trailer->checksum, bytes + 8, 8);
    if (nexa_xxh3(stored, payload_len + 8, file_context ^ offset) != trailer->checksum) return NEXA_CORRUPT;
    if (trailer->type != type || trailer->raw_len > NEXA_BLOCK_BYTE_COUNT_MAX) return NEXA_CORRUPT;
    if (trailer->codec == NEXA_CODEC_LZ4_DICTIONARY) return NEXA_OK;
    if (trailer->dictionary != 0) return NEXA_CORRUPT;
    if (trailer->codec == NEXA_CODEC_RAW) return trailer->raw_len == payload_len ? NEXA_OK : NEXA_CORRUPT;
    return trailer->codec == NEXA_CODEC_LZ4 ? NEXA_OK : NEXA_CORRUPT;
}

nexa_status nexa_block_expand(const uint8_t *stored, size_t stored_len, const nexa_trailer *trailer, uint8_t *raw) {
    return nexa_block_expand_with(NULL, 0, stored, stored_len, trailer, raw);
}

nexa_status nexa_block_expand_with(const nexa_dictionary *dictionaries, size_t dictionary_count, const uint8_t *stored,
                                   size_t stored_len, const nexa_trailer *trailer, uint8_t *raw) {
    if (stored_len < NEXA_TRAILER_BYTE_COUNT) return NEXA_CORRUPT;
    size_t payload_len = stored_len - NEXA_TRAILER_BYTE_COUNT;
    if (trailer->codec == NEXA_CODEC_LZ4_DICTIONARY) {
        if (trailer->dictionary >= dictionary_count) return NEXA_CORRUPT;
        nexa_dictionary dictionary = dictionaries[trailer->dictionary];
        return nexa_lz4_decompress_with(dictionary, stored, payload_len, raw, trailer->raw_len) ? NEXA_OK : NEXA_CORRUPT;
    }
    if (trailer->codec == NEXA_CODEC_LZ4) return nexa_codec_decompress(stored, payload_len, raw, trailer->raw_len);
    if (trailer->raw_len != payload_len) return NEXA_CORRUPT;
    if (payload_len > 0) memcpy(raw, stored, payload_len);
    return NEXA_OK;
}

nexa_status nexa_block_get_stored(const nexa_dictionary *dictionaries, size_t dictionary_count, const uint8_t *stored,
                                  size_t stored_len, const nexa_trailer *trailer, uint8_t *raw, uint32_t values_offset,
                                  uint64_t base_lsn, const uint8_t *key, size_t key_len, uint64_t lsn, nexa_entry *entry) {
    if (trailer->codec == NEXA_CODEC_RAW) {
        nexa_block_get_in_keys(stored, values_offset, base_lsn, key, key_len, lsn, entry);
        return NEXA_OK;
    }
    nexa_lz4_decoder decoder = {
        .in = stored, .in_end = stored + stored_len - NEXA_TRAILER_BYTE_COUNT, .out = raw, .out_len = trailer->raw_len};
    if (trailer->codec == NEXA_CODEC_LZ4_DICTIONARY) {
        if (trailer->dictionary >= dictionary_count) return NEXA_CORRUPT;
        decoder.dictionary = dictionaries[trailer->dictionary];
    }
    if (!nexa_lz4_decode_prefix(&decoder, values_offset)) return NEXA_CORRUPT;
    if (!nexa_block_get_in_keys(raw, values_offset, base_lsn, key, key_len, lsn, entry)) return NEXA_OK;
    return nexa_lz4_decode_prefix(&decoder, (size_t)(entry->value - raw) + entry->value_len) ? NEXA_OK : NEXA_CORRUPT;
}
