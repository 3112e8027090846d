/* Arena skiplist whose towers stand on leaves: entries in internal order (nexa_key.h) in one block of memory of fixed size.
 *
 * Any number of threads insert at once, readers take no lock, nothing is removed. A new entry with the key and LSN of an older
 * one goes in front of it. Offsets of 32 bits stand in for pointers:
 *
 *   entry = u64 lsn | u32 value length | u16 key length | u8 kind | u8 0 | u32 older | key bytes | value bytes | padding to 8
 *   leaf  = u32 version | u32 count | u32 low | u32 height | u64 prefix of low | u32 next[8] | u64 prefix[64] | u32 entry[64]
 *
 *   towers   head ───────────────────────► leaf ─────────────► leaf          a leaf's first cache line is all that a search reads
 *              └──────────► leaf ──────────► └──────► leaf ─────►┘
 *   leaves   [a b c ...]    [k l m ...]     [p q ...] [s t ...] [x y ...]     sorted arrays of prefixes and of entry offsets
 *
 * Searching a list of single entries costs a cache miss for each entry; here a search reads the first cache lines of a few
 * leaves, and the bytes of a key only where prefixes are equal ("unrolled" lists: Shao, Reppy, Appel 1994). Entries grow from the
 * bottom of the arena, leaves from its top.
 *
 * Invariants: a leaf's entries lie between its `low`, which never changes, and the `low` of its right neighbour; a full leaf
 * gives its upper half to a new right neighbour, so every leaf but the last is at least half full. A thread that changes a leaf
 * keeps its version odd meanwhile, and a reader compares the version before and after (a sequence lock, and Lehman and Yao's
 * right links, 1981). Keys of one collection or index share their first bytes: what the first keys of each have in common is cut
 * off all prefixes.
 *
 * New entries wait in a list and are put into their leaves by the thousand, sorted, which costs half of a thousand single
 * inserts. An iterator has this done before it begins (nexa_skiplist_recent.c). A bulk load defers all
 * ordering to one radix sort (nexa_skiplist_deferred.c).
 *
 * Beside the leaves stands an open hash table from key to the newest entry of that key, from which older ones are linked: a point
 * look-up costs two cache misses, and one when the key is not there. When it is full, keys that it does not know are searched for
 * in the leaves. Keys of index entries, which begin with the bits 10, are never there: they are many, small and read by range,
 * and would fill it.
 *
 *   slot = high 32 bits: of the key's hash | low 32 bits: offset of the entry;  0 = empty */
#ifndef NEXA_SKIPLIST_H
#define NEXA_SKIPLIST_H

#include "nexa_key.h"
#include "nexa_status.h"

typedef struct nexa_skiplist nexa_skiplist;

/* A list in `capacity` bytes of fresh memory from the system; pages that are never touched cost nothing. */
nexa_status nexa_skiplist_create(size_t capacity, nexa_skiplist **list);
/* Empties the list for its next use. Its memory is kept, and zeroed only where that is needed. No thread may use the list, its
 * entries or its iterators any more. */
void nexa_skiplist_reset(nexa_skiplist *list);
/* Gives the memory back to the system. No thread may use the list, its entries or its iterators any more. */
void nexa_skiplist_destroy(nexa_skiplist *list);

/* Takes the memory for the next `ahead` bytes of entries, and for the hash table, from the system now: an insert that is the
 * first to touch a page waits until the system has found and zeroed it. For one thread at a time, beside any others. Does nothing
 * where the system cannot. */
void nexa_skiplist_populate(nexa_skiplist *list, size_t ahead);
/* How many bytes behind the newest entry the system has provided already: an insert that writes there does not wait for the
 * system. */
size_t nexa_skiplist_populated_ahead(const nexa_skiplist *list);

/* Copies the entry into the arena. NEXA_FULL changes nothing. */
nexa_status nexa_skiplist_insert(nexa_skiplist *list, const uint8_t *key, size_t key_len, uint64_t lsn, uint8_t kind,
                                 const uint8_t *value, size_t value_len);
/* Most entries of a run. */
#define NEXA_SKIPLIST_RUN_MAX 64
/* Inserts the entries in their order, with one reservation and overlapping cache misses. NEXA_FULL
 * inserts none of them. */
nexa_status nexa_skiplist_insert_run(nexa_skiplist *list, const nexa_entry *entries, size_t count);

/* Makes an empty list, which no other thread uses yet, leave its entries unordered until a call
 * needs their order. That call sorts them, in about 60 ns each; inserts and walks wait meanwhile. */
void nexa_skiplist_defer_order(nexa_skiplist *list);
bool nexa_skiplist_is_deferring(const nexa_skiplist *list);
/* Ends the deferral now. */
void nexa_skiplist_order(nexa_skiplist *list);

/* New entries go to their leaves by the thousand, in the insert that completes it. Another thread
 * can spare the writers that pause by linking a backlog of a few hundred earlier. */
bool nexa_skiplist_has_backlog(const nexa_skiplist *list);
void nexa_skiplist_link_backlog(nexa_skiplist *list);
/* Most entries came in full runs, and no call needed the order while the newer half came. */
bool nexa_skiplist_is_bulk_loaded(const nexa_skiplist *list);

/* What an insert adds to `nexa_skiplist_byte_count` at most. */
size_t nexa_skiplist_insert_max(size_t key_len, size_t value_len);

/* The newest entry of exactly `key` with an LSN of at most `lsn`; it stays valid as long as the list. `hash` is
 * nexa_xxh3(key, key_len, 0). */
bool nexa_skiplist_get(const nexa_skiplist *list, const uint8_t *key, size_t key_len, uint64_t hash, uint64_t lsn,
                       nexa_entry *entry);

/* Prefetches the memory with which a look-up or an insert of a key with this hash begins. */
void nexa_skiplist_prefetch(const nexa_skiplist *list, uint64_t hash);
/* Some 100 ns later, when the line of the hash table has arrived: prefetches the newest entry of such a key, without reading it.
 * For many keys side by side. False: the hash table does not have the key. */
bool nexa_skiplist_prefetch_entry(const nexa_skiplist *list, uint64_t hash);

/* Arena bytes in use, each entry with its share of half full leaves: while it stays below the capacity, inserts find room. */
size_t nexa_skiplist_byte_count(const nexa_skiplist *list);
size_t nexa_skiplist_capacity(const nexa_skiplist *list);
uint64_t nexa_skiplist_entry_count(const nexa_skiplist *list);

/* About how many entries have keys from `lower` on and below `upper`: exact for a few, else within a factor of two or so. */
uint64_t nexa_skiplist_estimate(
    const nexa_skiplist *list, const uint8_t *lower, size_t lower_len, const uint8_t *upper, size_t upper_len);

/* Finds an entry `leaf_count` leaves, at least one, after that of `key`. False: there are fewer. */
bool nexa_skiplist_after(const nexa_skiplist *list, const uint8_t *key, size_t key_len, size_t leaf_count, nexa_entry *entry);
/* The same before `key`, with one search for each leaf. */
bool nexa_skiplist_before(const nexa_skiplist *list, const uint8_t *key, size_t key_len, size_t leaf_count, nexa_entry *entry);

#define NEXA_SKIPLIST_LEAF_SLOT_COUNT 64
/* Lists the leaves, up to `capacity`, that may have keys from `lower` on and below `upper`, and
 * returns their number. Reads one cache line of each. */
size_t nexa_skiplist_leaves(const nexa_skiplist *list, const uint8_t *lower, size_t lower_len, const uint8_t *upper,
                            size_t upper_len, uint32_t *leaves, size_t capacity);
/* The entry in a slot of such a leaf. False: the slot is empty. */
bool nexa_skiplist_entry_at(const nexa_skiplist *list, uint32_t leaf_offset, uint32_t slot, nexa_entry *entry);

/* Walks the list while other threads insert; an entry inserted meanwhile may or may not be met. Set all fields but `list` to zero
 * first. */
typedef struct nexa_skiplist_cursor {
    nexa_entry entry;
    const nexa_skiplist *list;
    /* Offset of the entry, its leaf, and its place in that leaf when the leaf had this version. */
    uint32_t node;
    uint32_t leaf;
    uint32_t version;
    uint32_t index;
} nexa_skiplist_cursor;

void nexa_skiplist_cursor_first(nexa_skiplist_cursor *cursor);
/* To the first entry at or behind (key, lsn). */
void nexa_skiplist_cursor_seek(nexa_skiplist_cursor *cursor, const uint8_t *key, size_t key_len, uint64_t lsn);
/* The cursor must be valid; behind the end it becomes invalid. */
void nexa_skiplist_cursor_next(nexa_skiplist_cursor *cursor);
/* To the last entry whose key is below `key`. */
void nexa_skiplist_cursor_seek_below(nexa_skiplist_cursor *cursor, const uint8_t *key, size_t key_len);
/* The cursor must be valid; before the first entry it becomes invalid. Leaves have no backward
 * links, so leaving one costs a search. */
void nexa_skiplist_cursor_prev(nexa_skiplist_cursor *cursor);

#endif
