/* What the files of the arena skiplist share: the shapes in memory (drawn in nexa_skiplist.h) and how a leaf is read and
 * locked. */
#ifndef NEXA_SKIPLIST_PARTS_H
#define NEXA_SKIPLIST_PARTS_H

#include "nexa_assert.h"
#include "nexa_skiplist.h"

#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>

/* Offset 0 holds the list itself, so it can mean "nothing". */
enum { NIL = 0, LEAF_ENTRY_COUNT = 64, LEAF_HEIGHT_MAX = 8 };

/* Stems are beginnings of keys that are left out of prefixes: how many there are at most, and how many bytes one has at most. */
enum { STEM_COUNT_MAX = 15, STEM_BYTE_COUNT_MAX = 60 };

/* Entries that wait for their place in the leaves, at most: see nexa_skiplist_recent.c. */
enum { RECENT_COUNT_MAX = 1024 };

typedef struct node {
    uint64_t lsn;
    uint32_t value_len;
    uint16_t key_len;
    uint8_t kind;
    uint8_t unused;
    /* The next older entry of the key, where the hash table knows the key. */
    _Atomic uint32_t older;
    uint8_t bytes[];
} node;

typedef struct leaf {
    /* Odd while a thread changes the leaf. */
    _Atomic uint32_t version;
    _Atomic uint32_t count;
    /* No entry of the leaf comes before this one. NIL in the head, which has no lower bound. */
    uint32_t low;
    uint32_t height;
    uint64_t low_prefix;
    _Atomic uint32_t next[LEAF_HEIGHT_MAX];
    uint8_t unused[8];
    _Atomic uint64_t prefix[LEAF_ENTRY_COUNT];
    _Atomic uint32_t entry[LEAF_ENTRY_COUNT];
} leaf;

_Static_assert(offsetof(leaf, prefix) == 64, "a search reads one cache line of a leaf");
_Static_assert(sizeof(leaf) == 832 && sizeof(leaf) % 64 == 0, "leaves lie on cache lines");

enum { NODE_HEADER_BYTE_COUNT = offsetof(node, bytes) };

/* An entry's share of the memory of the leaves: all leaves but the last are at least half full. */
enum { LEAF_SHARE_BYTE_COUNT = sizeof(leaf) / (LEAF_ENTRY_COUNT / 2) };

static inline size_t node_byte_count(size_t key_len, size_t value_len) {
    return (NODE_HEADER_BYTE_COUNT + key_len + value_len + 7) & ~(size_t)7;
}

/* An element of a list that is sorted by prefix: an entry that waits for its leaf, or a leaf with the prefix of its `low`. */
typedef struct item {
    uint64_t prefix;
    uint32_t offset;
    uint32_t leaf;
} item;

/* What many keys begin with: those of one collection or of one index. */
typedef struct stem {
    /* Up to eight leading bytes, big-endian, and the bits that they take. */
    uint64_t word, mask;
    uint32_t len;
    uint8_t bytes[STEM_BYTE_COUNT_MAX];
} stem;

struct nexa_skiplist {
    size_t capacity;
    /* The hash table: in memory of its own, filled to three quarters at most. */
    _Atomic uint64_t *slots;
    uint64_t slot_mask;
    uint64_t seed;
    uint32_t head;
    _Atomic uint32_t height;
    /* 1 once the stems are known, which do not change from then on. They are sorted, and none is the beginning of another. */
    _Atomic uint32_t has_common;
    /* DEFERS, SORTS, and below them the number of deferred inserts in progress. */
    _Atomic uint32_t deferral;
    uint32_t stem_count;
    stem stems[STEM_COUNT_MAX];
    /* Written by every insert: on a line of their own, away from what readers load.
     * `used`: high 32 bits: end of the entries in units of 8 bytes; low 32 bits: number of leaves. */
    _Alignas(64) _Atomic uint64_t used;
    _Atomic uint64_t entry_count;
    _Atomic uint64_t slots_taken;
    /* Entries that came in full runs, and about what `entry_count` was when the order was last needed. */
    _Atomic uint64_t bulk_count;
    _Atomic uint64_t count_at_walk;
    /* At least one key was left out of the hash table. */
    _Atomic bool has_unindexed;
    /* Entries that are in the hash table and not in the leaves yet; behind the hash table's memory. */
    _Atomic uint32_t *recent;
    /* Places of `recent` that were given out. From RECENT_COUNT_MAX on none is: entries go to their leaves at once. */
    _Atomic uint32_t recent_count;
    /* True while a thread empties `recent`. */
    _Atomic bool is_settling;
    /* The leaves in their order, without some that were made since `recent` was last emptied; empty until entries come by the
     * thousand. Used only by the thread that has set `is_settling`; behind `recent`. */
    item *leaves;
    uint32_t leaf_count;
    uint32_t leaf_capacity;
    /* The memory that the system has provided already: from the arena's start up to `populated_end`, and from `populated_start`
     * up to its end. */
    _Atomic size_t populated_end;
    size_t populated_start;
    /* Held while deferred entries are sorted. That takes milliseconds, so other threads sleep. */
    pthread_mutex_t sorting;
};

enum { FIRST_NODE_OFFSET = (sizeof(struct nexa_skiplist) + 7) / 8 * 8 };

/* See nexa_skiplist_deferred.c. */
enum { DEFERS = 1 << 30, SORTS = 1 << 29 };

/* An entry to search for. Its prefix is valid as long as the list's `has_common` is the one noted here. */
typedef struct target {
    const uint8_t *key;
    size_t key_len;
    uint64_t prefix;
    uint64_t lsn;
    uint32_t has_common;
    /* Where the entry lies: of two with the same key and LSN the later one goes in front. ANY_OFFSET: in front of all of them. */
    uint32_t offset;
    /* The next older version of the key, if it is known: it comes behind the target, so it need not be compared. */
    uint32_t older;
} target;

#define ANY_OFFSET UINT32_MAX

static inline node *node_at(const nexa_skiplist *list, uint32_t offset) { return (node *)((uint8_t *)list + offset); }
static inline leaf *leaf_at(const nexa_skiplist *list, uint32_t offset) { return (leaf *)((uint8_t *)list + offset); }

static inline bool has_key(const node *node, const uint8_t *key, size_t key_len) {
    return node->key_len == key_len && (key_len == 0 || memcmp(node->bytes, key, key_len) == 0);
}

/* Keys of index entries, which begin with the bits 10: they are read by range and hardly ever looked up, so the hash table leaves
 * them out. */
static inline bool is_walked(const uint8_t *key, size_t key_len) { return key_len > 0 && key[0] >> 6 == 2; }

static inline void describe(const node *node, nexa_entry *entry) {
    entry->key = node->bytes;
    entry->key_len = node->key_len;
    entry->value = node->bytes + node->key_len;
    entry->value_len = node->value_len;
    entry->lsn = node->lsn;
    entry->kind = node->kind;
    entry->valid = true;
}

/* 64 bits that order like the keys: five that say which stem the key begins with, or which ones it lies between, and 59 of what
 * follows. */
static inline uint64_t list_prefix(const nexa_skiplist *list, uint32_t has_common, const uint8_t *key, size_t key_len) {
    const uint64_t word = nexa_load_be64_padded(key, key_len);
    uint32_t low = 0, high = has_common ? list->stem_count : 0;
    while (low < high) {
        const uint32_t middle = (low + high) / 2;
        const stem *const stem = &list->stems[middle];
        /* The first word mostly decides, without a call. */
        const uint64_t own = word & stem->mask;
        int order = own == stem->word ? 0 : own < stem->word ? -1 : 1;
        if (order == 0 && stem->len > 8 && key_len > 8)
            order = memcmp(key + 8, stem->bytes + 8, (key_len < stem->len ? key_len : stem->len) - 8);
        if (order == 0 && key_len >= stem->len) {
            return (uint64_t)(2 * middle + 1) << 59 | nexa_load_be64_padded(key + stem->len, key_len - stem->len) >> 5;
        }
        if (order <= 0) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return (uint64_t)(2 * low) << 59 | word >> 5;
}

static inline target make_target(const nexa_skiplist *list, const uint8_t *key, size_t key_len, uint64_t lsn) {
    if (!key) key = (const uint8_t *)"";
    uint32_t has_common = atomic_load_explicit(&list->has_common, memory_order_acquire);
    return (target){.key = key, .key_len = key_len, .lsn = lsn, .has_common = has_common, .offset = ANY_OFFSET,
                    .prefix = list_prefix(list, has_common, key, key_len)};
}

static inline target target_of(const nexa_skiplist *list, uint32_t offset) {
    const node *node = node_at(list, offset);
    target target = make_target(list, node->bytes, node->key_len, node->lsn);
    target.offset = offset;
    target.older = atomic_load_explicit(&node->older, memory_order_relaxed);
    return target;
}

/* The target was made before the stems were known: its prefix has to be computed again. */
static inline bool is_outdated(const nexa_skiplist *list, const target *target) {
    return atomic_load_explicit(&list->has_common, memory_order_acquire) != target->has_common;
}

static inline bool is_node_below(const nexa_skiplist *list, uint32_t offset, const target *target) {
    if (offset == target->older) return false;
    const node *node = node_at(list, offset);
    int order = nexa_internal_compare(node->bytes, node->key_len, node->lsn, target->key, target->key_len, target->lsn);
    return order < 0 || (order == 0 && offset > target->offset);
}

/* The leaf begins before the target. */
static inline bool begins_below(const nexa_skiplist *list, const leaf *leaf, const target *target) {
    if (leaf->low == NIL) return true;
    if (leaf->low_prefix != target->prefix) return leaf->low_prefix < target->prefix;
    return is_node_below(list, leaf->low, target);
}

static inline uint32_t next_leaf(const leaf *leaf, unsigned level) {
    return atomic_load_explicit(&leaf->next[level], memory_order_acquire);
}

static inline void set_entry(leaf *leaf, uint32_t index, uint64_t prefix, uint32_t entry) {
    NEXA_ASSERT(index < LEAF_ENTRY_COUNT, "an entry lies within its leaf");
    atomic_store_explicit(&leaf->prefix[index], prefix, memory_order_relaxed);
    /* Release: a thread that reads the offset also sees the entry, whichever thread wrote that. */
    atomic_store_explicit(&leaf->entry[index], entry, memory_order_release);
}

/* A random height: each further level has probability 1/4. It is computed from the leaf's offset, so that threads share no state
 * for it. */
static inline unsigned random_height(const nexa_skiplist *list, uint64_t place) {
    uint64_t x = (list->seed ^ place) + 0x9E3779B97F4A7C15u * (place + 1);
    x = (x ^ x >> 30) * 0xBF58476D1CE4E5B9u;
    x = (x ^ x >> 27) * 0x94D049BB133111EBu;
    x ^= x >> 31;
    unsigned height = 1 + (unsigned)__builtin_ctzll(x | (uint64_t)1 << 62) / 2;
    return height < LEAF_HEIGHT_MAX ? height : LEAF_HEIGHT_MAX;
}

/* MARK: a leaf's sequence lock */

static inline void pause_briefly(unsigned *spins) {
    if (++*spins % 64 == 0) {
        sched_yield();
    } else {
#if defined(__x86_64__)
        __builtin_ia32_pause();
#elif defined(__aarch64__)
        __asm__ __volatile__("yield");
#endif
    }
}

/* The version to read the leaf under; waits for a writer, which is done within a few dozen nanoseconds unless the system has
 * suspended its thread. */
static inline uint32_t leaf_begin_read(const leaf *leaf) {
    unsigned spins = 0;
    uint32_t version = atomic_load_explicit(&leaf->version, memory_order_acquire);
    while (version & 1) {
        pause_briefly(&spins);
        version = atomic_load_explicit(&leaf->version, memory_order_acquire);
    }
    return version;
}

/* True: the leaf has not changed since `leaf_begin_read`, so what was read from it is consistent. All reads between the two have
 * to be atomic, those of entries with acquire. */
static inline bool leaf_end_read(const leaf *leaf, uint32_t version) {
    atomic_thread_fence(memory_order_acquire);
    return atomic_load_explicit(&leaf->version, memory_order_relaxed) == version;
}

static inline void leaf_lock(leaf *leaf) {
    unsigned spins = 0;
    for (;;) {
        uint32_t version = atomic_load_explicit(&leaf->version, memory_order_relaxed);
        if (!(version & 1) && atomic_compare_exchange_weak_explicit(&leaf->version, &version, version + 1,
                                                                     memory_order_acquire, memory_order_relaxed))
            break;
        pause_briefly(&spins);
    }
    /* Other threads see the odd version before any change that follows. */
    atomic_thread_fence(memory_order_release);
}

static inline bool is_sorted(leaf *leaf) {
    for (uint32_t i = 1; i < leaf->count; i++)
        if (leaf->prefix[i - 1] > leaf->prefix[i]) return false;
    return true;
}

static inline void leaf_unlock(leaf *leaf) {
    uint32_t version = atomic_load_explicit(&leaf->version, memory_order_relaxed);
    NEXA_ASSERT(version & 1, "only a locked leaf is unlocked");
    NEXA_ASSERT(is_sorted(leaf), "the prefixes of a leaf are in order");
    atomic_store_explicit(&leaf->version, version + 1, memory_order_release);
}

/* MARK: memory */

/* Entries and leaves share one counter, so that neither can overwrite the other. */
static inline size_t nodes_end(uint64_t used) { return (size_t)(used >> 32) * 8; }
static inline size_t leaves_start(const nexa_skiplist *list, uint64_t used) {
    return list->capacity - (size_t)(uint32_t)used * sizeof(leaf);
}

/* MARK: between the files */

/* Bytes of the memory behind `slots`: the hash table, the list of recent entries, the list of leaves. */
size_t nexa_skiplist_side_byte_count(const nexa_skiplist *list);

/* An empty leaf: there is room as long as all leaves but the last are half full. */
uint32_t nexa_skiplist_take_leaf(nexa_skiplist *list);
/* The last leaf that begins before the target. Another thread may split it meanwhile: the target may then belong to a new leaf to
 * its right. */
uint32_t nexa_skiplist_find_leaf(const nexa_skiplist *list, const target *target);
/* Finds the stems: what the entries of the sample have in common at their beginning, except for the last `margin` bytes. Those
 * stay in the prefixes, because ids that grow with time will differ in them later. Called once, under the lock of the only
 * leaf. */
void nexa_skiplist_learn_common(nexa_skiplist *list, const uint32_t *sample, uint32_t count, size_t margin);
/* Puts the entry into the leaf that it belongs to: `leaf`, which begins before it, or one to the right of that. There is always
 * room, because inserts reserve it. Returns the leaf that had to be added, or NIL. */
uint32_t nexa_skiplist_link(nexa_skiplist *list, uint32_t leaf, target target);
/* Puts the entry into its leaf, now or together with later ones. A walk that begins after this has returned meets it in any
 * case. */
void nexa_skiplist_link_soon(nexa_skiplist *list, uint32_t offset);
/* Every entry whose insert has returned is in its leaf when this returns. */
void nexa_skiplist_settle(const nexa_skiplist *list);
/* The first entry at or behind (key, lsn), NIL if there is none. */
uint32_t nexa_skiplist_search(const nexa_skiplist *list, const uint8_t *key, size_t key_len, uint64_t lsn);
/* Makes the entry reachable from the hash table: directly, or behind a newer entry of the same key. */
void nexa_skiplist_index(nexa_skiplist *list, uint32_t offset, const uint8_t *key, size_t key_len, uint64_t hash);
/* For an insert that has found the list deferring. True: it leaves its entries out of the leaves and
 * then calls `end_deferred`. False: the list has been ordered meanwhile. */
bool nexa_skiplist_begin_deferred(nexa_skiplist *list);

static inline void end_deferred(nexa_skiplist *list) { atomic_fetch_sub_explicit(&list->deferral, 1, memory_order_release); }

static inline bool is_deferring(const nexa_skiplist *list) {
    return atomic_load_explicit(&list->deferral, memory_order_acquire) & DEFERS;
}

static inline void link_now(nexa_skiplist *list, uint32_t offset) {
    target target = target_of(list, offset);
    nexa_skiplist_link(list, nexa_skiplist_find_leaf(list, &target), target);
}

#endif
