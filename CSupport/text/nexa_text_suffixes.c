/* The suffixes that Snowball recognizes only with their accents, longest first.
 *
 * A rule also applies to words that never had the accent, so a suffix is listed only if it joins
 * more inflections than it separates. Italian has none: -erà would separate "libera" from "libero",
 * as Spanish -aría would "necesaria" from "necesario". */
#include "nexa_text_internal.h"

typedef struct {
    const char *folded, *spelled;
} text_suffix;

static const text_suffix catalan[] = {
    {"atories", "atòries"}, {"issimes", "íssimes"}, {"atoria", "atòria"}, {"issima", "íssima"},
    {"issims", "íssims"}, {"aries", "àries"}, {"icies", "ícies"}, {"istic", "ístic"},
    {"aria", "ària"}, {"icia", "ícia"}, {"iem", "íem"}, {"ieu", "íeu"}, {"nca", "nça"},
    {"io", "ió"}, {0},
};
static const text_suffix french[] = {
    {"ierement", "ièrement"}, {"blies", "bliés"}, {"erent", "èrent"}, {"ieres", "ières"},
    {"blie", "blié"}, {"cies", "ciés"}, {"fies", "fiés"}, {"iere", "ière"}, {"ites", "ités"},
    {"cie", "cié"}, {"ees", "ées"}, {"fie", "fié"}, {"ite", "ité"}, {"yes", "yés"}, {"ee", "ée"},
    {"ye", "yé"}, {0},
};
static const text_suffix portuguese[] = {
    {"assemos", "ássemos"}, {"essemos", "êssemos"}, {"issemos", "íssemos"}, {"aramos", "áramos"},
    {"asseis", "ásseis"}, {"avamos", "ávamos"}, {"encias", "ências"}, {"eramos", "éramos"},
    {"esseis", "ésseis"}, {"iramos", "íramos"}, {"isseis", "ísseis"}, {"ancia", "ância"},
    {"aveis", "áveis"}, {"encia", "ência"}, {"iamos", "íamos"}, {"avel", "ável"}, {"coes", "ções"},
    {"ieis", "íeis"}, {"ivel", "ível"}, {"cao", "ção"}, {"ao", "ão"}, {0},
};
static const text_suffix spanish[] = {
    {"ieramos", "iéramos"}, {"abamos", "ábamos"}, {"acion", "ación"}, {"iamos", "íamos"},
    {"ucion", "ución"}, {"ais", "áis"}, {"are", "aré"}, {"eis", "éis"}, {"ian", "ían"},
    {"ire", "iré"}, {"is", "ís"}, {0},
};

static const struct {
    const char *language;
    const text_suffix *suffixes;
} tables[] = {{"catalan", catalan}, {"french", french}, {"portuguese", portuguese}, {"spanish", spanish}};

size_t nexa_text_restore_suffix(uint32_t language, uint8_t *word, size_t len) {
    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) {
        if (strcmp(nexa_text_languages[language].name, tables[i].language) != 0) continue;
        for (const text_suffix *suffix = tables[i].suffixes; suffix->folded != NULL; suffix++) {
            const size_t folded = strlen(suffix->folded), spelled = strlen(suffix->spelled);
            if (len <= folded || memcmp(word + len - folded, suffix->folded, folded) != 0) continue;
            memcpy(word + len - folded, suffix->spelled, spelled);
            return len - folded + spelled;
        }
    }
    return len;
}
