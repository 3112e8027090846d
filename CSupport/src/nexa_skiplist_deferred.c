/* Deferred ordering: during a bulk load entries go to the arena and the hash table only. The first
 * caller that needs the order sorts them all and builds full leaves, at a fifth of the cost of
 * inserts into leaves. From then on the list is like any other.
 *
 * The sort needs no memory of its own. It uses what the entries have reserved for their leaves:
 *
 *   | entries ...   | ranks, 12 bytes each | spare ranks, 12 bytes each | | head |
 *                                            | new leaves, 13 bytes each  |
 *
 * Invariant: while DEFERS is set, the head is the only leaf and is empty. While SORTS is set, no
 * insert begins. */
#include "nexa_skiplist_parts.h"

typedef struct __attribute__((packed, aligned(4))) rank {
    uint64_t prefix;
    uint32_t offset;
} rank;

_Static_assert(2 * sizeof(rank) + 2 <= LEAF_SHARE_BYTE_COUNT, "ranks and spare ranks fit into the leaves' share");
_Static_assert(sizeof(rank) + sizeof(leaf) / LEAF_ENTRY_COUNT + 1 <= LEAF_SHARE_BYTE_COUNT, "leaves stay above the ranks");

enum { INSERTION_SORT_COUNT_MAX = 32, PREFETCH_COUNT = 12, SCAN_AHEAD_BYTE_COUNT = 2048 };

/* MARK: sorting */

/* The position of the four bits that begin with the highest one of `differing`, which are cleared. */
static inline unsigned take_nibble(uint64_t *differing) {
    const unsigned top = 63 - (unsigned)__builtin_clzll(*differing | 8), shift = top - 3;
    *differing &= ((uint64_t)1 << shift) - 1;
    return shift;
}

/* A stable MSD radix sort. A digit consists of the two highest nibbles in which prefixes differ, so
 * that a pass consumes two decimal digits of a text. The depth is at most 8. */
static void sort_by_prefix(rank *ranks, rank *spare, uint32_t count) {
    if (count <= INSERTION_SORT_COUNT_MAX) {
        for (uint32_t i = 1; i < count; i++) {
            const rank moved = ranks[i];
            uint32_t at = i;
            for (; at > 0 && ranks[at - 1].prefix > moved.prefix; at--) ranks[at] = ranks[at - 1];
            ranks[at] = moved;
        }
        return;
    }
    uint64_t differing = 0;
    bool is_sorted = true;
    for (uint32_t i = 1; i < count; i++) {
        differing |= ranks[i].prefix ^ ranks[0].prefix;
        is_sorted &= ranks[i - 1].prefix <= ranks[i].prefix;
    }
    if (is_sorted) return;
    const unsigned high = take_nibble(&differing), low = take_nibble(&differing);
#define DIGIT(rank) (((rank).prefix >> high & 15) << 4 | ((rank).prefix >> low & 15))
    uint32_t ends[256] = {0};
    for (uint32_t i = 0; i < count; i++) ends[DIGIT(ranks[i])]++;
    for (uint32_t digit = 0, start = 0; digit < 256; digit++) {
        const uint32_t size = ends[digit];
        ends[digit] = start;
        start += size;
    }
    for (uint32_t i = 0; i < count; i++) spare[ends[DIGIT(ranks[i])]++] = ranks[i];
#undef DIGIT
    memcpy(ranks, spare, count * sizeof(rank));
    for (uint32_t digit = 0, start = 0; digit < 256; start = ends[digit++])
        if (ends[digit] - start > 1) sort_by_prefix(ranks + start, spare, ends[digit] - start);
}

static inline bool precedes(const nexa_skiplist *list, uint32_t first, uint32_t second) {
    const node *a = node_at(list, first), *b = node_at(list, second);
    const int order = nexa_internal_compare(a->bytes, a->key_len, a->lsn, b->bytes, b->key_len, b->lsn);
    return order < 0 || (order == 0 && first > second);
}

/* A merge sort in internal order. */
static void sort_by_entry(const nexa_skiplist *list, rank *ranks, rank *spare, uint32_t count) {
    if (count < 2) return;
    const uint32_t half = count / 2;
    sort_by_entry(list, ranks, spare, half);
    sort_by_entry(list, ranks + half, spare, count - half);
    memcpy(spare, ranks, half * sizeof(rank));
    for (uint32_t left = 0, right = half, out = 0; left < half; out++) {
        const bool takes_right = right < count && precedes(list, ranks[right].offset, spare[left].offset);
        ranks[out] = takes_right ? ranks[right++] : spare[left++];
    }
}

static inline uint32_t end_of_equals(const rank *ranks, uint32_t start, uint32_t count) {
    uint32_t end = start + 1;
    while (end < count && ranks[end].prefix == ranks[start].prefix) end++;
    return end;
}

static inline void prefetch_key(const nexa_skiplist *list, uint32_t offset) {
    __builtin_prefetch(node_at(list, offset));
    __builtin_prefetch((const char *)node_at(list, offset) + 56);
}

/* Sorts entries with one prefix by the 8 bytes after what all their keys share, and then by entry. */
static void sort_equals(const nexa_skiplist *list, rank *ranks, rank *spare, uint32_t count) {
    const uint64_t prefix = ranks[0].prefix;
    const node *first = node_at(list, ranks[0].offset);
    size_t shared = first->key_len;
    for (uint32_t i = 1; i < count; i++) {
        if (i + PREFETCH_COUNT < count) prefetch_key(list, ranks[i + PREFETCH_COUNT].offset);
        const node *node = node_at(list, ranks[i].offset);
        shared = nexa_common_prefix(first->bytes, shared, node->bytes, node->key_len);
    }
    for (uint32_t i = 0; i < count; i++) {
        if (i + PREFETCH_COUNT < count) prefetch_key(list, ranks[i + PREFETCH_COUNT].offset);
        const node *node = node_at(list, ranks[i].offset);
        ranks[i].prefix = nexa_load_be64_padded(node->bytes + shared, node->key_len - shared);
    }
    sort_by_prefix(ranks, spare, count);
    for (uint32_t start = 0, end; start < count; start = end) {
        end = end_of_equals(ranks, start, count);
        sort_by_entry(list, ranks + start, spare, end - start);
    }
    for (uint32_t i = 0; i < count; i++) ranks[i].prefix = prefix;
}

static void sort_ranks(const nexa_skiplist *list, rank *ranks, rank *spare, uint32_t count) {
    sort_by_prefix(ranks, spare, count);
    for (uint32_t start = 0, end, fetched = 0; start < count; start = end) {
        end = end_of_equals(ranks, start, count);
        if (end - start == 1) continue;
        for (fetched = fetched > start ? fetched : start; fetched < count && fetched < start + 3 * PREFETCH_COUNT; fetched++) {
            const uint64_t prefix = ranks[fetched].prefix;
            if ((fetched > 0 && ranks[fetched - 1].prefix == prefix) || (fetched + 1 < count && ranks[fetched + 1].prefix == prefix))
                prefetch_key(list, ranks[fetched].offset);
        }
        sort_equals(list, ranks + start, spare, end - start);
    }
}

/* MARK: building */

static inline uint32_t next_in_arena(const nexa_skiplist *list, uint32_t offset) {
    const node *node = node_at(list, offset);
    return offset + (uint32_t)node_byte_count(node->key_len, node->value_len);
}

static void build_leaves(nexa_skiplist *list, const rank *ranks, uint32_t count) {
    uint32_t last[LEAF_HEIGHT_MAX], tallest = 1;
    for (unsigned level = 0; level < LEAF_HEIGHT_MAX; level++) last[level] = list->head;
    for (uint32_t start = 0; start < count; start += LEAF_ENTRY_COUNT) {
        const uint32_t offset = start == 0 ? list->head : nexa_skiplist_take_leaf(list);
        const uint32_t size = count - start < LEAF_ENTRY_COUNT ? count - start : LEAF_ENTRY_COUNT;
        leaf *leaf = leaf_at(list, offset);
        for (uint32_t i = 0; i < size; i++) set_entry(leaf, i, ranks[start + i].prefix, ranks[start + i].offset);
        atomic_store_explicit(&leaf->count, size, memory_order_relaxed);
        if (start == 0) continue;
        leaf->low = ranks[start].offset;
        leaf->low_prefix = ranks[start].prefix;
        leaf->height = random_height(list, offset);
        if (leaf->height > tallest) tallest = leaf->height;
        for (unsigned level = 0; level < leaf->height; level++) {
            atomic_store_explicit(&leaf_at(list, last[level])->next[level], offset, memory_order_relaxed);
            last[level] = offset;
        }
    }
    atomic_store_explicit(&list->height, tallest, memory_order_relaxed);
}

/* No other thread inserts or reads leaves. */
static void order_all(nexa_skiplist *list) {
    const uint32_t count = (uint32_t)atomic_load_explicit(&list->entry_count, memory_order_relaxed);
    uint32_t sample[RECENT_COUNT_MAX], offset = FIRST_NODE_OFFSET;
    if (count < RECENT_COUNT_MAX) {
        for (uint32_t i = 0; i < count; i++, offset = next_in_arena(list, offset)) link_now(list, offset);
        return;
    }
    for (uint32_t i = 0; i < RECENT_COUNT_MAX; i++, offset = next_in_arena(list, offset)) sample[i] = offset;
    nexa_skiplist_learn_common(list, sample, RECENT_COUNT_MAX, 1);
    rank *ranks = (rank *)((uint8_t *)list + ((list->head - (size_t)count * LEAF_SHARE_BYTE_COUNT + 3) & ~(size_t)3));
    offset = FIRST_NODE_OFFSET;
    size_t fetched = offset;
    for (uint32_t i = 0; i < count; i++, offset = next_in_arena(list, offset)) {
        /* The offset of an entry depends on the one before, so all lines in between are fetched. */
        if (fetched < offset) fetched = offset;
        for (; fetched < (size_t)offset + SCAN_AHEAD_BYTE_COUNT && fetched < list->capacity; fetched += 64)
            __builtin_prefetch((const char *)list + fetched);
        const node *node = node_at(list, offset);
        ranks[i] = (rank){.prefix = list_prefix(list, 1, node->bytes, node->key_len), .offset = offset};
    }
    sort_ranks(list, ranks, ranks + count, count);
    build_leaves(list, ranks, count);
}

/* MARK: the state */

void nexa_skiplist_defer_order(nexa_skiplist *list) {
    if (atomic_load_explicit(&list->entry_count, memory_order_relaxed) == 0)
        atomic_store_explicit(&list->deferral, DEFERS, memory_order_release);
}

bool nexa_skiplist_is_deferring(const nexa_skiplist *list) { return is_deferring(list); }

void nexa_skiplist_order(nexa_skiplist *list) {
    pthread_mutex_lock(&list->sorting);
    if (is_deferring(list)) {
        atomic_fetch_or_explicit(&list->deferral, SORTS, memory_order_acq_rel);
        unsigned spins = 0;
        while (atomic_load_explicit(&list->deferral, memory_order_acquire) != (DEFERS | SORTS)) pause_briefly(&spins);
        order_all(list);
        atomic_fetch_and_explicit(&list->deferral, ~(uint32_t)(DEFERS | SORTS), memory_order_release);
    }
    pthread_mutex_unlock(&list->sorting);
}

bool nexa_skiplist_begin_deferred(nexa_skiplist *list) {
    if ((atomic_fetch_add_explicit(&list->deferral, 1, memory_order_acq_rel) & (DEFERS | SORTS)) == DEFERS) return true;
    end_deferred(list);
    nexa_skiplist_order(list);
    return false;
}

bool nexa_skiplist_is_bulk_loaded(const nexa_skiplist *list) {
    const uint64_t count = atomic_load_explicit(&list->entry_count, memory_order_relaxed);
    return atomic_load_explicit(&list->bulk_count, memory_order_relaxed) > count / 4 * 3 &&
           atomic_load_explicit(&list->count_at_walk, memory_order_relaxed) < count / 2;
}
