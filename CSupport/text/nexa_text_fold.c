/* Normalization, case folding and accent folding of one word, by utf8proc into buffers on the
 * stack. */
#include <utf8proc.h>

#include "nexa_text_internal.h"

/* NFKD makes at most 18 code points of one, and that one has 3 bytes. */
#define CODE_POINTS_MAX (NEXA_TEXT_WORD_MAX * 6)

static bool is_ascii(const uint8_t *p, size_t len) {
    uint8_t all = 0;
    for (size_t i = 0; i < len; i++) all |= p[i];
    return all < 0x80;
}

/* The length of the longest prefix of whole characters that has at most `max` bytes. */
static size_t cut(const uint8_t *p, size_t len, size_t max) {
    if (len <= max) return len;
    while (max > 0 && (p[max] & 0xC0) == 0x80) max--;
    return max;
}

/* The number of code points; 0 if the bytes are not UTF-8. */
static size_t decompose(const uint8_t *p, size_t len, utf8proc_option_t options, utf8proc_custom_func map, int32_t *points) {
    const utf8proc_ssize_t count =
        utf8proc_decompose_custom(p, (utf8proc_ssize_t)len, points, CODE_POINTS_MAX, UTF8PROC_DECOMPOSE | options, map, NULL);
    return count > 0 && count <= CODE_POINTS_MAX ? (size_t)count : 0;
}

/* Writes the canonical composition as UTF-8, as many whole characters as fit. */
static size_t compose(int32_t *points, size_t count, uint8_t *out, size_t capacity) {
    const utf8proc_ssize_t composed = utf8proc_normalize_utf32(points, (utf8proc_ssize_t)count, UTF8PROC_COMPOSE | UTF8PROC_STABLE);
    size_t len = 0;
    for (utf8proc_ssize_t i = 0; i < composed; i++) {
        uint8_t bytes[4];
        const size_t n = (size_t)utf8proc_encode_char(points[i], bytes);
        if (len + n > capacity) break;
        memcpy(out + len, bytes, n);
        len += n;
    }
    return len;
}

/* Makes one spelling of the signs that are typed in several ways. */
static int32_t map_signs(int32_t c, void *unused) {
    if (c == 0x2018 || c == 0x2019 || c == 0x02BC) return '\'';
    return c == 0x05F4 ? '"' : c;
}

static int32_t map_turkish(int32_t c, void *unused) { return c == 'I' ? 0x0131 : c == 0x0130 ? 'i' : map_signs(c, NULL); }

size_t nexa_text_normalize(uint32_t language, const uint8_t *word, size_t len, bool is_plain, uint8_t *normal) {
    const bool is_turkish = nexa_text_languages[language].flags & LANGUAGE_DOTLESS_I;
    len = cut(word, len, NEXA_TEXT_WORD_MAX);
    if (!is_plain && !is_turkish && is_ascii(word, len)) {
        for (size_t i = 0; i < len; i++) normal[i] = word[i] >= 'A' && word[i] <= 'Z' ? word[i] + 32 : word[i];
        return len;
    }
    int32_t points[CODE_POINTS_MAX];
    const size_t count =
        decompose(word, len, UTF8PROC_COMPAT | UTF8PROC_CASEFOLD | UTF8PROC_IGNORE, is_turkish ? map_turkish : map_signs, points);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        /* Some compatibility forms contain spaces, and not every format character is ignorable. */
        if (points[i] != ' ' && utf8proc_category(points[i]) != UTF8PROC_CATEGORY_CF) points[kept++] = points[i];
    }
    return compose(points, kept, normal, NORMAL_MAX);
}

/* Whether writers treat the mark as optional after `base`. The marks in the blocks of other
 * scripts, such as Indic vowel signs, Thai tones and kana voicing, are part of the spelling. */
static bool is_accent(int32_t c, int32_t base) {
    if (c < 0x0300) return false;
    if (c == 0x0640 || c == 0x055B || c == 0x055C || c == 0x055E) return true; /* tatweel, Armenian intonation */
    const utf8proc_category_t category = utf8proc_category(c);
    if (category != UTF8PROC_CATEGORY_MN && category != UTF8PROC_CATEGORY_ME) return false;
    /* й, ў and ї are letters of their alphabets. */
    if (base >= 0x0400 && base <= 0x04FF && (c == 0x0306 || (c == 0x0308 && base == 0x0456))) return false;
    return c <= 0x06FF /* Latin, Greek, Cyrillic, Hebrew, Arabic */ || (c >= 0x1AB0 && c <= 0x1AFF) ||
           (c >= 0x1DC0 && c <= 0x1DFF) || (c >= 0x20D0 && c <= 0x20FF) || (c >= 0xFE20 && c <= 0xFE2F);
}

/* The usual ASCII spelling of a Latin letter that has no decomposition; never longer in UTF-8. */
static const char *ascii_spelling(int32_t c) {
    switch (c) {
    case 0x00E6: return "ae";
    case 0x00F0: case 0x0111: return "d";
    case 0x00F8: return "o";
    case 0x00FE: return "th";
    case 0x0127: return "h";
    case 0x0131: return "i";
    case 0x0142: return "l";
    case 0x0153: return "oe";
    default: return NULL;
    }
}

size_t nexa_text_remove_accents(const uint8_t *normal, size_t len, bool is_plain, uint8_t *term) {
    len = cut(normal, len, NEXA_TEXT_WORD_MAX);
    if (!is_plain && is_ascii(normal, len)) {
        len = cut(normal, len, NEXA_TEXT_TERM_MAX);
        memmove(term, normal, len);
        return len;
    }
    int32_t points[CODE_POINTS_MAX], kept[NEXA_TEXT_WORD_MAX + 1];
    const size_t count = decompose(normal, len, 0, NULL, points);
    size_t kept_count = 0;
    for (size_t i = 0; i < count && kept_count < NEXA_TEXT_WORD_MAX; i++) {
        const char *spelling = ascii_spelling(points[i]);
        if (spelling != NULL) {
            while (*spelling != 0) kept[kept_count++] = *spelling++;
        } else if (!is_accent(points[i], kept_count > 0 ? kept[kept_count - 1] : 0)) {
            kept[kept_count++] = points[i];
        }
    }
    return compose(kept, kept_count, term, NEXA_TEXT_TERM_MAX);
}

/* As in Snowball's German variant, the u of "Quelle" or "Bauer" does not begin a digraph. */
static size_t contract_digraphs(uint8_t *word, size_t len) {
    size_t kept = 0;
    for (size_t i = 0; i < len; i++) {
        const uint8_t c = word[i];
        const bool takes_e = c == 'a' || c == 'o' || (c == 'u' && (kept == 0 || memchr("aeiouyq", word[kept - 1], 7) == NULL));
        word[kept++] = c;
        while (takes_e && i + 1 < len && word[i + 1] == 'e') i++;
    }
    return kept;
}

size_t nexa_text_respell(uint32_t language, uint8_t *normal, size_t len, bool is_plain) {
    const uint32_t flags = nexa_text_languages[language].flags;
    if (flags & LANGUAGE_FOLDS_FIRST) len = nexa_text_remove_accents(normal, len, is_plain, normal);
    return flags & LANGUAGE_DIGRAPHS ? contract_digraphs(normal, len) : len;
}

size_t nexa_text_fold(uint32_t language, const void *word, size_t len, uint8_t *term) {
    uint8_t normal[NORMAL_MAX];
    len = nexa_text_respell(language, normal, nexa_text_normalize(language, word, len, false, normal), false);
    return nexa_text_remove_accents(normal, len, false, term);
}

const char *nexa_text_unicode_version(void) { return utf8proc_unicode_version(); }
