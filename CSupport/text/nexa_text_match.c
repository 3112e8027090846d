#include "nexa_text_match.h"

#include "nexa_text_internal.h"

static inline bool intersects(const nexa_text_bits *a, const nexa_text_bits *b) {
    uint64_t common = 0;
    for (size_t i = 0; i < 4; i++) common |= a->words[i] & b->words[i];
    return common != 0;
}

static inline bool contains_all(const nexa_text_bits *set, const nexa_text_bits *subset) {
    uint64_t missing = 0;
    for (size_t i = 0; i < 4; i++) missing |= subset->words[i] & ~set->words[i];
    return missing == 0;
}

static inline bool contains(const nexa_text_bits *set, uint32_t index) { return set->words[index / 64] >> (index % 64) & 1; }

void nexa_text_matcher_prepare(nexa_text_matcher *m) {
    m->has_phrases = intersects(&m->phrase_starts, &m->phrase_starts);
    m->has_exclusions = m->excluded_prefixes != 0 || intersects(&m->excluded_ends, &m->excluded_ends);
    for (uint32_t i = 0; i < m->entry_count; i++) {
        m->lengths[m->pool[m->entries[i].offset]] |= 1u << (m->entries[i].len % 32);
        m->has_exclusions |= m->entries[i].is_excluded;
    }
}

static inline const nexa_text_entry *find(const nexa_text_matcher *m, const nexa_text_token *token) {
    /* A stop word's entry ends in a zero byte, which keeps it apart from an equal stem: "will" is
     * not the stem of "willing". */
    const size_t len = token->len + (token->kind == NEXA_TEXT_STOP_WORD);
    if (!(m->lengths[token->term[0]] >> (len % 32) & 1)) return NULL;
    const uint8_t *term = token->term;
    uint8_t marked[NEXA_TEXT_TERM_MAX + 1];
    if (len > token->len) {
        term = memcpy(marked, token->term, token->len);
        marked[token->len] = 0;
    }
    for (uint32_t low = 0, high = m->entry_count; low < high;) {
        const uint32_t middle = (low + high) / 2;
        const int order = text_compare(term, len, m->pool + m->entries[middle].offset, m->entries[middle].len);
        if (order == 0) return &m->entries[middle];
        if (order < 0) high = middle;
        else low = middle + 1;
    }
    return NULL;
}

/* The set of prefixes that cover the token. */
static inline uint32_t covering(const nexa_text_matcher *m, const nexa_text_token *token, const nexa_text_entry *entry) {
    uint32_t set = entry != NULL ? entry->prefixes : 0;
    for (uint32_t i = 0; i < m->prefix_count; i++) {
        const uint8_t *prefix = m->pool + m->prefixes[i].offset;
        const uint32_t len = m->prefixes[i].len;
        if (token->term[0] == prefix[0] && token->len >= len && memcmp(token->term, prefix, len) == 0) set |= 1u << i;
    }
    return set;
}

/* One step of Shift-And. The second token at a position does not shift. A bit that is carried from
 * the end of a phrase lands on the start of the next, which is set anyway. */
static inline void advance(nexa_text_match *s, const nexa_text_token *token, const nexa_text_entry *entry) {
    if (!nexa_text_shares_position(token->kind)) {
        uint64_t carry = 0;
        for (size_t i = 0; i < 4; i++) {
            s->candidates.words[i] = s->state.words[i] << 1 | carry | s->matcher->phrase_starts.words[i];
            carry = s->state.words[i] >> 63;
            s->state.words[i] = 0;
        }
    }
    if (entry == NULL) return;
    for (size_t i = 0; i < 4; i++) {
        s->state.words[i] |= s->candidates.words[i] & entry->phrase_words.words[i];
        s->phrase_ends.words[i] |= s->state.words[i];
    }
}

bool nexa_text_match_result(const nexa_text_match *s) {
    const nexa_text_matcher *m = s->matcher;
    return s->is_scored && !s->is_excluded && (m->required_prefixes & ~s->prefixes) == 0 &&
           contains_all(&s->terms, &m->required_terms) && contains_all(&s->phrase_ends, &m->required_ends);
}

static bool match_token(void *context, const nexa_text_token *token) {
    nexa_text_match *s = context;
    const nexa_text_matcher *m = s->matcher;
    const nexa_text_entry *entry = find(m, token);
    if (m->has_phrases) advance(s, token, entry);
    const bool is_indexed = token->kind != NEXA_TEXT_STOP_WORD;
    const uint32_t prefixes = is_indexed ? covering(m, token, entry) : 0;
    if (entry == NULL && prefixes == 0) return false;
    if (entry != NULL && is_indexed) {
        s->is_scored |= entry->is_scored;
        s->is_excluded |= entry->is_excluded;
        if (entry->required_bit != NEXA_TEXT_NOT_REQUIRED) nexa_text_bits_set(&s->terms, entry->required_bit);
    }
    s->prefixes |= prefixes;
    s->is_scored |= (prefixes & ~m->excluded_prefixes) != 0;
    s->is_excluded |= (prefixes & m->excluded_prefixes) != 0 || intersects(&s->phrase_ends, &m->excluded_ends);
    return s->is_decided = m->has_exclusions ? s->is_excluded : nexa_text_match_result(s);
}

bool nexa_text_match_add(nexa_text_match *s, const void *text, size_t len) {
    s->state = (nexa_text_bits){0};
    return s->is_decided || nexa_text_tokenize(s->language, text, len, false, s, match_token);
}

typedef struct {
    nexa_text_match match;
    size_t starts[NEXA_TEXT_PHRASE_WORDS_MAX]; /* of the latest positions, as a ring */
    void *context;
    nexa_text_span_visit visit;
} span_search;

static bool visit_phrases(span_search *s, const nexa_text_token *token) {
    const nexa_text_matcher *m = s->match.matcher;
    for (uint32_t i = 0; i < 4; i++) {
        for (uint64_t ends = s->match.state.words[i] & m->required_ends.words[i]; ends != 0; ends &= ends - 1) {
            const uint32_t last = i * 64 + (uint32_t)__builtin_ctzll(ends);
            uint32_t first = last;
            while (!contains(&m->phrase_starts, first)) first--;
            const size_t start = s->starts[(token->position - (last - first)) % NEXA_TEXT_PHRASE_WORDS_MAX];
            if (s->visit(s->context, start, token->end, m->entry_count + m->prefix_count + last)) return true;
        }
    }
    return false;
}

static bool span_token(void *context, const nexa_text_token *token) {
    span_search *s = context;
    const nexa_text_matcher *m = s->match.matcher;
    const nexa_text_entry *entry = find(m, token);
    if (m->has_phrases) {
        s->starts[token->position % NEXA_TEXT_PHRASE_WORDS_MAX] = token->start;
        advance(&s->match, token, entry);
        /* The last word of a phrase is never a bigram or a compound. */
        if (!nexa_text_shares_position(token->kind) && visit_phrases(s, token)) return true;
    }
    if (token->kind == NEXA_TEXT_STOP_WORD) return false;
    if (entry != NULL && entry->is_word) return s->visit(s->context, token->start, token->end, (uint32_t)(entry - m->entries));
    const uint32_t prefixes = covering(m, token, entry) & ~m->excluded_prefixes;
    return prefixes != 0 && s->visit(s->context, token->start, token->end, m->entry_count + (uint32_t)__builtin_ctz(prefixes));
}

void nexa_text_match_spans(
    const nexa_text_matcher *matcher, uint32_t language, const void *text, size_t len, void *context, nexa_text_span_visit visit) {
    span_search search = {.match = {.matcher = matcher}, .context = context, .visit = visit};
    nexa_text_tokenize(language, text, len, false, &search, span_token);
}
