// Block-max MaxScore (Turtle and Flood 1995; Ding and Suel 2011), a window of documents at a time.
//
// Terms are sorted by their highest score. In each window, the lowest terms whose maxima sum to
// less than the threshold are non-essential: no document is a hit through them alone. The
// essential terms yield the candidates, and the others are probed only for candidates that can
// still reach the threshold. If the query has required terms, the rarest alone yields candidates.
#include <stdlib.h>

#include "nexa_posting_cursor.h"

#define WINDOW NEXA_POSTINGS_WINDOW

typedef struct {
    int64_t score;
    uint32_t document;
    uint16_t clauses;
    /// The positions modulo 8 at which the phrase may start.
    uint8_t starts;
} candidate;

typedef struct {
    uint32_t start, end, count;
    /// The sum of the terms' maxima in the window.
    int64_t max;
    candidate candidates[WINDOW];
} window;

/// Between 1 and the term's weight, even for the values of a damaged list.
static inline int64_t score_at(const nexa_posting_cursor *c, uint32_t at, double weight, double slope) {
    double frequency = cursor_frequency(c, at);
    return 1 + (int64_t)(weight * frequency / (frequency + BM25_K1 * (1 - BM25_B) + slope * cursor_length(c, at)));
}

/// The positions modulo 8 at which a phrase may start, given where one of its terms occurs.
static inline uint8_t phrase_starts(uint8_t positions, uint8_t phrase_positions) {
    uint8_t starts = 0xFF;
    for (; phrase_positions; phrase_positions &= phrase_positions - 1) {
        starts &= (uint8_t)((positions << 8 | positions) >> __builtin_ctz(phrase_positions));
    }
    return starts;
}

/// An upper bound of the scores of postings whose stored norm is at least `norm`.
static inline int64_t score_max(const nexa_bm25_search *s, const nexa_bm25_term *term, float norm) {
    return 2 + (int64_t)(term->weight / (1 + (norm > 0 ? norm * s->norm_scale : 0)));
}

static int by_list_max(const void *left, const void *right) {
    int64_t a = ((const nexa_bm25_term *)left)->list_max, b = ((const nexa_bm25_term *)right)->list_max;
    return (a > b) - (a < b);
}

bool nexa_bm25_begin(nexa_bm25_search *s) {
    s->slope = bm25_slope(s->mean_length);
    // Norms were stored for the segment's mean length. A greater mean lowers a norm by at most the
    // ratio of the two. The margin covers the rounding to a float.
    double ratio = s->segment_mean_length / s->mean_length, stored_slope = bm25_slope(s->segment_mean_length);
    s->norm_scale = (ratio < 1 ? ratio : 1) * (1 - 1e-6);
    s->scoring_count = 0;
    for (nexa_bm25_term *term = s->terms; term < s->terms + s->term_count; term++) {
        nexa_posting_cursor *c = &term->cursor;
        if (!cursor_open(c, term->list, term->size, s->document_count)) return false;
        term->list_max = INT64_MAX;  // sorts the excluded terms last
        if (term->is_excluded) continue;
        for (uint32_t at = 0; !c->skips && at < c->size; at++) {
            float norm = (float)bm25_norm(cursor_frequency(c, at), cursor_length(c, at), stored_slope);
            if (at == 0 || norm < c->norm_min) c->norm_min = norm;
        }
        term->weight = term->idf * (BM25_K1 + 1) * NEXA_SCORE_UNITS;
        term->list_max = score_max(s, term, c->norm_min);
        s->scoring_count++;
    }
    if (s->term_count > 1) qsort(s->terms, s->term_count, sizeof *s->terms, by_list_max);
    s->lead = -1;
    for (uint32_t i = 0; i < s->scoring_count; i++) {
        if (!s->terms[i].is_required) continue;
        if (s->lead < 0 || s->terms[i].cursor.count < s->terms[s->lead].cursor.count) s->lead = (int32_t)i;
    }
    if (s->threshold < 1) s->threshold = 1;
    return true;
}

/// The first document from `s->next` on that may be a hit.
static uint32_t next_start(nexa_bm25_search *s) {
    uint32_t start = NO_DOCUMENT;
    int64_t sum = 0;
    for (uint32_t i = 0; i < s->scoring_count; i++) {
        sum += s->terms[i].list_max;
        if (sum < s->threshold || s->lead >= 0) continue;
        uint32_t document = cursor_seek(&s->terms[i].cursor, s->next);
        if (document < start) start = document;
    }
    if (s->lead >= 0 && sum >= s->threshold) start = cursor_seek(&s->terms[s->lead].cursor, s->next);
    return start < s->next ? s->next : start;
}

static int64_t window_max(const nexa_bm25_search *s, nexa_bm25_term *term, const window *w) {
    nexa_posting_cursor *c = &term->cursor;
    if (!cursor_skip(c, w->start)) return 0;
    // A block that spans the whole window may have no posting in it.
    if (block_last(c, c->block) >= w->end && cursor_seek(c, w->start) >= w->end) return 0;
    float norm = block_norm_min(c, c->block);
    for (uint32_t block = c->block; block + 1 < c->block_count && block_last(c, block) + 1 < w->end; block++) {
        float next = block_norm_min(c, block + 1);
        if (next < norm) norm = next;
    }
    return score_max(s, term, norm);
}

/// Runs the statement for each posting of the term in the window, with `document` and `score` set.
/// Skips blocks whose documents cannot reach the threshold even with all other terms.
#define FOR_EACH_POSTING(s, term, w, ...)                                                              \
    do {                                                                                               \
        nexa_posting_cursor *c = &(term)->cursor;                                                      \
        const int64_t needed = (s)->threshold - ((w)->max - (term)->window_max);                       \
        const double weight = (term)->weight, slope = (s)->slope;                                      \
        const uint32_t start = (w)->start, end = (w)->end;                                             \
        for (uint32_t from = start; from < end && cursor_skip(c, from);) {                             \
            uint32_t last = block_last(c, c->block);                                                   \
            if (score_max(s, term, block_norm_min(c, c->block)) >= needed) {                           \
                if (cursor_seek(c, from) >= end) break;                                                \
                const nexa_posting_cursor block = *c;                                                  \
                uint32_t at = block.position;                                                          \
                for (; at < block.size; at++) {                                                        \
                    uint32_t document = cursor_document(&block, at);                                   \
                    if (document >= end) break;                                                        \
                    if (document < from) {                                                             \
                        cursor_fail(c);                                                                \
                        break;                                                                         \
                    }                                                                                  \
                    from = document + 1;                                                               \
                    int64_t score = score_at(&block, at, weight, slope);                               \
                    __VA_ARGS__                                                                        \
                }                                                                                      \
                (s)->scored_count += at - block.position;                                              \
                c->position = at < block.size ? at : block.size - 1;                                   \
            }                                                                                          \
            if (last >= end) break;                                                                    \
            if (from <= last) from = last + 1;                                                         \
        }                                                                                              \
    } while (0)

static void collect_one(nexa_bm25_search *s, nexa_bm25_term *term, window *w) {
    uint32_t count = 0;
    const uint16_t clauses = term->clauses;
    const uint8_t phrase = term->phrase_positions;
    FOR_EACH_POSTING(s, term, w, {
        w->candidates[count] = (candidate){score, document, clauses, phrase ? phrase_starts(block.positions[at], phrase) : 0xFF};
        count += score >= needed;
    });
    w->count = count;
}

/// The documents alone. The cursor stays, so that `probe` can score those that the other terms leave.
static void collect_unscored(nexa_bm25_search *s, nexa_bm25_term *term, window *w) {
    nexa_bm25_term copy = *term;
    uint32_t count = 0;
    FOR_EACH_POSTING(s, &copy, w, {
        (void)score;
        w->candidates[count++] = (candidate){0, document, 0, 0xFF};
    });
    term->cursor.is_damaged |= copy.cursor.is_damaged;
    w->count = count;
}

/// Sums the terms from `first` on in the slots of their documents, then compacts the slots.
/// `rest` is the most that the other terms add.
static void collect_many(nexa_bm25_search *s, uint32_t first, int64_t rest, window *w) {
    uint64_t seen[WINDOW / 64] = {0};
    for (nexa_bm25_term *term = s->terms + first; term < s->terms + s->scoring_count; term++) {
        if (!term->window_max) continue;
        const uint16_t clauses = term->clauses;
        FOR_EACH_POSTING(s, term, w, {
            uint32_t slot = document - start;
            candidate *sum = &w->candidates[slot];
            if (seen[slot >> 6] >> (slot & 63) & 1) {
                sum->score += score, sum->clauses |= clauses;
            } else {
                *sum = (candidate){score, document, clauses, 0xFF};
                seen[slot >> 6] |= UINT64_C(1) << (slot & 63);
            }
        });
    }
    uint32_t count = 0;
    int64_t needed = s->threshold - rest;
    for (uint32_t word = 0; word < WINDOW / 64; word++) {
        for (uint64_t bits = seen[word]; bits; bits &= bits - 1) {
            candidate sum = w->candidates[word * 64 + (uint32_t)__builtin_ctzll(bits)];
            w->candidates[count] = sum;
            count += sum.score >= needed;
        }
    }
    w->count = count;
}

/// Applies a term to the candidates. `rest` is the most that the terms after it add.
static void probe(nexa_bm25_search *s, nexa_bm25_term *term, int64_t rest, window *w) {
    nexa_posting_cursor *c = &term->cursor;
    uint32_t count = 0;
    int64_t needed = s->threshold - rest;
    for (uint32_t i = 0; i < w->count; i++) {
        candidate sum = w->candidates[i];
        if (cursor_seek(c, sum.document) == sum.document) {
            if (term->is_excluded) continue;
            if (term->phrase_positions && !(sum.starts &= phrase_starts(c->positions[c->position], term->phrase_positions))) continue;
            sum.score += score_at(c, c->position, term->weight, s->slope);
            sum.clauses |= term->clauses;
        } else if (term->is_required) {
            continue;
        }
        w->candidates[count] = sum;
        count += sum.score >= needed;
    }
    s->scored_count += w->count;
    w->count = count;
}

static inline bool ranks_after(nexa_bm25_hit a, nexa_bm25_hit b) {
    return a.score < b.score || (a.score == b.score && a.document > b.document);
}

/// `hits` is a binary heap with the worst hit on top.
static inline __attribute__((always_inline)) void offer(nexa_bm25_search *s, nexa_bm25_hit hit) {
    nexa_bm25_hit *heap = s->hits;
    const size_t capacity = s->capacity;
    size_t at = 0;
    if (s->hit_count < capacity) {
        for (at = s->hit_count++; at && ranks_after(hit, heap[(at - 1) / 2]); at = (at - 1) / 2) heap[at] = heap[(at - 1) / 2];
    } else {
        for (size_t child; (child = 2 * at + 1) < capacity; at = child) {
            child += child + 1 < capacity && ranks_after(heap[child + 1], heap[child]);
            if (!ranks_after(heap[child], hit)) break;
            heap[at] = heap[child];
        }
    }
    heap[at] = hit;
    // Later documents lose ties.
    if (s->hit_count == capacity) s->threshold = heap[0].score + 1;
}

/// Until there is a threshold, a conjunction rejects candidates by their terms and none by its score.
static inline bool intersects(const nexa_bm25_search *s) {
    return s->threshold == 1 && s->lead >= 0 && s->scoring_count > 1 && s->terms[s->lead == 0].is_required;
}

/// Applies the remaining conditions to candidates whose scores are complete.
static inline __attribute__((always_inline)) void take_hits(nexa_bm25_search *s, window *w) {
    for (uint32_t i = s->scoring_count; i < s->term_count && w->count; i++) probe(s, &s->terms[i], 0, w);
    for (const candidate *sum = w->candidates, *end = sum + w->count; sum < end; sum++) {
        nexa_bm25_hit hit = {sum->score, sum->document};
        if (hit.score < s->threshold || (sum->clauses & s->clauses) != s->clauses || !ranks_after(hit, s->after)) continue;
        if (s->deleted && s->deleted[hit.document >> 6] >> (hit.document & 63) & 1) continue;
        if (s->is_ranked) {
            offer(s, hit);
        } else {
            s->hits[s->hit_count++] = hit;
        }
    }
}

static void search_window(nexa_bm25_search *s, window *w) {
    w->max = 0;
    for (nexa_bm25_term *term = s->terms; term < s->terms + s->scoring_count; term++) {
        w->max += term->window_max = window_max(s, term, w);
        if (term->is_required && !term->window_max) return;
    }
    if (w->max < s->threshold) return;
    // The terms below `probed` are probed; `rest` is the sum of their maxima.
    uint32_t probed = 0;
    int64_t rest = 0;
    const bool scores_last = intersects(s);
    if (scores_last) {
        probed = s->scoring_count;
        rest = w->max;
        collect_unscored(s, &s->terms[s->lead], w);
    } else if (s->lead >= 0) {
        probed = s->scoring_count;
        rest = w->max - s->terms[s->lead].window_max;
        collect_one(s, &s->terms[s->lead], w);
    } else {
        while (rest + s->terms[probed].window_max < s->threshold) rest += s->terms[probed++].window_max;
        if (rest + s->terms[probed].window_max == w->max) {
            collect_one(s, &s->terms[probed], w);
        } else {
            collect_many(s, probed, rest, w);
        }
    }
    while (probed-- && w->count) {
        nexa_bm25_term *term = &s->terms[probed];
        if (term->window_max && (int32_t)probed != s->lead) probe(s, term, rest -= term->window_max, w);
    }
    if (scores_last) probe(s, &s->terms[s->lead], 0, w);
    take_hits(s, w);
}

/// Probes every term for the next documents of `s->only`.
static void search_listed(nexa_bm25_search *s, window *w) {
    for (w->count = 0; w->count < WINDOW && s->next < s->end; w->count++) w->candidates[w->count] = (candidate){0, s->only[s->next++], 0, 0xFF};
    int64_t rest = 0;
    for (uint32_t i = 0; i < s->scoring_count; i++) rest += s->terms[i].list_max;
    for (uint32_t i = s->scoring_count; i-- && w->count;) probe(s, &s->terms[i], rest -= s->terms[i].list_max, w);
    take_hits(s, w);
}

nexa_bm25_status nexa_bm25_run(nexa_bm25_search *s, int64_t work) {
    window w;
    if (!s->is_ranked) s->hit_count = 0;
    while (s->next < s->end && work > 0 && (s->is_ranked || !s->hit_count)) {
        if (s->only) {
            search_listed(s, &w);
            work -= (int64_t)WINDOW * s->term_count;
            continue;
        }
        s->next = w.start = next_start(s);
        if (w.start >= s->end) break;
        // The first window is short, so that the later ones have a threshold.
        uint32_t size = s->is_ranked && s->threshold == 1 && s->hit_count == 0 && !intersects(s) ? WINDOW / 4 : WINDOW;
        s->next = w.end = s->end - w.start < size ? s->end : w.start + size;
        uint64_t before = s->scored_count;
        search_window(s, &w);
        work -= (int64_t)(s->scored_count - before) + 4 * s->term_count;
    }
    for (uint32_t i = 0; i < s->term_count; i++) {
        if (s->terms[i].cursor.is_damaged) return NEXA_BM25_DAMAGED;
    }
    return s->next < s->end ? NEXA_BM25_PAUSED : NEXA_BM25_DONE;
}
