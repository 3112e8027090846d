/* Word segmentation: rules WB4 to WB13b of UAX #29, and n-grams. The other rules only decide how
 * the text between words is divided. Rule WB7a, a final apostrophe after a Hebrew letter, is left
 * out. */
#include <pthread.h>
#include <utf8proc.h>

#include "nexa_text_internal.h"

/* The class of each byte that is a whole character; filled from nexa_text_class. */
#define CLASS_UNKNOWN 0xFF
static uint8_t byte_classes[256], no_byte_classes[256];
static pthread_once_t classes_once = PTHREAD_ONCE_INIT;

static void fill_classes(void) {
    memset(no_byte_classes, CLASS_UNKNOWN, 256);
    for (int c = 0; c < 256; c++) byte_classes[c] = c < 0x80 ? nexa_text_class(c) : CLASS_UNKNOWN;
}

typedef struct {
    const uint8_t *text, *end;
    const uint8_t *classes;
    text_thread *thread;
    uint32_t language;
    bool splits_compounds;
    size_t position;
    void *context;
    nexa_text_visit visit;
} scanner;

typedef struct {
    text_class class;
    uint32_t len;
} character;

static character decode(const uint8_t *p, const uint8_t *end) {
    int32_t c;
    const utf8proc_ssize_t len = utf8proc_iterate(p, end - p, &c);
    return len > 0 ? (character){nexa_text_class(c), (uint32_t)len} : (character){CLASS_OTHER, 1};
}

static inline character character_at(const scanner *s, const uint8_t *p) {
    if (p == s->end) return (character){CLASS_OTHER, 0};
    const uint8_t class = s->classes[*p];
    return class != CLASS_UNKNOWN ? (character){class, 1} : decode(p, s->end);
}

/* WB4. Returns the first character at or after *p that does not extend the one before it. */
static inline character skip_extenders(const scanner *s, const uint8_t **p) {
    for (;;) {
        const character c = character_at(s, *p);
        if (c.class != CLASS_EXTEND) return c;
        *p += c.len;
    }
}

static inline bool is_word_part(uint8_t class) { return class >= CLASS_LETTER && class <= CLASS_CONNECTOR; }

/* WB6, WB7, WB11, WB12: whether `middle` joins two characters of the class `side`. */
static inline bool joins(const scanner *s, text_class middle, text_class side) {
    switch (middle) {
    case CLASS_MID_LETTER: return side == CLASS_LETTER;
    case CLASS_MID_NUMBER: return side == CLASS_NUMERIC;
    case CLASS_MID_BOTH: return side != CLASS_CONNECTOR;
    case CLASS_APOSTROPHE:
        return side == CLASS_NUMERIC || (side == CLASS_LETTER && !(nexa_text_languages[s->language].flags & LANGUAGE_ELIDES));
    default: return false;
    }
}

/* WB7b, WB7c: a double quote between Hebrew letters marks an acronym. */
static inline bool is_hebrew_quote(const scanner *s, const uint8_t *p) {
    return *p == '"' && p - s->text >= 2 && s->end - p >= 3 && p[-2] == 0xD7 && p[1] == 0xD7;
}

/* The end of the word that begins at p. *has_content is false for connectors alone. With `rest`, it
 * ends at a full stop between letters or at inner connectors, and *rest is then set behind those. */
static inline const uint8_t *word_end(const scanner *s, const uint8_t *p, bool *has_content, const uint8_t **rest) {
    text_class last = CLASS_CONNECTOR;
    *has_content = false;
    for (;;) {
        const character c = skip_extenders(s, &p);
        if (rest != NULL && c.class == CLASS_CONNECTOR && last != CLASS_CONNECTOR) {
            const uint8_t *next = p;
            character behind = c;
            for (; behind.class == CLASS_CONNECTOR; behind = skip_extenders(s, &next)) next += behind.len;
            if (is_word_part(behind.class)) {
                *rest = next;
                return p;
            }
        }
        if (is_word_part(c.class)) { /* WB5, WB8 to WB10, WB13a, WB13b */
            last = c.class;
            *has_content |= last != CLASS_CONNECTOR;
            p += c.len;
            while (p < s->end && s->classes[*p] == last) p++;
            continue;
        }
        if (c.len == 0 || !(joins(s, c.class, last) || is_hebrew_quote(s, p))) return p;
        const uint8_t *next = p + c.len;
        if (skip_extenders(s, &next).class != last) return p;
        if (rest != NULL && c.class == CLASS_MID_BOTH && last == CLASS_LETTER) {
            *rest = next;
            return p;
        }
        p = next;
    }
}

static inline bool emit(const scanner *s, const uint8_t *term, size_t len, nexa_text_kind kind, const uint8_t *start, const uint8_t *end) {
    const nexa_text_token token = {term, (uint32_t)len, kind, (size_t)(start - s->text), (size_t)(end - s->text), s->position};
    return s->visit(s->context, &token);
}

/* Visits the run of CLASS_GRAM characters at *p and moves *p behind it. */
static bool scan_grams(scanner *s, const uint8_t **p) {
    uint8_t pair[2 * NEXA_TEXT_TERM_MAX];
    size_t first_len = 0;
    const uint8_t *first = NULL;
    for (character c = character_at(s, *p); c.class == CLASS_GRAM;) {
        const uint8_t *start = *p;
        *p += c.len;
        c = skip_extenders(s, p);
        bool is_stop_word;
        uint8_t *term = pair + first_len;
        const size_t len = nexa_text_term_of(s->thread, LANGUAGE_NONE, start, (size_t)(*p - start), s->end, term, &is_stop_word);
        if (len == 0) continue;
        if (first != NULL) {
            if (first_len + len <= NEXA_TEXT_TERM_MAX && emit(s, pair, first_len + len, NEXA_TEXT_BIGRAM, first, *p)) return true;
            s->position++;
        }
        if (emit(s, term, len, NEXA_TEXT_UNIGRAM, start, *p)) return true;
        memmove(pair, term, len);
        first = start;
        first_len = len;
    }
    if (first != NULL) s->position++;
    return false;
}

static bool emit_compound(const scanner *s, const uint8_t *start) {
    bool has_content, is_stop_word;
    const uint8_t *end = word_end(s, start, &has_content, NULL);
    uint8_t term[NEXA_TEXT_TERM_MAX];
    const size_t len = nexa_text_term_of(s->thread, s->language, start, (size_t)(end - start), s->end, term, &is_stop_word);
    return len > 0 && emit(s, term, len, NEXA_TEXT_COMPOUND, start, end);
}

/* Visits the word at *p, or the words of the compound there, and moves *p behind them. */
static inline bool scan_words(scanner *s, const uint8_t **p) {
    const size_t first_position = s->position;
    for (const uint8_t *start = *p, *rest; start != NULL; start = rest) {
        bool has_content, is_stop_word;
        rest = NULL;
        *p = word_end(s, start, &has_content, s->splits_compounds ? &rest : NULL);
        if (!has_content) continue;
        uint8_t term[NEXA_TEXT_TERM_MAX];
        const size_t len = nexa_text_term_of(s->thread, s->language, start, (size_t)(*p - start), s->end, term, &is_stop_word);
        if (len == 0) continue;
        if (emit(s, term, len, is_stop_word ? NEXA_TEXT_STOP_WORD : NEXA_TEXT_WORD, start, *p)) return true;
        if (rest != NULL && s->position == first_position && emit_compound(s, start)) return true;
        s->position++;
    }
    return false;
}

bool nexa_text_tokenize(uint32_t language, const void *text, size_t len, bool is_plain, void *context, nexa_text_visit visit) {
    if (len == 0) return false;
    pthread_once(&classes_once, fill_classes);
    scanner s = {
        .text = text, .end = (const uint8_t *)text + len, .classes = is_plain ? no_byte_classes : byte_classes,
        .thread = is_plain ? NULL : nexa_text_thread(), .language = language & ~NEXA_TEXT_SPLITS_COMPOUNDS,
        .splits_compounds = language & NEXA_TEXT_SPLITS_COMPOUNDS, .context = context, .visit = visit};
    for (const uint8_t *p = s.text; p < s.end;) {
        const character c = character_at(&s, p);
        if (c.class == CLASS_GRAM) {
            if (scan_grams(&s, &p)) return true;
        } else if (is_word_part(c.class)) {
            if (scan_words(&s, &p)) return true;
        } else {
            p += c.len;
        }
    }
    return false;
}
