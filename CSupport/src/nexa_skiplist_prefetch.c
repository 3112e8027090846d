/* The second of the two cache misses of a look-up, begun before the look-up is made. */
#include "nexa_skiplist_parts.h"

/* Slots of other keys that a prefetch steps over at most. */
enum { SLOTS_MAX = 4 };

bool nexa_skiplist_prefetch_entry(const nexa_skiplist *list, uint64_t hash) {
    for (uint64_t at = hash & list->slot_mask, end = at + SLOTS_MAX; at < end; at++) {
        uint64_t slot = atomic_load_explicit(&list->slots[at & list->slot_mask], memory_order_relaxed);
        if (slot == 0) return false;
        if (slot >> 32 != hash >> 32) continue;
        /* A document of 100 bytes with its key and timestamps lies in five lines. */
        const uint8_t *entry = (const uint8_t *)node_at(list, (uint32_t)slot);
        for (int line = 0; line < 5; line++) __builtin_prefetch(entry + 64 * line);
        return true;
    }
    return true;
}
