/* The analyzer: UTF-8 in, terms out. Its output is stored in indexes, so any change to it needs a
 * new TextAnalyzer.Version.
 *
 *   1. Words are found by the rules of UAX #29, tailored as nexa_text_class.c lists. A word has a
 *      letter or a digit. A byte that is not valid UTF-8 separates words. With
 *      NEXA_TEXT_SPLITS_COMPOUNDS, a full stop between letters and an inner underscore separate
 *      words too, and the words that they join also give one compound token.
 *   2. Han, kana, Hangul, Thai, Lao, Khmer and Myanmar give a unigram for each character (with its
 *      marks) and a bigram for each two adjacent ones. These are normalized but not stemmed.
 *   3. A word is put in NFKC, case folded, and loses default ignorable code points.
 *   4. It is looked up among the language's stop words, and otherwise stemmed by Snowball. In a
 *      language whose accents are optional, step 5 also comes before this one.
 *   5. Accents are removed. Marks that spell a vowel or a different consonant stay.
 *
 * Only the first NEXA_TEXT_WORD_MAX bytes of a word are read. A word that still has
 * NEXA_TEXT_TERM_MAX bytes or more at step 4 is not stemmed. A term is cut at a character boundary.
 *
 * Any thread may call any function. A thread's first call allocates its cache, and its first word
 * of a language that stemmer; if that fails, the process aborts as it does in Swift. */
#ifndef NEXA_TEXT_H
#define NEXA_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define NEXA_TEXT_WORD_MAX 512
#define NEXA_TEXT_TERM_MAX 128
/* May be added to the `language` of nexa_text_tokenize and of the functions that call it. */
#define NEXA_TEXT_SPLITS_COMPOUNDS 0x100u

typedef enum {
    NEXA_TEXT_WORD = 0,
    NEXA_TEXT_STOP_WORD,
    NEXA_TEXT_UNIGRAM,
    NEXA_TEXT_BIGRAM,  /* follows the unigram of its first character, at the same position */
    NEXA_TEXT_COMPOUND /* follows its first word, at the same position */
} nexa_text_kind;

static inline bool nexa_text_shares_position(nexa_text_kind kind) { return kind >= NEXA_TEXT_BIGRAM; }

typedef struct {
    const uint8_t *term; /* valid during the visit */
    uint32_t len;        /* 1 to NEXA_TEXT_TERM_MAX */
    nexa_text_kind kind;
    size_t start, end; /* byte offsets in the text */
    size_t position;
} nexa_text_token;

/* Returns true to stop. It may call the analyzer. */
typedef bool (*nexa_text_visit)(void *context, const nexa_text_token *token);

/* The number of the language with this Snowball name, or "none"; UINT32_MAX if there is none. */
uint32_t nexa_text_language(const char *name);

/* Visits the tokens of the text in order, in linear time. Returns whether `visit` stopped it.
 * `is_plain` bypasses the ASCII fast paths and the cache, which must not change the result. */
bool nexa_text_tokenize(uint32_t language, const void *text, size_t len, bool is_plain, void *context, nexa_text_visit visit);

/* Steps 3 and 5 for one word. Writes at most NEXA_TEXT_TERM_MAX bytes and returns their number. */
size_t nexa_text_fold(uint32_t language, const void *word, size_t len, uint8_t *term);

/* The language's stop words, separated by spaces. */
const char *nexa_text_stop_words(uint32_t language);

const char *nexa_text_unicode_version(void);

#endif
