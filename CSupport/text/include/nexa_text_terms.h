/* Counts the distinct terms of a document: reset, add each string, finish. A zeroed struct is valid
 * and empty. It keeps its memory between documents, except after an unusually large one. */
#ifndef NEXA_TEXT_TERMS_H
#define NEXA_TEXT_TERMS_H

#include "nexa_text.h"

typedef struct {
    uint64_t head;   /* the first 8 bytes, big-endian and zero-padded: decides most comparisons */
    uint32_t offset; /* in `bytes` */
    uint16_t len;
    uint8_t positions; /* bit i: it occurs at a position that is i modulo 8 */
    uint32_t frequency;
    uint32_t hash;
} nexa_text_term;

typedef struct {
    nexa_text_term *entries; /* 2 * capacity: the second half is scratch space for the sort */
    uint8_t *bytes;
    uint32_t *slots; /* open addressing: an entry's index plus 1, or 0 */
    uint32_t count, capacity, count_max;
    uint32_t slot_count;
    size_t byte_count, byte_capacity;
    uint32_t language;
    uint32_t weight; /* of the strings that are added next; set by the caller */
    uint32_t length;
    bool is_over_limit;
} nexa_text_terms;

void nexa_text_terms_reset(nexa_text_terms *terms, uint32_t language, uint32_t count_max);

/* Returns false once there are more than `count_max` distinct terms. */
bool nexa_text_terms_add(nexa_text_terms *terms, const void *text, size_t len);

/* Sorts the entries bytewise. Returns false, and leaves no entries, if the limit was exceeded. */
bool nexa_text_terms_finish(nexa_text_terms *terms);

void nexa_text_terms_free(nexa_text_terms *terms);

#endif
