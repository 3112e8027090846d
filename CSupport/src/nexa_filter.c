/* Evaluation of filter programs, with MongoDB's rules for arrays: a condition holds when one of the values at its path satisfies
 * it, where an array at the end of the path offers each of its elements and then itself. */
#include "nexa_filter.h"

#include <math.h>

#include "../wire/nexa_mp_order.h"
#include "../wire/nexa_path.h"
#include "nexa_field_cache_layout.h"

#define LEVELS_MAX 256

typedef struct {
    const nexa_filter *filter;
    const nexa_filter_node *node;
    const uint8_t *end; /* of the document */
    const nexa_filter_place *place;
    uint32_t tested; /* values so far */
} leaf;

static inline bool is_nan(const mp_number *n) {
    if (n->kind < MP_NUMBER_DOUBLE) return false;
    return n->kind == MP_NUMBER_DOUBLE ? isnan(n->d) : (n->decimal[15] & 0x7c) == 0x7c;
}

static inline bool holds(uint32_t op, int order) {
    switch (op) {
    case NEXA_FILTER_GT: return order > 0;
    case NEXA_FILTER_GTE: return order >= 0;
    case NEXA_FILTER_LT: return order < 0;
    case NEXA_FILTER_LTE: return order <= 0;
    default: return order == 0;
    }
}

static inline int compare(const nexa_filter *f, const uint8_t *a, size_t a_len, const uint8_t *b, size_t b_len) {
    return f->collation == 0 ? nexa_mp_compare(a, a_len, b, b_len) : nexa_mp_collate(a, a_len, b, b_len, f->collation);
}

/* One value against an operand of the same class. Values of other classes never satisfy a comparison. */
static bool compare_leaf(const leaf *l, const uint8_t *value) {
    const uint8_t *const operand = l->filter->pool + l->node->operand;
    const uint8_t *const operand_end = operand + l->node->operand_len;
    const uint32_t op = l->node->op;
    if ((*value | *operand) < 0x80) return holds(op, *value - *operand);
    /* Two fixstrs of different lengths. */
    if (op == NEXA_FILTER_EQ && (uint8_t)((*value ^ 0xa0) | (*operand ^ 0xa0)) < 32 && *value != *operand && l->filter->collation == 0) {
        return false;
    }
    mp_head v, o;
    const int class = mp_class_of(value, l->end, &v);
    if (class != mp_class_of(operand, operand_end, &o)) return false;
    switch (class) {
    case MP_CLASS_NULL:
        return op != NEXA_FILTER_GT && op != NEXA_FILTER_LT;
    case MP_CLASS_NUMBER: {
        mp_number a, b;
        mp_read_number(value, &a);
        mp_read_number(operand, &b);
        /* NaN is equal to itself and neither above nor below anything. */
        if (is_nan(&a) || is_nan(&b)) return is_nan(&a) && is_nan(&b) && op != NEXA_FILTER_GT && op != NEXA_FILTER_LT;
        return holds(op, mp_compare_numbers(&a, &b));
    }
    case MP_CLASS_STRING: {
        if (l->filter->collation != 0) return holds(op, nexa_collation_compare(l->filter->collation, v.body, v.len, o.body, o.len));
        if (op == NEXA_FILTER_EQ) return v.len == o.len && memcmp(v.body, o.body, v.len) == 0;
        const int c = memcmp(v.body, o.body, v.len < o.len ? v.len : o.len);
        return holds(op, c != 0 ? c : (v.len > o.len) - (v.len < o.len));
    }
    default: {
        /* UUIDs and ObjectIds are classes of their own here. */
        if (v.ext_type != o.ext_type && (o.ext_type == NEXA_EXT_UUID || o.ext_type == NEXA_EXT_OBJECT_ID)) return false;
        const uint8_t *next = mp_next(value, l->end);
        return next != NULL && holds(op, compare(l->filter, value, (size_t)(next - value), operand, l->node->operand_len));
    }
    }
}

static bool is_member(const leaf *l, const uint8_t *value, size_t len) {
    const nexa_filter_member *const members = l->filter->members + l->node->operand;
    uint32_t low = 0, high = l->node->operand_len;
    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        const int order = compare(l->filter, value, len, l->filter->pool + members[middle].offset, members[middle].len);
        if (order == 0) return true;
        if (order < 0) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return false;
}

static uint32_t ext_type_of(const mp_head *h) {
    switch (h->ext_type) {
    case NEXA_EXT_UUID: return h->len == 16 ? NEXA_FILTER_TYPE_UUID : 0;
    case NEXA_EXT_OBJECT_ID: return h->len == 12 ? NEXA_FILTER_TYPE_OBJECT_ID : 0;
    case NEXA_EXT_BINARY: return NEXA_FILTER_TYPE_SUBTYPED;
    case NEXA_EXT_REGEX: return memchr(h->body, 0, h->len) != NULL ? NEXA_FILTER_TYPE_REGEX : 0;
    default: return 0;
    }
}

static uint32_t type_of(const uint8_t *value, const uint8_t *end) {
    mp_head h;
    mp_number n;
    switch (mp_class_of(value, end, &h)) {
    case MP_CLASS_NULL: return NEXA_FILTER_TYPE_NULL;
    case MP_CLASS_NUMBER:
        mp_read_number(value, &n);
        if (n.kind == MP_NUMBER_DOUBLE) return NEXA_FILTER_TYPE_DOUBLE;
        if (n.kind == MP_NUMBER_DECIMAL) return NEXA_FILTER_TYPE_DECIMAL;
        return n.kind == MP_NUMBER_INT && n.i == (int32_t)n.i ? NEXA_FILTER_TYPE_INT : NEXA_FILTER_TYPE_LONG;
    case MP_CLASS_STRING: return NEXA_FILTER_TYPE_STRING;
    case MP_CLASS_MAP: return NEXA_FILTER_TYPE_MAP;
    case MP_CLASS_ARRAY: return NEXA_FILTER_TYPE_ARRAY;
    case MP_CLASS_BIN: return NEXA_FILTER_TYPE_BIN;
    case MP_CLASS_BOOL: return NEXA_FILTER_TYPE_BOOL;
    case MP_CLASS_TIMESTAMP: return NEXA_FILTER_TYPE_DATE;
    case MP_CLASS_EXT: return NEXA_FILTER_TYPE_EXT | ext_type_of(&h);
    default: return 0;
    }
}

uint32_t nexa_filter_type_of(const void *value, size_t len) { return len == 0 ? 0 : type_of(value, (const uint8_t *)value + len); }

/* Cuts a number toward zero to a sign and a magnitude; false when it is no number or beyond the integers. */
static bool read_whole(const uint8_t *value, const uint8_t *end, bool *negative, uint64_t *magnitude) {
    mp_head h;
    mp_number n;
    if (mp_class_of(value, end, &h) != MP_CLASS_NUMBER) return false;
    mp_read_number(value, &n);
    switch (n.kind) {
    case MP_NUMBER_INT:
        *negative = n.i < 0;
        *magnitude = n.i < 0 ? -(uint64_t)n.i : (uint64_t)n.i;
        return true;
    case MP_NUMBER_UINT:
        *negative = false;
        *magnitude = n.u;
        return true;
    case MP_NUMBER_DECIMAL: {
        const mp_decimal d = mp_decimal_read(n.decimal);
        *negative = d.negative;
        return mp_decimal_whole(d, magnitude) && !(d.negative && *magnitude > (uint64_t)1 << 63);
    }
    default:
        if (!(n.d >= -9223372036854775808.0 && n.d < 18446744073709551616.0)) return false; /* NaN as well */
        *negative = n.d < 0;
        *magnitude = (uint64_t)fabs(n.d);
        return true;
    }
}

static bool has_remainder(const leaf *l, const uint8_t *value) {
    nexa_filter_mod mod;
    bool negative;
    uint64_t magnitude;
    if (!read_whole(value, l->end, &negative, &magnitude)) return false;
    memcpy(&mod, l->filter->pool + l->node->operand, sizeof mod);
    const uint64_t rest = magnitude % (mod.divisor < 0 ? -(uint64_t)mod.divisor : (uint64_t)mod.divisor);
    return (negative ? -rest : rest) == (uint64_t)mod.remainder; /* rest is below 2^63 */
}

static bool has_size(const leaf *l, const uint8_t *value) {
    mp_head h;
    return mp_read_head(value, l->end, &h) && h.kind == MP_ARRAY && h.len == l->node->operand;
}

static bool has_match(const leaf *l, const uint8_t *value) {
    const nexa_filter *const f = l->filter;
    mp_head h;
    return mp_read_head(value, l->end, &h) && h.kind == MP_STR && f->regex_matches(f->regexes[l->node->operand], h.body, h.len);
}

static bool test(const leaf *l, const uint8_t *value) {
    if (l->node->op < NEXA_FILTER_IN) return compare_leaf(l, value);
    switch (l->node->op) {
    case NEXA_FILTER_IN: {
        const uint8_t *next = mp_next(value, l->end);
        return next != NULL && is_member(l, value, (size_t)(next - value));
    }
    case NEXA_FILTER_EXISTS: return true;
    case NEXA_FILTER_TYPE: return (type_of(value, l->end) & l->node->operand) != 0;
    case NEXA_FILTER_MOD: return has_remainder(l, value);
    case NEXA_FILTER_REGEX: return has_match(l, value);
    default: return has_size(l, value);
    }
}

/* A missing value satisfies what null satisfies in a comparison or a list. */
static bool test_missing(const leaf *l) {
    static const uint8_t null_value = 0xc0;
    switch (l->node->op) {
    case NEXA_FILTER_EQ:
    case NEXA_FILTER_GTE:
    case NEXA_FILTER_LTE:
        return l->filter->pool[l->node->operand] == null_value;
    case NEXA_FILTER_IN:
        return is_member(l, &null_value, 1);
    default:
        return false;
    }
}

/* Counts a value: an array may have millions. */
static inline bool is_interrupted(leaf *l) {
    return ++l->tested % 1024 == 0 && l->place->is_interrupted != NULL && l->place->is_interrupted(l->place->context);
}

static bool visit(void *context, const uint8_t *value, bool by_index) {
    leaf *const l = context;
    if (is_interrupted(l)) return true;
    if (value == NULL) return test_missing(l);
    if (mp_kind[*value] != MP_ARRAY || by_index || l->node->op == NEXA_FILTER_SIZE) return test(l, value);
    mp_head h;
    if (!mp_read_head(value, l->end, &h)) return false;
    const uint8_t *e = h.body;
    for (uint64_t i = 0; i < h.len; i++) {
        if (e == NULL || e >= l->end) return false;
        if (test(l, e) || is_interrupted(l)) return true;
        e = mp_next(e, l->end);
    }
    return test(l, value);
}

/* What the bytes are that a filter is held against. */
typedef enum {
    SUBJECT_DOCUMENT, /* a map, or an element of an array: an array in its place is a map with the keys "0", "1" and so on */
    SUBJECT_FIELD     /* a value as it stands in a field: an array also stands for its elements */
} subject;

/* One evaluation. When it stops at a leaf, none of the nodes around that leaf is decided yet: a child that decides ends the
 * evaluation of its parent. So it is enough to keep the leaf to continue at, and for each ELEM_MATCH node around it the element
 * that was being judged. */
typedef struct {
    const nexa_filter *filter;
    const uint8_t *doc;
    const uint8_t *end;
    uint64_t work; /* bytes that leaves may still walk over */
    nexa_filter_place *place;
    uint32_t at;    /* the leaf to go on at; 0 once an evaluation begins anew for the next element */
    uint32_t level; /* ELEM_MATCH nodes around */
    subject subject;
    bool has_called_expression;
    nexa_field_cache *cache; /* NULL unless the filter and the document are both large */
} evaluation;

static nexa_filter_verdict evaluate(evaluation *e, uint32_t index);

/* Walks from the array in a document's place to the value at the path. */
static bool walk_numbered(const mp_walk *w, const mp_head *array, const nexa_segment *segment, size_t count) {
    const uint8_t *p = array->body;
    if (segment->index >= array->len) return w->visit(w->context, NULL, false);
    for (uint32_t i = 0; i < segment->index && p != NULL; i++) p = mp_next(p, w->end);
    if (p == NULL || p >= w->end) return w->visit(w->context, NULL, false);
    return count == 1 ? w->visit(w->context, p, false) : mp_walk_map(w, p, segment + 1, count - 1);
}

/* As mp_walk_map, through the cache. It also counts the bytes that the visitor may read. */
static bool walk_cached(nexa_field_cache *c, const mp_walk *w, nexa_bytes value, const nexa_segment *segment, size_t count) {
    for (; count != 0 && mp_kind[*(const uint8_t *)value.ptr] == MP_MAP; segment++, count--) {
        value = nexa_field_cache_find(c, value.ptr, value.len, w->text + segment->offset, segment->len);
        if (value.ptr == NULL) return w->visit(w->context, NULL, false);
    }
    const uint8_t *const start = value.ptr, *const end = start + value.len;
    mp_head h;
    if (count == 0 || segment->index != NEXA_NO_INDEX || !mp_read_head(start, end, &h) || h.kind != MP_ARRAY) {
        c->walked += value.len;
        return count == 0 ? w->visit(w->context, start, false) : mp_walk_map(w, start, segment, count);
    }
    for (const uint8_t *p = h.body; h.len != 0; h.len--) {
        const nexa_bytes element = {p, nexa_field_cache_skip(c, p, (size_t)(end - p))};
        if (element.len == 0) return false;
        if (mp_kind[*p] == MP_MAP && walk_cached(c, w, element, segment, count)) return true;
        p += element.len;
    }
    return false;
}

static inline void spend(evaluation *e, uint64_t work) { e->work = e->work > work ? e->work - work : 0; }

/* The work is charged afterwards, so a resumed ELEM_MATCH node always reaches the leaf to go on at. */
static __attribute__((noinline)) bool walk_and_spend(evaluation *e, const mp_walk *w, const nexa_segment *segments, size_t count) {
    const bool result = walk_cached(e->cache, w, (nexa_bytes){e->doc, (size_t)(e->end - e->doc)}, segments, count);
    spend(e, e->cache->walked);
    e->cache->walked = 0;
    return result;
}

/* Calls w->visit for each value at the node's path. */
static inline bool walk(evaluation *e, const nexa_filter_node *node, const mp_walk *w) {
    const nexa_segment *const segments = e->filter->segments + node->segment;
    mp_head h;
    if (node->segment_count == 0) return w->visit(w->context, e->doc, e->subject != SUBJECT_FIELD);
    if (mp_kind[*e->doc] == MP_MAP || e->subject == SUBJECT_FIELD) {
        if (__builtin_expect(e->cache != NULL, 0)) return walk_and_spend(e, w, segments, node->segment_count);
        return mp_walk_map(w, e->doc, segments, node->segment_count);
    }
    if (mp_kind[*e->doc] == MP_ARRAY && mp_read_head(e->doc, e->end, &h)) return walk_numbered(w, &h, segments, node->segment_count);
    return w->visit(w->context, NULL, false);
}

/* The search for an element that satisfies the children of an ELEM_MATCH node. */
typedef struct {
    evaluation *e;
    uint32_t index;       /* of the node */
    uint64_t passed;      /* elements judged so far, of all arrays at the path */
    uint64_t resume_from; /* elements that earlier calls have judged: they are stepped over */
    nexa_filter_verdict verdict;
} element_search;

static nexa_filter_verdict judge_element(const element_search *s, const uint8_t *element, const uint8_t *end) {
    evaluation *const e = s->e;
    const evaluation outer = *e;
    const uint32_t children_end = e->filter->nodes[s->index].end;
    nexa_filter_verdict verdict = NEXA_FILTER_YES;
    e->doc = element;
    e->end = end;
    e->subject = SUBJECT_DOCUMENT;
    e->level += 1;
    for (uint32_t child = s->index + 1; child < children_end && verdict == NEXA_FILTER_YES; child = e->filter->nodes[child].end) {
        if (e->filter->nodes[child].end > e->at) verdict = evaluate(e, child);
    }
    e->doc = outer.doc;
    e->end = outer.end;
    e->subject = outer.subject;
    e->level = outer.level;
    if (verdict != NEXA_FILTER_UNFINISHED) e->at = 0;
    return verdict;
}

static bool visit_elements(void *context, const uint8_t *value, bool by_index) {
    element_search *const s = context;
    const uint8_t *const end = s->e->end;
    mp_head h;
    if (value == NULL || !mp_read_head(value, end, &h) || h.kind != MP_ARRAY) return false;
    const uint8_t *p = h.body;
    for (uint64_t i = 0; i < h.len; i++) {
        const uint8_t *const next = mp_next(p, end);
        if (next == NULL) return false;
        if (s->passed >= s->resume_from) {
            s->verdict = judge_element(s, p, next);
            if (s->verdict != NEXA_FILTER_NO) return true;
        }
        s->passed += 1;
        p = next;
    }
    return false;
}

static nexa_filter_verdict find_element(evaluation *e, uint32_t index) {
    const nexa_filter_node *const node = &e->filter->nodes[index];
    const bool resumes = index < e->at && e->at < node->end;
    element_search s = {e, index, 0, resumes ? e->place->elements[e->level] : 0, NEXA_FILTER_NO};
    const mp_walk w = {e->filter->pool, e->end, visit_elements, &s};
    walk(e, node, &w);
    if (s.verdict == NEXA_FILTER_UNFINISHED) e->place->elements[e->level] = s.passed;
    return s.verdict;
}

/* What the evaluation of one leaf costs beside the bytes that it walks over: elements may be a byte each. */
#define LEAF_WORK 16

/* A raw filter (Palkar et al., VLDB 2018): a document cannot have a string whose first, middle and
 * last bytes occur nowhere at their distances. In a small document, that test costs a fraction of the
 * walk to a nested field. */
static bool lacks_string(const evaluation *e, const nexa_filter_node *node) {
    typedef uint8_t lanes __attribute__((vector_size(16), aligned(1), may_alias));
    const uint8_t *const text = e->filter->pool + node->operand + 1;
    const size_t len = (size_t)text[-1] - 0xa0, room = (size_t)(e->end - e->doc);
    if (len < 3 || len >= 32 || room < len + sizeof(lanes) || room > 1024 || e->filter->collation != 0) return false;
    const uint8_t *const last = e->end - (len - 1) - sizeof(lanes);
#define EQUAL(p, at) (lanes)(*(const lanes *)((p) + (at)) == text[at])
#define FOUND(p) (EQUAL(p, 0) & EQUAL(p, len / 2) & EQUAL(p, len - 1))
    lanes found = FOUND(last);
    for (const uint8_t *p = e->doc; p < last; p += sizeof(lanes)) found |= FOUND(p);
#undef FOUND
#undef EQUAL
    return (mp_load64((const uint8_t *)&found) | mp_load64((const uint8_t *)&found + 8)) == 0;
}

/* What a leaf is charged in advance if there is a cache. Expressions have a cache of their own, and
 * read the clock themselves. */
static __attribute__((noinline)) uint64_t cached_leaf_work(const evaluation *e, const nexa_filter_node *node, uint64_t len) {
    if (node->op == NEXA_FILTER_EXPRESSION) return len / 32;
    return node->op != NEXA_FILTER_TEXT && node->segment_count != 0 && mp_kind[*e->doc] == MP_MAP ? 0 : len;
}

static nexa_filter_verdict evaluate_leaf(evaluation *e, uint32_t index) {
    const nexa_filter_node *const node = &e->filter->nodes[index];
    if (e->at <= index) { /* not on the way to the leaf to go on at */
        if (e->work == 0) {
            e->at = index;
            return NEXA_FILTER_UNFINISHED;
        }
        const uint64_t len = (uint64_t)(e->end - e->doc);
        spend(e, LEAF_WORK + (__builtin_expect(e->cache != NULL, 0) ? cached_leaf_work(e, node, len) : len));
    }
    if (node->op >= NEXA_FILTER_ELEM_MATCH) {
        if (node->op == NEXA_FILTER_ELEM_MATCH) return find_element(e, index);
        const nexa_filter *const f = e->filter;
        const size_t len = (size_t)(e->end - e->doc);
        if (node->op == NEXA_FILTER_TEXT) return f->text_matches(f->text, e->doc, len) ? NEXA_FILTER_YES : NEXA_FILTER_NO;
        const bool is_first = !e->has_called_expression || e->level != 0;
        e->has_called_expression = e->level == 0;
        return f->expression_holds(f->expressions, node->operand, e->doc, len, is_first) ? NEXA_FILTER_YES : NEXA_FILTER_NO;
    }
    if (node->segment_count > 1 && node->op == NEXA_FILTER_EQ && lacks_string(e, node)) return NEXA_FILTER_NO;
    leaf l = {e->filter, node, e->end, e->place, 0};
    mp_head h;
    if (node->segment_count == 1 && e->cache == NULL && mp_read_head(e->doc, e->end, &h) && h.kind == MP_MAP) {
        /* A top-level field, as in most conditions: no indirect call. */
        const nexa_segment *const name = &e->filter->segments[node->segment];
        return visit(&l, mp_entry(h.body, e->end, h.len, e->filter->pool + name->offset, name->len), false) ? NEXA_FILTER_YES : NEXA_FILTER_NO;
    }
    const mp_walk w = {e->filter->pool, e->end, visit, &l};
    return walk(e, node, &w) ? NEXA_FILTER_YES : NEXA_FILTER_NO;
}

static nexa_filter_verdict evaluate(evaluation *e, uint32_t index) {
    const nexa_filter *const f = e->filter;
    const nexa_filter_node *const node = &f->nodes[index];
    if (node->op > NEXA_FILTER_NOT) return evaluate_leaf(e, index);
    /* The verdict of a child that decides, and whether the node inverts the result. */
    const nexa_filter_verdict decisive =
        node->op == NEXA_FILTER_OR || node->op == NEXA_FILTER_NOR ? NEXA_FILTER_YES : NEXA_FILTER_NO;
    const bool negates = node->op == NEXA_FILTER_NOR || node->op == NEXA_FILTER_NOT;
    bool decided = false;
    for (uint32_t child = index + 1; child < node->end && !decided; child = f->nodes[child].end) {
        if (f->nodes[child].end <= e->at) continue;
        const nexa_filter_verdict verdict = evaluate(e, child);
        if (verdict == NEXA_FILTER_UNFINISHED) return verdict;
        decided = verdict == decisive;
    }
    const bool holds = decided == (decisive == NEXA_FILTER_YES);
    return holds != negates ? NEXA_FILTER_YES : NEXA_FILTER_NO;
}

/* The cache lasts for one call, which therefore needs enough work to fill it. Only for documents
 * of this size is that still a short time. */
#define CACHED_BYTES_MAX (256 << 10)

static __attribute__((noinline)) nexa_filter_verdict evaluate_with_cache(evaluation *e) {
    nexa_field_cache cache;
    nexa_field_cache_clear(&cache);
    e->cache = &cache;
    if (__builtin_add_overflow(e->work, 2 * FIELD_CACHE_LINEAR_LOOKUPS * (uint64_t)(e->end - e->doc), &e->work)) e->work = UINT64_MAX;
    const nexa_filter_verdict verdict = evaluate(e, 0);
    e->cache = NULL;
    return verdict;
}

static nexa_filter_verdict run(
    const nexa_filter *f, const void *doc, size_t len, subject subject, uint64_t work, nexa_filter_place *place) {
    static const uint8_t empty_map = 0x80;
    evaluation e = {f, &empty_map, &empty_map + 1, work, place, place->leaf, 0, subject, false, NULL};
    if (len != 0) {
        e.doc = doc;
        e.end = (const uint8_t *)doc + len;
    }
    const bool is_wide = f->node_count > NEXA_FIELD_CACHE_LOOKUPS_MIN && len >= NEXA_FIELD_CACHE_BYTES_MIN && len <= CACHED_BYTES_MAX;
    const nexa_filter_verdict verdict = is_wide ? evaluate_with_cache(&e) : evaluate(&e, 0);
    place->leaf = e.at;
    return verdict;
}

bool nexa_filter_matches(const nexa_filter *filter, const void *doc, size_t len) {
    nexa_filter_place place;
    place.leaf = 0;
    place.is_interrupted = NULL;
    return run(filter, doc, len, SUBJECT_DOCUMENT, UINT64_MAX, &place) == NEXA_FILTER_YES;
}

bool nexa_filter_matches_field(const nexa_filter *filter, const void *value, size_t len) {
    nexa_filter_place place;
    place.leaf = 0;
    place.is_interrupted = NULL;
    return run(filter, value, len, SUBJECT_FIELD, UINT64_MAX, &place) == NEXA_FILTER_YES;
}

nexa_filter_verdict nexa_filter_resume(const nexa_filter *filter, const void *doc, size_t len, size_t work, nexa_filter_place *place) {
    return run(filter, doc, len, SUBJECT_DOCUMENT, work > len ? work : len + 1, place);
}

static bool value_is_whole(const nexa_filter *f, uint32_t offset, uint32_t len) {
    return offset <= f->pool_len && len <= f->pool_len - offset && len != 0 && nexa_mp_skip(f->pool + offset, len) == len;
}

static bool mod_is_sound(const nexa_filter *f, const nexa_filter_node *n) {
    nexa_filter_mod mod;
    if (n->operand_len != sizeof mod || n->operand > f->pool_len || sizeof mod > f->pool_len - n->operand) return false;
    memcpy(&mod, f->pool + n->operand, sizeof mod);
    return mod.divisor != 0;
}

static bool members_are_sound(const nexa_filter *f, const nexa_filter_node *n) {
    if (n->operand > f->member_count || n->operand_len > f->member_count - n->operand) return false;
    for (uint32_t i = 0; i < n->operand_len; i++) {
        const nexa_filter_member *m = &f->members[n->operand + i];
        if (!value_is_whole(f, m->offset, m->len)) return false;
        if (i != 0 && compare(f, f->pool + m[-1].offset, m[-1].len, f->pool + m->offset, m->len) > 0) return false;
    }
    return true;
}

/* *indexes: array indexes in the paths of the ELEM_MATCH nodes around; the leaf's own are added. */
static bool leaf_is_sound(const nexa_filter *f, const nexa_filter_node *n, uint32_t *indexes) {
    if (n->segment > f->segment_count || n->segment_count > f->segment_count - n->segment) return false;
    for (uint32_t i = 0; i < n->segment_count; i++) {
        const nexa_segment *s = &f->segments[n->segment + i];
        if (s->offset > f->pool_len || s->len > f->pool_len - s->offset) return false;
        if (s->index != NEXA_NO_INDEX && ++*indexes > NEXA_PATH_INDEXES_MAX) return false;
    }
    switch (n->op) {
    case NEXA_FILTER_IN: return members_are_sound(f, n);
    case NEXA_FILTER_MOD: return mod_is_sound(f, n);
    case NEXA_FILTER_REGEX: return n->operand < f->regex_count;
    case NEXA_FILTER_TEXT: return f->text != NULL;
    case NEXA_FILTER_EXPRESSION: return f->expressions != NULL;
    case NEXA_FILTER_EXISTS:
    case NEXA_FILTER_TYPE:
    case NEXA_FILTER_SIZE:
    case NEXA_FILTER_ELEM_MATCH: return true;
    default: return value_is_whole(f, n->operand, n->operand_len);
    }
}

bool nexa_filter_check(const nexa_filter *f) {
    uint32_t ends[LEVELS_MAX]; /* of the open nodes */
    uint32_t level = 0;
    struct {
        uint32_t end, indexes;
    } searches[NEXA_FILTER_ELEM_MATCH_MAX]; /* the open ELEM_MATCH nodes */
    uint32_t search_level = 0;
    if (f->node_count == 0 || f->nodes[0].end != f->node_count) return false;
    for (uint32_t i = 0; i < f->node_count; i++) {
        const nexa_filter_node *n = &f->nodes[i];
        while (level > 0 && ends[level - 1] == i) level -= 1;
        while (search_level > 0 && searches[search_level - 1].end == i) search_level -= 1;
        if (n->end <= i || n->end > (level > 0 ? ends[level - 1] : f->node_count)) return false;
        if (n->op > NEXA_FILTER_EXPRESSION) return false;
        uint32_t indexes = search_level > 0 ? searches[search_level - 1].indexes : 0;
        if (n->op >= NEXA_FILTER_EQ && !leaf_is_sound(f, n, &indexes)) return false;
        if (n->op == NEXA_FILTER_ELEM_MATCH) {
            if (search_level == NEXA_FILTER_ELEM_MATCH_MAX) return false;
            searches[search_level].end = n->end;
            searches[search_level++].indexes = indexes;
        } else if (n->op >= NEXA_FILTER_EQ && n->end != i + 1) {
            return false;
        }
        if (i > 0 && level == 0) return false; /* one root */
        if (level == LEVELS_MAX) return false;
        ends[level++] = n->end;
    }
    return true;
}
