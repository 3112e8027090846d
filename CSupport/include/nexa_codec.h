/* Block codec: LZ4 where it pays, and the 16-byte trailer that every block of a table carries.
 *
 *   stored block = payload | trailer
 *   trailer   0  1  block type
 *             1  1  codec: 0 raw, 1 LZ4, 2 LZ4 with a dictionary
 *             2  2  codec 2: number of the dictionary in its table; otherwise 0
 *             4  4  raw length
 *             8  8  XXH3-64(payload | trailer[0..8)), seed = file context XOR offset of the block in the file
 *
 * The seed makes a whole, valid block fail in any other place of the file and in any other file. */
#ifndef NEXA_CODEC_H
#define NEXA_CODEC_H

#include <stddef.h>
#include <stdint.h>

#include "nexa_block.h"
#include "nexa_lz4.h"
#include "nexa_status.h"

#define NEXA_TRAILER_BYTE_COUNT 16u
/* Raw bytes of one block, at most. */
#define NEXA_BLOCK_BYTE_COUNT_MAX ((uint32_t)128 << 20)

enum { NEXA_CODEC_RAW = 0, NEXA_CODEC_LZ4 = 1, NEXA_CODEC_LZ4_DICTIONARY = 2 };

typedef struct nexa_trailer {
    uint8_t type;
    uint8_t codec;
    uint16_t dictionary;
    uint32_t raw_len;
    uint64_t checksum;
} nexa_trailer;

/* Bytes of scratch memory that compression needs, and of the buffer for storing a block of `raw_len`. */
size_t nexa_codec_state_size(void);
size_t nexa_codec_stored_max(size_t raw_len);

/* Decompresses to exactly `raw_len` bytes, or NEXA_CORRUPT. */
nexa_status nexa_codec_decompress(const uint8_t *payload, size_t payload_len, uint8_t *raw, size_t raw_len);

/* Writes payload and trailer of a block to `out`; `*stored_len` becomes their length. The payload
 * is LZ4 where that saves at least 12 %. `state` is `nexa_codec_state_size` bytes, aligned to 8;
 * with NULL nothing is compressed. */
nexa_status nexa_block_store(void *state, uint8_t type, const uint8_t *raw, size_t raw_len, uint64_t file_context,
                             uint64_t offset, uint8_t *out, size_t out_capacity, size_t *stored_len);

/* The same with LZ4HC. If `compressor` has a dictionary, `dictionary` is its number in the table. */
nexa_status nexa_block_store_strong(nexa_lz4hc *compressor, uint16_t dictionary, uint8_t type, const uint8_t *raw,
                                    size_t raw_len, uint64_t file_context, uint64_t offset, uint8_t *out,
                                    size_t out_capacity, size_t *stored_len);

/* Checks a stored block as it was read at `offset`: checksum, type, codec, lengths. */
nexa_status nexa_block_check_stored(const uint8_t *stored, size_t stored_len, uint8_t type, uint64_t file_context,
                                    uint64_t offset, nexa_trailer *trailer);

/* The payload of a checked block as its raw bytes; `raw` holds `trailer->raw_len`. */
nexa_status nexa_block_expand(const uint8_t *stored, size_t stored_len, const nexa_trailer *trailer, uint8_t *raw);

/* The same for a block that may name one of the table's dictionaries. */
nexa_status nexa_block_expand_with(const nexa_dictionary *dictionaries, size_t dictionary_count, const uint8_t *stored,
                                   size_t stored_len, const nexa_trailer *trailer, uint8_t *raw);

/* `nexa_block_get_in_keys` for a checked stored block, which is decompressed into `raw` only up to
 * the end of the value. The value lies in `raw` or in `stored`. */
nexa_status nexa_block_get_stored(const nexa_dictionary *dictionaries, size_t dictionary_count, const uint8_t *stored,
                                  size_t stored_len, const nexa_trailer *trailer, uint8_t *raw, uint32_t values_offset,
                                  uint64_t base_lsn, const uint8_t *key, size_t key_len, uint64_t lsn, nexa_entry *entry);

#endif
