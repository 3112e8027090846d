/* How new entries get into the leaves. To insert a single entry costs a handful of cache misses for its leaf. So entries are
 * noted first, and put into their leaves by the thousand, in order: a list of all leaves shows then which ones are needed, and
 * each is prefetched in time. Point look-ups find an entry by the hash table meanwhile; a caller that needs the order calls
 * `nexa_skiplist_settle` first.
 *
 *   recent   [e | e | e | 0 | ...]   a place is given out by `recent_count`, and holds 0 until its entry is noted
 *
 * Invariant: while a thread settles, `recent_count` is at RECENT_COUNT_MAX or above, so that no place is given out. */
#include "nexa_skiplist_parts.h"

/* Entries whose leaves are fetched ahead: their lines fit into the first cache. */
enum { AHEAD_COUNT = 4, CACHE_LINE_BYTE_COUNT = 64 };
/* A few entries are far apart in the list of leaves, so the walk first takes steps of this length. */
enum { STRIDE = 64 };

/* Merge sort by prefix; equal ones stay in their order. Answers which of the two arrays holds the result. */
static item *sort_items(item *items, item *spare, uint32_t count) {
    for (uint32_t width = 1; width < count; width *= 2) {
        for (uint32_t start = 0; start < count; start += 2 * width) {
            uint32_t middle = start + width < count ? start + width : count;
            uint32_t end = middle + width < count ? middle + width : count;
            uint32_t left = start, right = middle, out = start;
            while (left < middle && right < end) {
                bool takes_right = items[right].prefix < items[left].prefix;
                spare[out++] = items[takes_right ? right : left];
                left += !takes_right;
                right += takes_right;
            }
            memcpy(spare + out, items + left, (middle - left) * sizeof(item));
            memcpy(spare + out + (middle - left), items + right, (end - right) * sizeof(item));
        }
        item *sorted = spare;
        spare = items;
        items = sorted;
    }
    return items;
}

/* Prefetches a leaf. */
static void fetch_leaf(const nexa_skiplist *list, uint32_t offset) {
    const char *leaf = (const char *)leaf_at(list, offset);
    for (size_t at = 0; at < sizeof(struct leaf); at += CACHE_LINE_BYTE_COUNT) __builtin_prefetch(leaf + at, 1);
}

/* Finds the stems in the first thousand entries, unless they are known already, because entries were inserted one by one and
 * filled a leaf. */
static void learn_common(nexa_skiplist *list, const uint32_t *entries, uint32_t count) {
    leaf *head = leaf_at(list, list->head);
    leaf_lock(head);
    if (!atomic_load_explicit(&list->has_common, memory_order_relaxed))
        nexa_skiplist_learn_common(list, entries, count, 1);
    leaf_unlock(head);
}

/* Lists the leaves that are there, for the first time. */
static void list_leaves(nexa_skiplist *list) {
    uint32_t count = 0;
    for (uint32_t at = list->head; at != NIL && count < list->leaf_capacity; at = next_leaf(leaf_at(list, at), 0))
        list->leaves[count++] = (item){.prefix = at == list->head ? 0 : leaf_at(list, at)->low_prefix, .leaf = at};
    list->leaf_count = count;
}

/* Adds new leaves to the list of them. Leaves that do not fit are left out: a search from the leaf before finds them. */
static void add_leaves(nexa_skiplist *list, item *added, uint32_t count) {
    /* An insertion sort: they are nearly in order. */
    for (uint32_t i = 1; i < count; i++) {
        item moved = added[i];
        uint32_t at = i;
        for (; at > 0 && added[at - 1].prefix > moved.prefix; at--) added[at] = added[at - 1];
        added[at] = moved;
    }
    if (count > list->leaf_capacity - list->leaf_count) count = list->leaf_capacity - list->leaf_count;
    uint32_t old = list->leaf_count, end = old + count;
    list->leaf_count = end;
    while (count > 0) {
        bool takes_old = old > 1 && list->leaves[old - 1].prefix > added[count - 1].prefix;
        list->leaves[--end] = takes_old ? list->leaves[--old] : added[--count];
    }
}

static bool is_leaf_of(const nexa_skiplist *list, uint32_t offset, const target *target) {
    if (!begins_below(list, leaf_at(list, offset), target)) return false;
    const uint32_t next = next_leaf(leaf_at(list, offset), 0);
    return next == NIL || !begins_below(list, leaf_at(list, next), target);
}

/* Both the entries and the leaves are in order, so one walk over the two lists finds where each entry goes, without reading the
 * leaves: each is prefetched some entries before it is changed. `added` has room for `count` items. */
static void link_sorted(nexa_skiplist *list, item *items, item *added, uint32_t count) {
    if (list->leaf_count == 0) list_leaves(list);
    const item *at = list->leaves, *last = at + list->leaf_count - 1;
    uint32_t added_count = 0;
    for (uint32_t i = 0; i < count + AHEAD_COUNT; i++) {
        if (i + AHEAD_COUNT < count) __builtin_prefetch(node_at(list, items[i + AHEAD_COUNT].offset));
        if (i < count) {
            while (last - at >= STRIDE && at[STRIDE].prefix < items[i].prefix) at += STRIDE;
            while (at < last && at[1].prefix < items[i].prefix) at++;
            items[i].leaf = at->leaf;
            if (at + 1 < last && at[2].prefix == items[i].prefix) {
                /* Several leaves begin with this prefix: it does not tell which one. Ascending
                 * keys, such as generated ids, mostly go to the leaf of the one before. */
                target target = target_of(list, items[i].offset);
                bool follows = i > 0 && items[i - 1].prefix == items[i].prefix && is_leaf_of(list, items[i - 1].leaf, &target);
                items[i].leaf = follows ? items[i - 1].leaf : nexa_skiplist_find_leaf(list, &target);
            }
            fetch_leaf(list, items[i].leaf);
        }
        if (i >= AHEAD_COUNT) {
            const item *due = &items[i - AHEAD_COUNT];
            uint32_t leaf = nexa_skiplist_link(list, due->leaf, target_of(list, due->offset));
            if (leaf != NIL) added[added_count++] = (item){.prefix = leaf_at(list, leaf)->low_prefix, .leaf = leaf};
        }
    }
    add_leaves(list, added, added_count);
}

/* Puts everything noted into the leaves. The caller has set `is_settling`. */
static void settle(nexa_skiplist *list) {
    uint32_t entries[RECENT_COUNT_MAX];
    item items[RECENT_COUNT_MAX], spare[RECENT_COUNT_MAX];
    uint32_t count = atomic_exchange_explicit(&list->recent_count, RECENT_COUNT_MAX, memory_order_acq_rel);
    if (count > RECENT_COUNT_MAX) count = RECENT_COUNT_MAX;
    for (uint32_t i = 0; i < count; i++) {
        unsigned spins = 0;
        while ((entries[i] = atomic_load_explicit(&list->recent[i], memory_order_acquire)) == NIL) pause_briefly(&spins);
        atomic_store_explicit(&list->recent[i], NIL, memory_order_relaxed);
    }
    if (count == RECENT_COUNT_MAX && !atomic_load_explicit(&list->has_common, memory_order_acquire))
        learn_common(list, entries, count);
    if (atomic_load_explicit(&list->has_common, memory_order_acquire)) {
        for (uint32_t i = 0; i < count; i++) {
            const node *node = node_at(list, entries[i]);
            items[i] = (item){.offset = entries[i], .prefix = list_prefix(list, 1, node->bytes, node->key_len)};
        }
        item *sorted = sort_items(items, spare, count);
        link_sorted(list, sorted, sorted == items ? spare : items, count);
    } else {
        for (uint32_t i = 0; i < count; i++) link_now(list, entries[i]);
    }
    atomic_store_explicit(&list->recent_count, 0, memory_order_release);
}

static void settle_recent(nexa_skiplist *list) {
    unsigned spins = 0;
    while (atomic_load_explicit(&list->recent_count, memory_order_acquire) > 0) {
        if (!atomic_exchange_explicit(&list->is_settling, true, memory_order_acquire)) {
            settle(list);
            atomic_store_explicit(&list->is_settling, false, memory_order_release);
            return;
        }
        pause_briefly(&spins);
    }
}

void nexa_skiplist_settle(const nexa_skiplist *constant) {
    nexa_skiplist *list = (nexa_skiplist *)(uintptr_t)constant;
    if (is_deferring(list)) nexa_skiplist_order(list);
    /* Stored rarely, so that readers of a list at rest share the line. */
    const uint64_t count = atomic_load_explicit(&list->entry_count, memory_order_relaxed);
    if (count > atomic_load_explicit(&list->count_at_walk, memory_order_relaxed) + LEAF_ENTRY_COUNT)
        atomic_store_explicit(&list->count_at_walk, count, memory_order_relaxed);
    settle_recent(list);
}

bool nexa_skiplist_has_backlog(const nexa_skiplist *list) {
    const uint32_t count = atomic_load_explicit(&list->recent_count, memory_order_relaxed);
    /* The stems are learned from a full thousand. */
    return count >= RECENT_COUNT_MAX / 4 && count < RECENT_COUNT_MAX && !is_deferring(list) &&
           atomic_load_explicit(&list->has_common, memory_order_acquire);
}

void nexa_skiplist_link_backlog(nexa_skiplist *list) {
    if (nexa_skiplist_has_backlog(list)) settle_recent(list);
}

void nexa_skiplist_link_soon(nexa_skiplist *list, uint32_t offset) {
    /* Once keys were left out of the hash table, look-ups of these search the leaves: entries then go there at once. */
    if (!atomic_load_explicit(&list->has_unindexed, memory_order_relaxed)) {
        uint32_t place = atomic_fetch_add_explicit(&list->recent_count, 1, memory_order_acq_rel);
        if (place < RECENT_COUNT_MAX) {
            atomic_store_explicit(&list->recent[place], offset, memory_order_release);
            if (place == RECENT_COUNT_MAX - 1) settle_recent(list);
            return;
        }
    }
    link_now(list, offset);
}
