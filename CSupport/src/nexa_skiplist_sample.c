/* Random access to the entries, by leaf and slot. */
#include "nexa_skiplist_parts.h"

_Static_assert(NEXA_SKIPLIST_LEAF_SLOT_COUNT == LEAF_ENTRY_COUNT, "every entry of a leaf has a slot");

size_t nexa_skiplist_leaves(const nexa_skiplist *list, const uint8_t *lower, size_t lower_len, const uint8_t *upper,
                            size_t upper_len, uint32_t *leaves, size_t capacity) {
    nexa_skiplist_settle(list);
    size_t count = 0;
    /* The prefixes of the two targets must fit the leaves: the stems are learned once. */
    for (bool is_done = false; !is_done;) {
        const target first = make_target(list, lower, lower_len, UINT64_MAX), end = make_target(list, upper, upper_len, UINT64_MAX);
        uint32_t at = nexa_skiplist_find_leaf(list, &first);
        for (count = 0; at != NIL && count < capacity && begins_below(list, leaf_at(list, at), &end); count++) {
            leaves[count] = at;
            at = next_leaf(leaf_at(list, at), 0);
        }
        is_done = !is_outdated(list, &first);
    }
    return count;
}

bool nexa_skiplist_entry_at(const nexa_skiplist *list, uint32_t leaf_offset, uint32_t slot, nexa_entry *entry) {
    const leaf *leaf = leaf_at(list, leaf_offset);
    uint32_t version, offset;
    do {
        version = leaf_begin_read(leaf);
        bool is_used = slot < atomic_load_explicit(&leaf->count, memory_order_relaxed);
        offset = is_used ? atomic_load_explicit(&leaf->entry[slot], memory_order_acquire) : NIL;
    } while (!leaf_end_read(leaf, version));
    if (offset != NIL) describe(node_at(list, offset), entry);
    return offset != NIL;
}
