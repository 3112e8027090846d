/* Estimates from the leaves alone, without a walk over the entries. */
#include "nexa_skiplist_parts.h"

uint64_t nexa_skiplist_estimate(
    const nexa_skiplist *list, const uint8_t *lower, size_t lower_len, const uint8_t *upper, size_t upper_len) {
    nexa_skiplist_cursor first = {.list = list}, last = {.list = list};
    nexa_skiplist_cursor_seek(&first, lower, lower_len, UINT64_MAX);
    if (!first.entry.valid || nexa_key_compare(first.entry.key, first.entry.key_len, upper, upper_len) >= 0) return 0;
    nexa_skiplist_cursor_seek(&last, upper, upper_len, UINT64_MAX);
    if (last.entry.valid && last.leaf == first.leaf) return last.index > first.index ? last.index - first.index : 1;
    const target target = make_target(list, upper, upper_len, UINT64_MAX);
    /* A leaf is half full after ascending inserts and fuller after random ones, so the leaves on
     * the way are a sample of their sizes. */
    uint64_t leaves = 0, sampled_leaves = 0, sampled_entries = 0;
    uint32_t at = first.leaf;
    for (;;) {
        /* The furthest link that does not lead beyond the end: one of level n passes 4^n leaves on average, but may
         * pass a single one. So it is taken only when 16 times as many were counted, and short ranges are counted by leaf. */
        const leaf *leaf = leaf_at(list, at);
        sampled_leaves++;
        sampled_entries += atomic_load_explicit(&leaf->count, memory_order_relaxed);
        uint32_t next = NIL;
        unsigned level = leaf->height;
        while (level > 1 && leaves < (uint64_t)4 << 2 * level) level--;
        while (level > 0) {
            next = next_leaf(leaf, --level);
            if (next != NIL && begins_below(list, leaf_at(list, next), &target)) break;
            next = NIL;
        }
        if (next == NIL) {
            const bool ends_here = last.entry.valid && last.leaf == at;
            const uint64_t end = leaves * sampled_entries / sampled_leaves
                + (ends_here ? last.index : atomic_load_explicit(&leaf->count, memory_order_relaxed));
            return end > first.index ? end - first.index : 1;
        }
        leaves += (uint64_t)1 << 2 * level;
        at = next;
    }
}

bool nexa_skiplist_after(const nexa_skiplist *list, const uint8_t *key, size_t key_len, size_t leaf_count, nexa_entry *entry) {
    nexa_skiplist_settle(list);
    target target = make_target(list, key, key_len, UINT64_MAX);
    uint32_t at = nexa_skiplist_find_leaf(list, &target);
    do {
        at = next_leaf(leaf_at(list, at), 0);
        if (at == NIL) return false;
    } while (leaf_count-- > 1);
    describe(node_at(list, leaf_at(list, at)->low), entry);
    return true;
}

bool nexa_skiplist_before(const nexa_skiplist *list, const uint8_t *key, size_t key_len, size_t leaf_count, nexa_entry *entry) {
    nexa_skiplist_settle(list);
    target target = make_target(list, key, key_len, UINT64_MAX);
    for (;;) {
        uint32_t low = leaf_at(list, nexa_skiplist_find_leaf(list, &target))->low;
        if (low == NIL) return false;
        describe(node_at(list, low), entry);
        if (leaf_count-- <= 1) return true;
        target = make_target(list, entry->key, entry->key_len, UINT64_MAX);
    }
}
