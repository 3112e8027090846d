#include "nexa_text_terms.h"

#include <sys/auxv.h>

#include "nexa_text_internal.h"

#define SLOT_COUNT_MIN 512
/* Memory for more terms than this is released before the next document. */
#define KEPT_CAPACITY_MAX 8192

/* Random for each process, so that a document cannot be written to collide. */
static uint64_t hash_seed;

__attribute__((constructor)) static void choose_seed(void) {
    const uint8_t *random = (const uint8_t *)getauxval(AT_RANDOM);
    if (random != NULL) hash_seed = text_hash(random, 16, 0);
}

static inline uint32_t saturating_add(uint32_t a, uint32_t b) { return a + b < a ? UINT32_MAX : a + b; }

/* Makes the table `slot_count` large, with room for entries up to half of that. */
static void resize(nexa_text_terms *t, uint32_t slot_count) {
    if (t->capacity < slot_count / 2) {
        t->capacity = slot_count / 2;
        t->entries = text_allocated(realloc(t->entries, 2 * (size_t)t->capacity * sizeof *t->entries));
        t->slots = text_allocated(realloc(t->slots, slot_count * sizeof *t->slots));
    }
    t->slot_count = slot_count;
    memset(t->slots, 0, slot_count * sizeof *t->slots);
    for (uint32_t i = 0; i < t->count; i++) {
        uint32_t slot = t->entries[i].hash;
        while (t->slots[slot & (slot_count - 1)] != 0) slot++;
        t->slots[slot & (slot_count - 1)] = i + 1;
    }
}

void nexa_text_terms_free(nexa_text_terms *t) {
    free(t->entries);
    free(t->bytes);
    free(t->slots);
    *t = (nexa_text_terms){0};
}

void nexa_text_terms_reset(nexa_text_terms *t, uint32_t language, uint32_t count_max) {
    if (t->capacity > KEPT_CAPACITY_MAX) nexa_text_terms_free(t);
    t->count = t->length = 0;
    t->byte_count = 0;
    t->is_over_limit = false;
    t->language = language;
    t->count_max = count_max;
    resize(t, SLOT_COUNT_MIN);
}

static bool count_token(void *context, const nexa_text_token *token) {
    nexa_text_terms *t = context;
    if (token->kind == NEXA_TEXT_STOP_WORD) return false;
    if (token->kind != NEXA_TEXT_BIGRAM) t->length = saturating_add(t->length, t->weight);
    if (t->count == t->slot_count / 2) resize(t, t->slot_count * 2);
    const uint64_t head = __builtin_bswap64(text_load(token->term, token->len));
    const uint32_t hash = (uint32_t)text_hash(token->term, token->len, hash_seed), mask = t->slot_count - 1;
    const uint8_t position = (uint8_t)(1u << token->position % 8);
    uint32_t slot = hash & mask;
    for (; t->slots[slot] != 0; slot = (slot + 1) & mask) {
        nexa_text_term *e = &t->entries[t->slots[slot] - 1];
        if (e->head == head && e->len == token->len && (e->len <= 8 || memcmp(t->bytes + e->offset, token->term, e->len) == 0)) {
            e->frequency = saturating_add(e->frequency, t->weight);
            e->positions |= position;
            return false;
        }
    }
    if (t->count == t->count_max) return t->is_over_limit = true;
    if (t->byte_capacity - t->byte_count < token->len) {
        t->byte_capacity = t->byte_capacity * 2 + 4096;
        t->bytes = text_allocated(realloc(t->bytes, t->byte_capacity));
    }
    memcpy(t->bytes + t->byte_count, token->term, token->len);
    t->entries[t->count] = (nexa_text_term){head, (uint32_t)t->byte_count, (uint16_t)token->len, position, t->weight, hash};
    t->byte_count += token->len;
    t->slots[slot] = ++t->count;
    return false;
}

bool nexa_text_terms_add(nexa_text_terms *t, const void *text, size_t len) {
    return !t->is_over_limit && !nexa_text_tokenize(t->language, text, len, false, t, count_token);
}

static inline bool is_below(const nexa_text_term *a, const nexa_text_term *b, const uint8_t *bytes) {
    if (__builtin_expect(a->head != b->head, 1)) return a->head < b->head;
    return text_compare(bytes + a->offset, a->len, bytes + b->offset, b->len) < 0;
}

/* Bottom-up merge sort. qsort would allocate, and call a function for each comparison. */
static void sort(nexa_text_terms *t) {
    nexa_text_term *from = t->entries, *to = t->entries + t->capacity;
    const size_t count = t->count;
    for (size_t width = 1; width < count; width *= 2) {
        for (size_t start = 0; start < count; start += 2 * width) {
            const size_t middle = start + width < count ? start + width : count;
            const size_t end = middle + width < count ? middle + width : count;
            size_t left = start, right = middle, out = start;
            while (left < middle && right < end) {
                const bool takes_right = is_below(&from[right], &from[left], t->bytes);
                to[out++] = from[takes_right ? right : left];
                right += takes_right;
                left += !takes_right;
            }
            while (left < middle) to[out++] = from[left++];
            while (right < end) to[out++] = from[right++];
        }
        nexa_text_term *const sorted = to;
        to = from;
        from = sorted;
    }
    if (from != t->entries) memcpy(t->entries, from, count * sizeof *from);
}

bool nexa_text_terms_finish(nexa_text_terms *t) {
    if (t->is_over_limit) t->count = t->length = 0;
    sort(t);
    return !t->is_over_limit;
}
