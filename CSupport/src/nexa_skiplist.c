/* The arena skiplist of nexa_skiplist.h: its life, the search, inserts and cursors. */
#include "nexa_skiplist_parts.h"

#include "nexa_hash.h"

#include <stdlib.h>
#include <sys/mman.h>

enum { HUGE_PAGES_FROM = 4 << 20 };

/* A slot for each 128 bytes of arena: enough for entries of about that size and more, and 1/16 of the arena's memory. */
static uint64_t slot_count_for(size_t capacity) {
    uint64_t count = 1024;
    while (count < capacity / 128) count *= 2;
    return count;
}

/* The slots, and behind them the list of recent entries. */
static size_t table_byte_count_for(uint64_t slot_count) {
    return slot_count * sizeof(uint64_t) + RECENT_COUNT_MAX * sizeof(uint32_t);
}

/* How many leaves the list of leaves has room for: as many as fit into the arena half full, with entries of 16 bytes of key and
 * value. */
static uint32_t leaf_capacity_for(size_t capacity) {
    return (uint32_t)(capacity / (sizeof(leaf) + LEAF_ENTRY_COUNT / 2 * (NODE_HEADER_BYTE_COUNT + 16))) + 2;
}

size_t nexa_skiplist_side_byte_count(const nexa_skiplist *list) {
    return table_byte_count_for(list->slot_mask + 1) + list->leaf_capacity * sizeof(item);
}

/* MARK: memory */

/* Room for `count` entries, or NIL. Their share of the leaves is reserved with them, so that there is always room for the leaves
 * that they may need later. They are counted before `used` is read: when two threads do this at once, the later one counts the
 * entries of both. */
static uint32_t take_nodes(nexa_skiplist *list, size_t count, size_t byte_count) {
    atomic_fetch_add(&list->entry_count, count);
    uint64_t used = atomic_load(&list->used);
    do {
        size_t leaf_bytes = sizeof(leaf) + atomic_load(&list->entry_count) * LEAF_SHARE_BYTE_COUNT;
        if (nodes_end(used) + byte_count + leaf_bytes > list->capacity) {
            atomic_fetch_sub(&list->entry_count, count);
            return NIL;
        }
    } while (!atomic_compare_exchange_weak(&list->used, &used, used + ((uint64_t)(byte_count / 8) << 32)));
    return (uint32_t)nodes_end(used);
}

uint32_t nexa_skiplist_take_leaf(nexa_skiplist *list) {
    uint64_t before = atomic_fetch_add(&list->used, 1);
    uint32_t offset = (uint32_t)(leaves_start(list, before) - sizeof(leaf));
    NEXA_INVARIANT(offset >= nodes_end(before), "a new leaf overwrites no entry of the memtable");
    memset((void *)leaf_at(list, offset), 0, sizeof(leaf));
    return offset;
}

nexa_status nexa_skiplist_create(size_t capacity, nexa_skiplist **result) {
    capacity &= ~(size_t)63;
    if (capacity < sizeof(nexa_skiplist) + sizeof(leaf) || capacity > UINT32_MAX) return NEXA_TOO_LARGE;
    void *memory = mmap(NULL, capacity, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (memory == MAP_FAILED) return NEXA_NO_MEMORY;
    if (capacity >= HUGE_PAGES_FROM) madvise(memory, capacity, MADV_HUGEPAGE);
    uint64_t slot_count = slot_count_for(capacity);
    uint32_t leaf_capacity = leaf_capacity_for(capacity);
    size_t table_byte_count = table_byte_count_for(slot_count) + leaf_capacity * sizeof(item);
    void *slots = mmap(NULL, table_byte_count, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (slots == MAP_FAILED) {
        munmap(memory, capacity);
        return NEXA_NO_MEMORY;
    }
    if (table_byte_count >= HUGE_PAGES_FROM) madvise(slots, table_byte_count, MADV_HUGEPAGE);
    nexa_skiplist *list = memory;
    list->capacity = capacity;
    list->slots = slots;
    list->slot_mask = slot_count - 1;
    list->recent = (_Atomic uint32_t *)(list->slots + slot_count);
    list->leaves = (item *)(list->recent + RECENT_COUNT_MAX);
    list->leaf_capacity = leaf_capacity;
    list->seed = (uint64_t)(uintptr_t)memory;
    list->populated_start = capacity;
    pthread_mutex_init(&list->sorting, NULL);
    nexa_skiplist_reset(list);
    *result = list;
    return NEXA_OK;
}

void nexa_skiplist_reset(nexa_skiplist *list) {
    if (atomic_load_explicit(&list->slots_taken, memory_order_relaxed) > 0)
        memset((void *)list->slots, 0, table_byte_count_for(list->slot_mask + 1));
    atomic_store_explicit(&list->slots_taken, 0, memory_order_relaxed);
    atomic_store_explicit(&list->has_unindexed, false, memory_order_relaxed);
    atomic_store_explicit(&list->recent_count, 0, memory_order_relaxed);
    atomic_store_explicit(&list->is_settling, false, memory_order_relaxed);
    list->leaf_count = 0;
    atomic_store_explicit(&list->entry_count, 0, memory_order_relaxed);
    atomic_store_explicit(&list->has_common, 0, memory_order_relaxed);
    atomic_store_explicit(&list->deferral, 0, memory_order_relaxed);
    atomic_store_explicit(&list->bulk_count, 0, memory_order_relaxed);
    atomic_store_explicit(&list->count_at_walk, 0, memory_order_relaxed);
    list->stem_count = 0;
    uint64_t first = FIRST_NODE_OFFSET / 8;
    atomic_store_explicit(&list->used, first << 32, memory_order_relaxed);
    list->head = nexa_skiplist_take_leaf(list);
    leaf_at(list, list->head)->height = LEAF_HEIGHT_MAX;
    atomic_store_explicit(&list->height, 1, memory_order_release);
}

void nexa_skiplist_destroy(nexa_skiplist *list) {
    if (!list) return;
    pthread_mutex_destroy(&list->sorting);
    munmap((void *)list->slots, nexa_skiplist_side_byte_count(list));
    munmap(list, list->capacity);
}

size_t nexa_skiplist_capacity(const nexa_skiplist *list) { return list->capacity; }

size_t nexa_skiplist_byte_count(const nexa_skiplist *list) {
    uint64_t entry_count = atomic_load_explicit(&list->entry_count, memory_order_relaxed);
    uint64_t used = atomic_load_explicit(&list->used, memory_order_relaxed);
    return nodes_end(used) + sizeof(leaf) + entry_count * LEAF_SHARE_BYTE_COUNT;
}

uint64_t nexa_skiplist_entry_count(const nexa_skiplist *list) {
    return atomic_load_explicit(&list->entry_count, memory_order_relaxed);
}

size_t nexa_skiplist_insert_max(size_t key_len, size_t value_len) {
    return node_byte_count(key_len, value_len) + LEAF_SHARE_BYTE_COUNT;
}

/* MARK: searching */

uint32_t nexa_skiplist_find_leaf(const nexa_skiplist *list, const target *target) {
    uint32_t at = list->head, bound = NIL;
    for (unsigned level = atomic_load_explicit(&list->height, memory_order_acquire); level-- > 0;) {
        uint32_t next = next_leaf(leaf_at(list, at), level);
        while (next != bound && next != NIL && begins_below(list, leaf_at(list, next), target)) {
            at = next;
            next = next_leaf(leaf_at(list, at), level);
        }
        bound = next;
    }
    return at;
}

/* The place of the first of the leaf's `count` entries that is not below the target. Called under the lock, or between begin and
 * end of a read: then the result may be wrong and is thrown away, but every offset that is followed here is that of an entry. */
static uint32_t lower_bound(const nexa_skiplist *list, const leaf *leaf, uint32_t count, const target *target) {
    uint32_t low = 0, high = count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        uint64_t prefix = atomic_load_explicit(&leaf->prefix[middle], memory_order_relaxed);
        bool is_below = prefix < target->prefix;
        if (prefix == target->prefix) {
            uint32_t entry = atomic_load_explicit(&leaf->entry[middle], memory_order_acquire);
            is_below = entry != NIL && is_node_below(list, entry, target);
        }
        if (is_below) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* A place in a leaf, as it was at one moment. */
typedef struct place {
    uint32_t leaf;
    uint32_t version;
    uint32_t index;
    uint32_t count;
    /* The entry there; NIL behind the leaf's last. */
    uint32_t entry;
} place;

/* Finds the target's place in this leaf, and looks at no other leaf. False: the target is outdated. */
static bool read_leaf(const nexa_skiplist *list, uint32_t offset, const target *target, place *place) {
    const leaf *leaf = leaf_at(list, offset);
    do {
        place->leaf = offset;
        place->version = leaf_begin_read(leaf);
        if (is_outdated(list, target)) return false;
        place->count = atomic_load_explicit(&leaf->count, memory_order_relaxed);
        place->index = lower_bound(list, leaf, place->count, target);
        place->entry = place->index < place->count
                           ? atomic_load_explicit(&leaf->entry[place->index], memory_order_acquire)
                           : NIL;
    } while (!leaf_end_read(leaf, place->version));
    return true;
}

/* Finds the first entry at or behind the target, in this leaf, which begins below the target, or in those to its right. False:
 * the target is outdated. */
static bool read_rightwards(const nexa_skiplist *list, uint32_t offset, const target *target, place *place) {
    while (offset != NIL) {
        if (!read_leaf(list, offset, target, place)) return false;
        if (place->entry != NIL) return true;
        offset = next_leaf(leaf_at(list, offset), 0);
    }
    return true;
}

static void locate(const nexa_skiplist *list, const uint8_t *key, size_t key_len, uint64_t lsn, place *place) {
    nexa_skiplist_settle(list);
    for (;;) {
        target target = make_target(list, key, key_len, lsn);
        if (read_rightwards(list, nexa_skiplist_find_leaf(list, &target), &target, place)) return;
    }
}

uint32_t nexa_skiplist_search(const nexa_skiplist *list, const uint8_t *key, size_t key_len, uint64_t lsn) {
    place place;
    locate(list, key, key_len, lsn, &place);
    return place.entry;
}

/* MARK: inserting */

/* Locks the leaf that the target belongs to, `offset` or one to the right of it, and finds its place there; false: the target is
 * outdated, nothing is locked. */
static bool lock_place(nexa_skiplist *list, uint32_t offset, const target *target, place *place) {
    place->leaf = offset;
    for (;;) {
        leaf *leaf = leaf_at(list, place->leaf);
        leaf_lock(leaf);
        if (is_outdated(list, target)) {
            leaf_unlock(leaf);
            return false;
        }
        place->count = atomic_load_explicit(&leaf->count, memory_order_relaxed);
        place->index = lower_bound(list, leaf, place->count, target);
        uint32_t right = next_leaf(leaf, 0);
        if (place->index < place->count || right == NIL || !begins_below(list, leaf_at(list, right), target)) return true;
        leaf_unlock(leaf);
        place->leaf = right;
    }
}

/* The length of the longest beginning that seven of eight entries share with the one in their middle. */
static size_t common_len(const nexa_skiplist *list, const uint32_t *entries, uint32_t count) {
    uint32_t shared[STEM_BYTE_COUNT_MAX + 1] = {0}, sharing = 0;
    const node *middle = node_at(list, entries[count / 2]);
    for (uint32_t i = 0; i < count; i++) {
        const node *node = node_at(list, entries[i]);
        size_t len = nexa_common_prefix(middle->bytes, middle->key_len, node->bytes, node->key_len);
        shared[len < STEM_BYTE_COUNT_MAX ? len : STEM_BYTE_COUNT_MAX]++;
    }
    for (size_t len = STEM_BYTE_COUNT_MAX; len > 0; len--) {
        sharing += shared[len];
        if (sharing >= count - count / 8) return len;
    }
    return 0;
}

static void add_stem(nexa_skiplist *list, const uint32_t *entries, uint32_t count, size_t len_min, size_t margin) {
    size_t len = common_len(list, entries, count);
    len = len > margin + len_min ? len - margin : len_min;
    if (len == 0) return;
    stem *stem = &list->stems[list->stem_count++];
    stem->len = (uint32_t)len;
    memcpy(stem->bytes, node_at(list, entries[count / 2])->bytes, len);
    stem->word = nexa_load_be64_padded(stem->bytes, len);
    stem->mask = len < 8 ? ~(UINT64_MAX >> 8 * len) : UINT64_MAX;
}

/* Keys of one collection or index begin with the same bytes, and no other keys begin with these. */
enum { SPACE_BYTE_COUNT = 4 };

static int compare_spaces(const void *a, const void *b) { return memcmp(a, b, SPACE_BYTE_COUNT); }

/* Adds a stem for each space (the first four bytes of keys) that has at least a sixteenth of the sample, or one for the whole
 * sample when no space has. */
static void find_stems(nexa_skiplist *list, const uint32_t *sample, uint32_t count, size_t margin) {
    uint8_t spaces[RECENT_COUNT_MAX][SPACE_BYTE_COUNT];
    uint32_t members[RECENT_COUNT_MAX], space_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        const node *const node = node_at(list, sample[i]);
        if (node->key_len >= SPACE_BYTE_COUNT) memcpy(spaces[space_count++], node->bytes, SPACE_BYTE_COUNT);
    }
    qsort(spaces, space_count, SPACE_BYTE_COUNT, compare_spaces);
    for (uint32_t start = 0, end; start < space_count && list->stem_count < STEM_COUNT_MAX; start = end) {
        end = start + 1;
        while (end < space_count && compare_spaces(spaces[start], spaces[end]) == 0) end++;
        if (end - start < count / 16) continue;
        uint32_t member_count = 0;
        for (uint32_t i = 0; i < count; i++) {
            const node *const node = node_at(list, sample[i]);
            if (node->key_len >= SPACE_BYTE_COUNT && compare_spaces(node->bytes, spaces[start]) == 0)
                members[member_count++] = sample[i];
        }
        add_stem(list, members, member_count, SPACE_BYTE_COUNT, margin);
    }
    if (list->stem_count == 0) add_stem(list, sample, count, 0, margin);
}

void nexa_skiplist_learn_common(nexa_skiplist *list, const uint32_t *sample, uint32_t count, size_t margin) {
    leaf *only = leaf_at(list, list->head);
    find_stems(list, sample, count, margin);
    atomic_store_explicit(&list->has_common, 1, memory_order_release);
    uint32_t entry_count = atomic_load_explicit(&only->count, memory_order_relaxed);
    for (uint32_t i = 0; i < entry_count; i++) {
        uint32_t entry = atomic_load_explicit(&only->entry[i], memory_order_relaxed);
        set_entry(only, i, list_prefix(list, 1, node_at(list, entry)->bytes, node_at(list, entry)->key_len), entry);
    }
}

/* Gives the upper entries of a full, locked leaf to a new right neighbour, none of them when the target goes behind the last
 * entry of the list. Afterwards `place` is the target's place in one of the two, and only that leaf is locked. Returns the new
 * leaf, which is not linked on the upper levels yet. */
static uint32_t split(nexa_skiplist *list, place *place, target *target) {
    uint32_t right = nexa_skiplist_take_leaf(list);
    leaf *old = leaf_at(list, place->leaf), *new = leaf_at(list, right);
    if (!target->has_common) {
        uint32_t sample[LEAF_ENTRY_COUNT];
        for (uint32_t i = 0; i < LEAF_ENTRY_COUNT; i++) sample[i] = atomic_load_explicit(&old->entry[i], memory_order_relaxed);
        nexa_skiplist_learn_common(list, sample, LEAF_ENTRY_COUNT, 2);
        *target = target_of(list, target->offset);
    }
    bool is_append = next_leaf(old, 0) == NIL && place->index == LEAF_ENTRY_COUNT;
    uint32_t kept = is_append ? LEAF_ENTRY_COUNT : LEAF_ENTRY_COUNT / 2;
    for (uint32_t i = kept; i < LEAF_ENTRY_COUNT; i++)
        set_entry(new, i - kept, atomic_load_explicit(&old->prefix[i], memory_order_relaxed),
                  atomic_load_explicit(&old->entry[i], memory_order_relaxed));
    new->low = is_append ? target->offset : atomic_load_explicit(&old->entry[kept], memory_order_relaxed);
    new->low_prefix = is_append ? target->prefix : atomic_load_explicit(&old->prefix[kept], memory_order_relaxed);
    new->height = random_height(list, right);
    atomic_store_explicit(&new->count, LEAF_ENTRY_COUNT - kept, memory_order_relaxed);
    atomic_store_explicit(&new->next[0], next_leaf(old, 0), memory_order_relaxed);
    bool goes_right = is_append || place->index > kept;
    if (goes_right) leaf_lock(new);
    atomic_store_explicit(&old->next[0], right, memory_order_release);
    atomic_store_explicit(&old->count, kept, memory_order_relaxed);
    place->count = kept;
    if (goes_right) {
        leaf_unlock(old);
        place->leaf = right;
        place->index -= kept;
        place->count = LEAF_ENTRY_COUNT - kept;
    }
    return right;
}

/* Links a new leaf on the levels above the lowest; until then searches find it from its left neighbour. */
static void link_towers(nexa_skiplist *list, uint32_t offset) {
    leaf *added = leaf_at(list, offset);
    target target = target_of(list, added->low);
    uint32_t tallest = atomic_load_explicit(&list->height, memory_order_relaxed);
    while (added->height > tallest && !atomic_compare_exchange_weak_explicit(&list->height, &tallest, added->height,
                                                                             memory_order_acq_rel, memory_order_relaxed)) {
    }
    uint32_t at = list->head;
    for (unsigned level = LEAF_HEIGHT_MAX; level-- > 1;) {
        for (;;) {
            uint32_t next = next_leaf(leaf_at(list, at), level);
            if (next != NIL && begins_below(list, leaf_at(list, next), &target)) {
                at = next;
                continue;
            }
            if (level >= added->height) break;
            atomic_store_explicit(&added->next[level], next, memory_order_relaxed);
            if (atomic_compare_exchange_strong_explicit(&leaf_at(list, at)->next[level], &next, offset, memory_order_acq_rel,
                                                        memory_order_relaxed))
                break;
        }
    }
}

uint32_t nexa_skiplist_link(nexa_skiplist *list, uint32_t start, target target) {
    place place;
    while (!lock_place(list, start, &target, &place)) target = target_of(list, target.offset);
    uint32_t fresh = place.count == LEAF_ENTRY_COUNT ? split(list, &place, &target) : NIL;
    leaf *leaf = leaf_at(list, place.leaf);
    for (uint32_t i = place.count; i > place.index; i--)
        set_entry(leaf, i, atomic_load_explicit(&leaf->prefix[i - 1], memory_order_relaxed),
                  atomic_load_explicit(&leaf->entry[i - 1], memory_order_relaxed));
    set_entry(leaf, place.index, target.prefix, target.offset);
    atomic_store_explicit(&leaf->count, place.count + 1, memory_order_relaxed);
    leaf_unlock(leaf);
    if (fresh != NIL && leaf_at(list, fresh)->height > 1) link_towers(list, fresh);
    return fresh;
}

/* Inlined, so that a single insert has no loops. All hash table lines are requested before the first
 * entry is copied. */
static inline __attribute__((always_inline)) nexa_status insert_run(nexa_skiplist *list, const nexa_entry *entries, size_t count) {
    uint64_t hashes[NEXA_SKIPLIST_RUN_MAX];
    size_t byte_count = 0;
    for (size_t i = 0; i < count; i++) {
        const nexa_entry *entry = &entries[i];
        if (entry->key_len > NEXA_KEY_BYTE_COUNT_MAX || entry->lsn > NEXA_LSN_MAX) return NEXA_TOO_LARGE;
        byte_count += node_byte_count(entry->key_len, entry->value_len);
        const bool walked = is_walked(entry->key, entry->key_len);
        hashes[i] = walked ? 0 : nexa_xxh3(entry->key, entry->key_len, 0);
        if (!walked) __builtin_prefetch((const void *)&list->slots[hashes[i] & list->slot_mask], 1);
    }
    const bool defers = is_deferring(list) && nexa_skiplist_begin_deferred(list);
    const uint32_t first = take_nodes(list, count, byte_count);
    uint32_t offset = first;
    for (size_t i = 0; first != NIL && i < count; i++) {
        const nexa_entry *entry = &entries[i];
        node *added = node_at(list, offset);
        added->lsn = entry->lsn;
        added->value_len = entry->value_len;
        added->key_len = (uint16_t)entry->key_len;
        added->kind = entry->kind;
        added->unused = 0;
        atomic_store_explicit(&added->older, NIL, memory_order_relaxed);
        if (entry->key_len > 0) memcpy(added->bytes, entry->key, entry->key_len);
        if (entry->value_len > 0) memcpy(added->bytes + entry->key_len, entry->value, entry->value_len);
        offset += (uint32_t)node_byte_count(entry->key_len, entry->value_len);
    }
    offset = first;
    for (size_t i = 0; first != NIL && i < count; i++) {
        const nexa_entry *entry = &entries[i];
        if (!is_walked(entry->key, entry->key_len)) nexa_skiplist_index(list, offset, entry->key, entry->key_len, hashes[i]);
        if (!defers) nexa_skiplist_link_soon(list, offset);
        offset += (uint32_t)node_byte_count(entry->key_len, entry->value_len);
    }
    if (defers) end_deferred(list);
    return first == NIL ? NEXA_FULL : NEXA_OK;
}

nexa_status nexa_skiplist_insert(nexa_skiplist *list, const uint8_t *key, size_t key_len, uint64_t lsn, uint8_t kind,
                                 const uint8_t *value, size_t value_len) {
    if (key_len > NEXA_KEY_BYTE_COUNT_MAX || value_len > UINT32_MAX) return NEXA_TOO_LARGE;
    const nexa_entry entry = {
        .key = key, .value = value, .key_len = (uint32_t)key_len, .value_len = (uint32_t)value_len, .lsn = lsn, .kind = kind};
    return insert_run(list, &entry, 1);
}

nexa_status nexa_skiplist_insert_run(nexa_skiplist *list, const nexa_entry *entries, size_t count) {
    if (count > NEXA_SKIPLIST_RUN_MAX) return NEXA_TOO_LARGE;
    if (count == NEXA_SKIPLIST_RUN_MAX) atomic_fetch_add_explicit(&list->bulk_count, count, memory_order_relaxed);
    return insert_run(list, entries, count);
}

/* MARK: walking */

static void stand_on(nexa_skiplist_cursor *cursor, const place *place) {
    cursor->leaf = place->leaf;
    cursor->version = place->version;
    cursor->index = place->index;
    cursor->node = place->entry;
    cursor->entry.valid = place->entry != NIL;
    if (place->entry != NIL) describe(node_at(cursor->list, place->entry), &cursor->entry);
}

/* The entry at `index` of a leaf; behind its end the first of the leaves to its right. */
static void stand_at(nexa_skiplist_cursor *cursor, uint32_t offset, uint32_t index) {
    place place = {.entry = NIL};
    for (; offset != NIL; index = 0, offset = next_leaf(leaf_at(cursor->list, offset), 0)) {
        const leaf *leaf = leaf_at(cursor->list, offset);
        place.leaf = offset;
        place.index = index;
        do {
            place.version = leaf_begin_read(leaf);
            place.count = atomic_load_explicit(&leaf->count, memory_order_relaxed);
            place.entry = index < place.count ? atomic_load_explicit(&leaf->entry[index], memory_order_acquire) : NIL;
        } while (!leaf_end_read(leaf, place.version));
        if (place.entry != NIL) break;
    }
    stand_on(cursor, &place);
}

/* Finds the cursor's entry again after its leaf has changed: further right, in this leaf or a newer one. */
static void find_again(nexa_skiplist_cursor *cursor) {
    for (;;) {
        const leaf *leaf = leaf_at(cursor->list, cursor->leaf);
        uint32_t version = leaf_begin_read(leaf);
        uint32_t count = atomic_load_explicit(&leaf->count, memory_order_relaxed), index = 0;
        while (index < count && atomic_load_explicit(&leaf->entry[index], memory_order_acquire) != cursor->node) index++;
        if (!leaf_end_read(leaf, version)) continue;
        cursor->version = version;
        cursor->index = index;
        if (index < count) return;
        cursor->leaf = next_leaf(leaf, 0);
    }
}

void nexa_skiplist_cursor_first(nexa_skiplist_cursor *cursor) {
    nexa_skiplist_settle(cursor->list);
    stand_at(cursor, cursor->list->head, 0);
}

void nexa_skiplist_cursor_seek(nexa_skiplist_cursor *cursor, const uint8_t *key, size_t key_len, uint64_t lsn) {
    place place;
    locate(cursor->list, key, key_len, lsn, &place);
    stand_on(cursor, &place);
}

enum { PREFETCH_DISTANCE = 6 };

/* Entries lie in the order of their inserts, not in that of their keys: prefetches one that the walk
 * will reach soon, on the assumption that it is as large as the current one. */
static inline void prefetch_entry(const nexa_skiplist_cursor *cursor, const leaf *at, uint32_t index) {
    enum { BYTE_COUNT_MAX = 512 };
    /* A stale offset is harmless: it is not followed. */
    const char *bytes = (const char *)node_at(cursor->list, atomic_load_explicit(&at->entry[index], memory_order_relaxed));
    size_t byte_count = node_byte_count(cursor->entry.key_len, cursor->entry.value_len);
    if (byte_count > BYTE_COUNT_MAX) byte_count = BYTE_COUNT_MAX;
    for (size_t done = 0; done < byte_count; done += 64) __builtin_prefetch(bytes + done);
    __builtin_prefetch(bytes + byte_count - 1);
}

static inline void prefetch_ahead(const nexa_skiplist_cursor *cursor, const leaf *at, uint32_t count, uint32_t right) {
    enum { LEAF_DISTANCE = 24 };
    /* Small entries are passed faster. */
    uint32_t index = cursor->index + (cursor->entry.value_len < 32 ? 2 : 1) * PREFETCH_DISTANCE;
    if (right != NIL && cursor->index + LEAF_DISTANCE == count) {
        __builtin_prefetch(leaf_at(cursor->list, right));
        for (unsigned i = 0; i < LEAF_ENTRY_COUNT; i += 16) __builtin_prefetch((const void *)&leaf_at(cursor->list, right)->entry[i]);
    }
    if (index >= count) {
        if (right == NIL) return;
        at = leaf_at(cursor->list, right);
        index = (index - count) % LEAF_ENTRY_COUNT;
    }
    prefetch_entry(cursor, at, index);
}

void nexa_skiplist_cursor_next(nexa_skiplist_cursor *cursor) {
    for (;;) {
        const leaf *leaf = leaf_at(cursor->list, cursor->leaf);
        if (atomic_load_explicit(&leaf->version, memory_order_acquire) != cursor->version) {
            find_again(cursor);
            leaf = leaf_at(cursor->list, cursor->leaf);
        }
        place place = {.leaf = cursor->leaf, .version = cursor->version, .index = cursor->index + 1, .entry = NIL};
        uint32_t count = atomic_load_explicit(&leaf->count, memory_order_relaxed);
        uint32_t right = next_leaf(leaf, 0);
        if (place.index < count) place.entry = atomic_load_explicit(&leaf->entry[place.index], memory_order_acquire);
        prefetch_ahead(cursor, leaf, count, right);
        if (!leaf_end_read(leaf, cursor->version)) continue;
        if (place.entry != NIL) {
            stand_on(cursor, &place);
        } else {
            stand_at(cursor, right, 0);
        }
        return;
    }
}

/* Moves a place that is not the first of its leaf back by one. False: the leaf has changed. */
static bool step_back(const nexa_skiplist *list, place *place) {
    const leaf *leaf = leaf_at(list, place->leaf);
    place->entry = atomic_load_explicit(&leaf->entry[--place->index], memory_order_acquire);
    return leaf_end_read(leaf, place->version);
}

/* Finds the last entry below the target. A split may have moved it to the right of the leaf that
 * the search finds. False: the target is outdated, or a leaf has changed. */
static bool read_below(const nexa_skiplist *list, const target *target, place *last) {
    *last = (place){.entry = NIL};
    for (uint32_t at = nexa_skiplist_find_leaf(list, target); at != NIL; at = next_leaf(leaf_at(list, at), 0)) {
        place found;
        if (!read_leaf(list, at, target, &found)) return false;
        if (found.index > 0) {
            *last = found;
            if (!step_back(list, last)) return false;
        }
        if (found.entry != NIL) break;
    }
    return true;
}

/* `offset` orders entries of equal key and LSN, which a batch that writes a key twice has. */
static void stand_below(nexa_skiplist_cursor *cursor, const uint8_t *key, size_t key_len, uint64_t lsn, uint32_t offset) {
    for (;;) {
        place place;
        target target = make_target(cursor->list, key, key_len, lsn);
        target.offset = offset;
        if (!read_below(cursor->list, &target, &place)) continue;
        stand_on(cursor, &place);
        return;
    }
}

void nexa_skiplist_cursor_seek_below(nexa_skiplist_cursor *cursor, const uint8_t *key, size_t key_len) {
    nexa_skiplist_settle(cursor->list);
    stand_below(cursor, key, key_len, UINT64_MAX, ANY_OFFSET);
}

void nexa_skiplist_cursor_prev(nexa_skiplist_cursor *cursor) {
    place place = {.leaf = cursor->leaf, .version = cursor->version, .index = cursor->index};
    if (place.index >= PREFETCH_DISTANCE)
        prefetch_entry(cursor, leaf_at(cursor->list, place.leaf), place.index - PREFETCH_DISTANCE);
    if (place.index > 0 && step_back(cursor->list, &place)) {
        stand_on(cursor, &place);
    } else {
        stand_below(cursor, cursor->entry.key, cursor->entry.key_len, cursor->entry.lsn, cursor->node);
    }
}
