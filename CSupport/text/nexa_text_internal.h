/* What the files of the analyzer share. */
#ifndef NEXA_TEXT_INTERNAL_H
#define NEXA_TEXT_INTERNAL_H

#include <stdlib.h>
#include <string.h>

#include "nexa_text.h"

/* The Word_Break values of UAX #29 that matter inside words, and CLASS_GRAM. */
typedef enum {
    CLASS_OTHER = 0,
    CLASS_LETTER,    /* ALetter, Hebrew_Letter */
    CLASS_NUMERIC,
    CLASS_CONNECTOR, /* ExtendNumLet */
    CLASS_EXTEND,    /* Extend, Format, ZWJ */
    CLASS_MID_LETTER,
    CLASS_MID_NUMBER,
    CLASS_MID_BOTH,   /* MidNumLet */
    CLASS_APOSTROPHE, /* Single_Quote and the quotation marks in MidNumLet */
    CLASS_GRAM        /* a letter of a script that is indexed as n-grams */
} text_class;

text_class nexa_text_class(int32_t code_point);

enum {
    LANGUAGE_ELIDES = 1,        /* an apostrophe separates words: l'avion, İzmir'de */
    LANGUAGE_FOLDS_FIRST = 2,   /* accents are removed first, so the term cannot depend on them */
    LANGUAGE_DOTLESS_I = 4,     /* I is the capital of ı, and İ that of i */
    LANGUAGE_DIGRAPHS = 8,      /* ae, oe and ue spell ä, ö and ü */
    LANGUAGE_DROPS_FINAL_I = 16 /* a stem loses the i that -ía and -ió leave without their accents */
};

typedef struct {
    const char *name;
    uint32_t flags;
    const char *stop_words;
} text_language;

#define LANGUAGE_COUNT 29
#define LANGUAGE_NONE 0
extern const text_language nexa_text_languages[LANGUAGE_COUNT];

/* Room for the normal form of any word: NFKC expands UTF-8 at most 11 times (UAX #15). */
#define NORMAL_MAX (NEXA_TEXT_WORD_MAX * 12)

/* Step 3 of nexa_text.h. `normal` has room for NORMAL_MAX bytes. */
size_t nexa_text_normalize(uint32_t language, const uint8_t *word, size_t len, bool is_plain, uint8_t *normal);

/* Step 5 for at most NORMAL_MAX bytes in normal form. `term` has room for NEXA_TEXT_TERM_MAX bytes
 * and may be `normal`. */
size_t nexa_text_remove_accents(const uint8_t *normal, size_t len, bool is_plain, uint8_t *term);

/* If the language folds first, removes the accents and digraphs of a word in normal form, in
 * place. */
size_t nexa_text_respell(uint32_t language, uint8_t *normal, size_t len, bool is_plain);

/* Gives a respelled word the accents of its suffix, in place. It grows by at most 2 bytes. */
size_t nexa_text_restore_suffix(uint32_t language, uint8_t *word, size_t len);

/* Whether a respelled word is a stop word. */
bool nexa_text_is_stop_word(uint32_t language, const uint8_t *normal, size_t len);

typedef struct text_thread text_thread;

/* The stemmers and cache of the calling thread. They are freed when it exits. */
text_thread *nexa_text_thread(void);

/* Steps 3 to 5 for a word in a text that ends at `limit`. Writes to `term`, which has room for
 * NEXA_TEXT_TERM_MAX bytes, and returns the length, which is 0 if nothing remains of the word.
 * Without `thread` the fast paths and the cache are bypassed. */
size_t nexa_text_term_of(
    text_thread *thread, uint32_t language, const uint8_t *word, size_t len, const uint8_t *limit, uint8_t *term, bool *is_stop_word);

static inline void *text_allocated(void *memory) {
    if (memory == NULL) abort();
    return memory;
}

/* The folded 128-bit product, as in wyhash. */
static inline uint64_t text_mix(uint64_t a, uint64_t b) {
    const __uint128_t product = (__uint128_t)a * b;
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

/* Up to 8 bytes as a little-endian number, without reading beyond them. */
static inline uint64_t text_load(const uint8_t *p, size_t len) {
    if (len >= 4) {
        uint32_t low, high;
        const size_t shift = (len < 8 ? len : 8) - 4;
        memcpy(&low, p, 4);
        memcpy(&high, p + shift, 4);
        return low | (uint64_t)high << (8 * shift);
    }
    return len == 0 ? 0 : p[0] | (uint64_t)p[len / 2] << (8 * (len / 2)) | (uint64_t)p[len - 1] << (8 * (len - 1));
}

static inline uint64_t text_hash(const uint8_t *p, size_t len, uint64_t seed) {
    for (size_t i = 0; i < len; i += 8) seed = text_mix(seed ^ text_load(p + i, len - i), 0x9E3779B97F4A7C15);
    return seed;
}

static inline int text_compare(const uint8_t *a, size_t a_len, const uint8_t *b, size_t b_len) {
    const int order = memcmp(a, b, a_len < b_len ? a_len : b_len);
    return order != 0 ? order : (a_len > b_len) - (a_len < b_len);
}

#endif
