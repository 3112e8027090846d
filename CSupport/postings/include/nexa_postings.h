// Posting lists of the text index, and BM25 top-k search over the lists of one segment.
// docs/reference/formats/text-index.md describes the encoding.
//
// Every list passed in must be followed by NEXA_POSTINGS_PADDING readable bytes. The functions
// allocate nothing and have no global state. A damaged list yields an error or wrong postings,
// never an access out of bounds or an endless loop.
#ifndef NEXA_POSTINGS_H
#define NEXA_POSTINGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define NEXA_POSTINGS_PADDING 8
#define NEXA_POSTINGS_BLOCK 128
/// The search scores this many consecutive document numbers at a time.
#define NEXA_POSTINGS_WINDOW 4096
/// Scores are integers in units of 2^-40, so a sum does not depend on the order of its terms.
#define NEXA_SCORE_UNITS 1099511627776.0

typedef struct {
    uint32_t document;
    uint32_t frequency;  ///< At least 1.
    uint32_t length;     ///< Of the document.
    uint8_t positions;   ///< Bit i: the term occurs at a position that is i modulo 8.
} nexa_posting;

/// The most bytes that `count` postings encode to, including the padding.
size_t nexa_postings_bound(size_t count);

/// Encodes one or more postings in ascending document order and returns the size. `mean_length`
/// is that of the segment's documents; block maxima are relative to it.
size_t nexa_postings_encode(const nexa_posting *postings, uint32_t count, double mean_length, uint8_t *out);

/// The number of postings; 0 if the list is damaged.
uint32_t nexa_postings_count(const uint8_t *list, size_t size);

/// Decodes `nexa_postings_count` postings. Returns false unless their documents ascend and are
/// below `document_count`.
bool nexa_postings_decode(const uint8_t *list, size_t size, uint32_t document_count, nexa_posting *out);

/// Counts the postings whose bit is set in a bitmap of `document_count` bits; -1 if damaged.
int64_t nexa_postings_count_in_bitmap(const uint8_t *list, size_t size, uint32_t document_count, const uint64_t *bitmap);

/// Counts the postings among `count` ascending documents; -1 if damaged.
int64_t nexa_postings_count_in_array(
    const uint8_t *list, size_t size, uint32_t document_count, const uint32_t *documents, size_t count);

/// A position in a list. Private to the implementation.
typedef struct {
    const uint8_t *skips, *blocks, *end, *positions, *packed;
    uint32_t count, block_count, document_count;
    /// The first block that the cursor has not passed, and the one that the fields below describe.
    uint32_t block, entered;
    uint32_t base, last, size, position, frequencies_at, lengths_at;
    uint8_t document_bits, frequency_bits, length_bits;
    bool is_damaged;
    float norm_min;
} nexa_posting_cursor;

/// A query term that occurs in the segment.
typedef struct {
    const uint8_t *list;
    size_t size;
    /// The inverse document frequency; unused if `is_excluded`.
    double idf;
    /// One bit for each clause that the term satisfies; see `nexa_bm25_search.clauses`.
    uint16_t clauses;
    /// For a required term, its positions modulo 8 in a phrase that a hit must have. The search
    /// drops documents whose positions rule the phrase out.
    uint8_t phrase_positions;
    bool is_required, is_excluded;
    // Private.
    nexa_posting_cursor cursor;
    double weight;
    int64_t list_max, window_max;
} nexa_bm25_term;

typedef struct {
    int64_t score;
    uint32_t document;
} nexa_bm25_hit;

/// The search of one segment. A hit ranks before another if its score is higher, or equal with a
/// lower document number.
typedef struct {
    /// Reordered by the search.
    nexa_bm25_term *terms;
    uint32_t term_count;
    /// A hit needs a term of each of these clauses.
    uint16_t clauses;
    uint32_t document_count;
    /// A bit for each deleted document; may be NULL.
    const uint64_t *deleted;
    double mean_length, segment_mean_length;
    /// The lowest score of a hit. The search raises it.
    int64_t threshold;
    /// Only hits that rank after this one count.
    nexa_bm25_hit after;
    /// If `is_ranked`, the best `capacity` hits, unordered. Otherwise all hits of one window in
    /// document order, which needs a capacity of NEXA_POSTINGS_WINDOW or `document_count`.
    nexa_bm25_hit *hits;
    uint32_t capacity, hit_count;
    bool is_ranked;
    /// The documents that are yet to be searched: from `next` on and below `end`.
    uint32_t next, end;
    /// Unless NULL, only these documents are searched, which ascend; `next` and `end` are then
    /// indexes of this array. The cost follows its length instead of that of the lists.
    const uint32_t *only;
    /// Postings scored so far.
    uint64_t scored_count;
    // Private.
    uint32_t scoring_count;
    int32_t lead;
    double slope, norm_scale;
} nexa_bm25_search;

typedef enum { NEXA_BM25_DONE, NEXA_BM25_PAUSED, NEXA_BM25_DAMAGED } nexa_bm25_status;

/// Prepares a search whose public fields are set. Returns false if a list is damaged.
bool nexa_bm25_begin(nexa_bm25_search *search);

/// Searches until about `work` postings are visited, or until an unranked search has hits.
nexa_bm25_status nexa_bm25_run(nexa_bm25_search *search, int64_t work);

#endif
