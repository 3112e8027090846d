/* Evaluates a text query on the strings of one document, in one pass and without allocating.
 * TextMatcher.swift builds the tables.
 *
 * Phrases are found by the Shift-And algorithm (Baeza-Yates and Gonnet) over tokens. The words of
 * all phrases are numbered consecutively, and bit i of the state says that the phrase of word i
 * matches up to that word at the current position. The state starts empty for each string, so a
 * phrase never spans two. */
#ifndef NEXA_TEXT_MATCH_H
#define NEXA_TEXT_MATCH_H

#include "nexa_text.h"

#define NEXA_TEXT_PHRASE_WORDS_MAX 256
#define NEXA_TEXT_PREFIXES_MAX 16
#define NEXA_TEXT_NOT_REQUIRED UINT32_MAX

typedef struct {
    uint64_t words[4];
} nexa_text_bits;

static inline void nexa_text_bits_set(nexa_text_bits *bits, uint32_t index) { bits->words[index / 64] |= 1ull << (index % 64); }

typedef struct {
    uint32_t offset, len;  /* in the pool */
    uint32_t required_bit; /* below 256, or NEXA_TEXT_NOT_REQUIRED */
    uint32_t prefixes;     /* the set of prefixes that have this term among their stems */
    bool is_scored;
    bool is_word; /* scored outside a phrase, so highlighted wherever it occurs */
    bool is_excluded;
    nexa_text_bits phrase_words;
} nexa_text_entry;

typedef struct {
    uint32_t offset, len;
} nexa_text_prefix;

typedef struct {
    const uint8_t *pool;
    const nexa_text_entry *entries; /* sorted bytewise */
    const nexa_text_prefix *prefixes;
    uint32_t entry_count, prefix_count;
    uint32_t required_prefixes, excluded_prefixes; /* sets */
    nexa_text_bits required_terms;
    nexa_text_bits phrase_starts, required_ends, excluded_ends;
    /* Set by nexa_text_matcher_prepare. */
    bool has_phrases, has_exclusions;
    uint32_t lengths[256]; /* by first byte: the set of the entries' lengths modulo 32 */
} nexa_text_matcher;

/* Call once, after the other fields are set. */
void nexa_text_matcher_prepare(nexa_text_matcher *matcher);

/* The state of one document. Zero it, then set `matcher` and `language`. */
typedef struct {
    const nexa_text_matcher *matcher;
    uint32_t language;
    uint32_t prefixes;
    bool is_scored, is_excluded;
    bool is_decided; /* no further string can change the result */
    nexa_text_bits terms, phrase_ends;
    nexa_text_bits candidates, state; /* Shift-And before and after the current position's mask */
} nexa_text_match;

/* Reads one string. Returns `is_decided`. */
bool nexa_text_match_add(nexa_text_match *match, const void *text, size_t len);

bool nexa_text_match_result(const nexa_text_match *match);

/* Receives the byte offsets of a match and a number for the term, prefix or phrase that matched.
 * Returns true to stop. */
typedef bool (*nexa_text_span_visit)(void *context, size_t start, size_t end, uint32_t clause);

/* Visits the occurrences of the query's words, prefixes and required phrases. They may overlap. */
void nexa_text_match_spans(
    const nexa_text_matcher *matcher, uint32_t language, const void *text, size_t len, void *context, nexa_text_span_visit visit);

#endif
