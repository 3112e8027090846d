/* The Word_Break property of UAX #29 (table 3), derived from utf8proc's general categories.
 *
 * Tailorings, which section 4 of the annex allows:
 *   - The colon does not join letters, as in CLDR's root locale.
 *   - Scripts without spaces, and Hangul, are CLASS_GRAM.
 *   - Superscript, subscript and circled digits are digits, and modifier symbols are not letters.
 *   - The narrow no-break space separates words, as French typography needs. */
#include <utf8proc.h>

#include "nexa_text_internal.h"

/* The Unicode blocks of those scripts, ascending. */
static const int32_t gram_blocks[][2] = {
    {0x0E00, 0x0EFF},   /* Thai, Lao */
    {0x1000, 0x109F},   /* Myanmar */
    {0x1100, 0x11FF},   /* Hangul Jamo */
    {0x1780, 0x17FF},   /* Khmer */
    {0x1950, 0x19DF},   /* Tai Le, New Tai Lue */
    {0x1A20, 0x1AAF},   /* Tai Tham */
    {0x2E80, 0x9FFF},   /* radicals, kana, Bopomofo, compatibility jamo, ideographs */
    {0xA960, 0xA97F},   /* Hangul Jamo Extended-A */
    {0xA9E0, 0xA9FF},   /* Myanmar Extended-B */
    {0xAA60, 0xAADF},   /* Myanmar Extended-A, Tai Viet */
    {0xAC00, 0xD7FF},   /* Hangul syllables */
    {0xF900, 0xFAFF},   /* compatibility ideographs */
    {0xFF66, 0xFFDC},   /* halfwidth kana and Hangul */
    {0x17000, 0x18D7F}, /* Tangut, Khitan */
    {0x1AFF0, 0x1B2FF}, /* kana supplements, Nushu */
    {0x20000, 0x3FFFF}, /* the ideographic planes */
};

static bool is_in_gram_block(int32_t c) {
    for (size_t i = 0; i < sizeof gram_blocks / sizeof *gram_blocks && c >= gram_blocks[i][0]; i++) {
        if (c <= gram_blocks[i][1]) return true;
    }
    return false;
}

/* The class of a symbol that is a compatibility form of one letter or digit: ², ①, Ⓐ, ⼈. */
static text_class class_of_symbol(int32_t c) {
    int32_t form[2];
    if (utf8proc_decompose_char(c, form, 2, UTF8PROC_DECOMPOSE | UTF8PROC_COMPAT, NULL) != 1 || form[0] == c) return CLASS_OTHER;
    const text_class class = nexa_text_class(form[0]);
    return class == CLASS_LETTER || class == CLASS_NUMERIC || class == CLASS_GRAM ? class : CLASS_OTHER;
}

static text_class class_of_punctuation(int32_t c) {
    switch (c) {
    case '\'': case 0x2018: case 0x2019: case 0xFF07:
        return CLASS_APOSTROPHE;
    case '.': case 0x2024: case 0xFE52: case 0xFF0E:
        return CLASS_MID_BOTH;
    case 0x00B7: case 0x0387: case 0x055F: case 0x05F4: case 0x2027:
        return CLASS_MID_LETTER;
    case ',': case ';': case 0x037E: case 0x0589: case 0x060C: case 0x060D: case 0x066C: case 0x07F8:
    case 0x2044: case 0xFE10: case 0xFE14: case 0xFE50: case 0xFE54: case 0xFF0C: case 0xFF1B:
        return CLASS_MID_NUMBER;
    case 0x066B:
        return CLASS_NUMERIC;
    case 0x055B: case 0x055C: case 0x055E: case 0x05F3: /* Armenian and Hebrew signs inside words */
        return CLASS_EXTEND;
    default:
        return CLASS_OTHER;
    }
}

text_class nexa_text_class(int32_t c) {
    const utf8proc_property_t *property = utf8proc_get_property(c);
    switch (property->category) {
    case UTF8PROC_CATEGORY_LU:
    case UTF8PROC_CATEGORY_LL:
    case UTF8PROC_CATEGORY_LT:
        return CLASS_LETTER;
    case UTF8PROC_CATEGORY_LM:
    case UTF8PROC_CATEGORY_LO:
    case UTF8PROC_CATEGORY_NL:
        /* Halfwidth voicing marks, and the vowels and finals of a decomposed Hangul syllable. */
        if (c == 0xFF9E || c == 0xFF9F || property->boundclass == UTF8PROC_BOUNDCLASS_V ||
            property->boundclass == UTF8PROC_BOUNDCLASS_T) {
            return CLASS_EXTEND;
        }
        if (c == 0x02BC) return CLASS_APOSTROPHE;
        return is_in_gram_block(c) ? CLASS_GRAM : CLASS_LETTER;
    case UTF8PROC_CATEGORY_MN:
    case UTF8PROC_CATEGORY_MC:
    case UTF8PROC_CATEGORY_ME:
        return CLASS_EXTEND;
    case UTF8PROC_CATEGORY_CF:
        return c == 0x200B ? CLASS_OTHER : CLASS_EXTEND;
    case UTF8PROC_CATEGORY_ND:
        return CLASS_NUMERIC;
    case UTF8PROC_CATEGORY_PC:
        return CLASS_CONNECTOR;
    case UTF8PROC_CATEGORY_NO:
    case UTF8PROC_CATEGORY_SO:
        return class_of_symbol(c);
    default:
        return class_of_punctuation(c);
    }
}
