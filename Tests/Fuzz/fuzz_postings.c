/* Posting lists from arbitrary bytes are decoded, counted and searched within their bounds. A list
 * that decodes has the same postings when it is encoded again. */
#include <stdlib.h>
#include <string.h>

#include "nexa_postings.h"

enum { DOCUMENT_COUNT = 1 << 14 };

static void search(const uint8_t *list, size_t size, unsigned mode) {
    static nexa_bm25_hit hits[NEXA_POSTINGS_WINDOW];
    nexa_bm25_term terms[] = {
        {.list = list, .size = size, .idf = 2, .clauses = 1, .is_required = mode & 1, .phrase_positions = mode & 1},
        {.list = list, .size = size, .idf = 0.1, .is_excluded = mode & 2},
    };
    static const uint32_t only[] = {0, 5, 200, 5000, DOCUMENT_COUNT - 1};
    nexa_bm25_search state = {
        .only = mode & 8 ? only : NULL, .end = mode & 8 ? 5 : DOCUMENT_COUNT,
        .terms = terms, .term_count = 2, .clauses = 1, .document_count = DOCUMENT_COUNT, .mean_length = 9,
        .segment_mean_length = 10, .after = {.score = INT64_MAX}, .hits = hits, .is_ranked = mode & 4,
        .capacity = mode & 4 ? 3 : NEXA_POSTINGS_WINDOW};
    if (!nexa_bm25_begin(&state)) return;
    while (nexa_bm25_run(&state, 100) == NEXA_BM25_PAUSED) {
        if (!state.is_ranked) state.hit_count = 0;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const uint64_t bitmap[DOCUMENT_COUNT / 64] = {0x55};
    static const uint32_t documents[] = {0, 5, 200, 5000, DOCUMENT_COUNT - 1};
    uint8_t *list = memcpy(calloc(size + NEXA_POSTINGS_PADDING, 1), data, size);
    nexa_postings_count_in_bitmap(list, size, DOCUMENT_COUNT, bitmap);
    nexa_postings_count_in_array(list, size, DOCUMENT_COUNT, documents, 5);
    for (unsigned mode = 0; mode < 16; mode++) search(list, size, mode);
    uint32_t count = nexa_postings_count(list, size);
    if (count > 0 && count <= DOCUMENT_COUNT) {
        nexa_posting *once = calloc(count, sizeof *once), *again = calloc(count, sizeof *again);
        uint8_t *encoded = calloc(nexa_postings_bound(count), 1);
        if (nexa_postings_decode(list, size, DOCUMENT_COUNT, once)) {
            if (!nexa_postings_decode(encoded, nexa_postings_encode(once, count, 10, encoded), DOCUMENT_COUNT, again)) abort();
            for (uint32_t i = 0; i < count; i++) {
                if (memcmp(once + i, again + i, offsetof(nexa_posting, positions) + 1)) abort();
            }
        }
        free(once), free(again), free(encoded);
    }
    free(list);
    return 0;
}
