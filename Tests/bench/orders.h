/* A shop's orders, in MessagePack or BSON. An order is a function of its number, so that every
 * server gets the same documents and a reader can verify one without having kept it.
 *
 * Nothing here checks for space: an order takes less than ORDER_BYTES_MAX in either encoding.
 */
#ifndef ORDERS_H
#define ORDERS_H

#include <stdint.h>
#include <string.h>

enum { ORDER_BYTES_MAX = 1024, TEXT_BYTES = 32, ORDERS_PER_CUSTOMER = 10 };
enum kind { STRING = 0x02, MAP = 0x03, ARRAY = 0x04, BOOLEAN = 0x08, DATE = 0x09, INT32 = 0x10 };

struct writer { uint8_t *at; int is_bson; };

/* SplitMix64. */
static inline uint64_t random_below(uint64_t *state, uint64_t bound) {
    uint64_t mixed = *state += 0x9E3779B97F4A7C15;
    mixed = (mixed ^ (mixed >> 30)) * 0xBF58476D1CE4E5B9;
    mixed = (mixed ^ (mixed >> 27)) * 0x94D049BB133111EB;
    return (mixed ^ (mixed >> 31)) % bound;
}

/* `prefix`, then `number` with at least `width` digits. Several times as fast as sprintf. */
static inline char *numbered(char *text, const char *prefix, uint64_t number, unsigned base, int width) {
    char digits[20], *end = stpcpy(text, prefix);
    int count = 0;
    for (; number > 0 || count < width; number /= base) digits[count++] = "0123456789abcdef"[number % base];
    while (count > 0) *end++ = digits[--count];
    *end = 0;
    return text;
}

static inline void put_bytes(struct writer *w, const void *bytes, size_t count) { w->at = mempcpy(w->at, bytes, count); }

/* In the byte order of the encoding. */
static inline void put_fixed(struct writer *w, uint64_t value, int size) {
    for (int i = 0; i < size; i++) *w->at++ = (uint8_t)(value >> 8 * (w->is_bson ? i : size - 1 - i));
}

/* The outermost map has no name. An array's elements are named by their index, as BSON requires;
 * MessagePack omits such names. */
static inline void put_name(struct writer *w, enum kind kind, const char *name) {
    if (!name || (!w->is_bson && name[0] <= '9' && name[0] >= '0')) return;
    *w->at++ = (uint8_t)(w->is_bson ? kind : 0xA0 | strlen(name));
    put_bytes(w, name, strlen(name) + (size_t)w->is_bson);
}

/* Of at most 255 bytes. */
static inline void put_string(struct writer *w, const char *name, const char *text) {
    size_t count = strlen(text);
    put_name(w, STRING, name);
    if (w->is_bson) put_fixed(w, ++count, 4);
    else if (count < 32) put_fixed(w, 0xA0 | count, 1);
    else put_fixed(w, 0xD900 | count, 2);
    put_bytes(w, text, count);
}

static inline void put_integer(struct writer *w, const char *name, uint32_t value) {
    put_name(w, INT32, name);
    if (w->is_bson) put_fixed(w, value, 4);
    else if (value < 128) put_fixed(w, value, 1);
    else if (value < 256) put_fixed(w, 0xCC00 | value, 2);
    else if (value < 65536) put_fixed(w, 0xCD0000 | value, 3);
    else put_fixed(w, 0xCE00000000 | value, 5);
}

static inline void put_true(struct writer *w, const char *name) {
    put_name(w, BOOLEAN, name);
    put_fixed(w, w->is_bson ? 1 : 0xC3, 1);
}

static inline void put_date(struct writer *w, const char *name, uint32_t seconds) {
    put_name(w, DATE, name);
    if (w->is_bson) put_fixed(w, seconds * 1000ull, 8);
    else put_fixed(w, 0xD6FF00000000 | seconds, 6);
}

/* Opens a map or an array of `count` elements. BSON needs `close_container` with the result. */
static inline uint8_t *open_container(struct writer *w, enum kind kind, const char *name, uint32_t count) {
    put_name(w, kind, name);
    uint8_t *start = w->at;
    if (w->is_bson) w->at += 4;
    else if (count < 16) put_fixed(w, (kind == MAP ? 0x80 : 0x90) | count, 1);
    else put_fixed(w, (kind == MAP ? 0xDE0000 : 0xDC0000) | count, 3);
    return start;
}

static inline void close_container(struct writer *w, uint8_t *start) {
    if (!w->is_bson) return;
    *w->at++ = 0;
    put_fixed(&(struct writer){start, 1}, (uint64_t)(w->at - start), 4);
}

/* Opens a NEXA frame of this message type or, in BSON, an OP_MSG. */
static inline uint8_t *open_request(struct writer *w, uint8_t type) {
    uint8_t *start = w->at;
    if (w->is_bson) put_bytes(w, (uint8_t[21]){[4] = 1, [12] = 2013 & 0xFF, 2013 >> 8}, 21);
    else put_bytes(w, (uint8_t[12]){'N', 'E', 'X', 'A', 1, type}, 12);
    return start;
}

static inline void close_request(struct writer *w, uint8_t *start) {
    uint64_t size = (uint64_t)(w->at - start);
    if (w->is_bson) put_fixed(&(struct writer){start, 1}, size, 4);
    else put_fixed(&(struct writer){start + 8, 0}, size - 12, 4);
}

/* Consecutive orders are scattered over the key space. `key` in shop.py is the same function. */
static inline char *order_key(char *text, uint64_t number) {
    return numbered(text, "o", number * 0x9E3779B97F4A7C15 % (1ull << 60), 16, 15);
}

static inline char *customer_key(char *text, uint64_t number) { return numbered(text, "c", number, 10, 7); }

/* The seven fields that follow `_id`. */
static inline void put_order_fields(struct writer *w, uint64_t number, uint64_t customer) {
    static const char *const states[] = {"paid", "paid", "paid", "paid", "paid", "paid", "shipped", "shipped", "open", "returned"};
    static const char *const words[] = {"please", "leave", "at", "the", "door", "gift", "wrap", "call", "before", "delivery", "fragile",
                                        "second", "floor", "no", "bell", "invoice", "by", "mail", "back", "entrance", "after", "six"};
    char text[TEXT_BYTES], note[128], *end = note;
    uint64_t random = number;
    uint32_t item_count = 1 + (uint32_t)random_below(&random, 5), counts[5], cents[5], total = 0;
    for (uint32_t i = 0; i < item_count; i++) {
        counts[i] = 1 + (uint32_t)random_below(&random, 5);
        cents[i] = 99 + (uint32_t)random_below(&random, 19902);
        total += counts[i] * cents[i];
    }
    put_string(w, "customer", customer_key(text, customer));
    put_string(w, "state", states[random_below(&random, sizeof states / sizeof *states)]);
    /* One order every 7 s from 2026-01-01. */
    put_date(w, "at", (uint32_t)(1767225600 + 7 * number));
    put_integer(w, "cents", total);
    uint8_t *items = open_container(w, ARRAY, "items", item_count);
    for (uint32_t i = 0; i < item_count; i++) {
        uint8_t *item = open_container(w, MAP, numbered(text, "", i, 10, 1), 3);
        put_string(w, "sku", numbered(text, "sku-", random_below(&random, 20000), 10, 5));
        put_integer(w, "count", counts[i]);
        put_integer(w, "cents", cents[i]);
        close_container(w, item);
    }
    close_container(w, items);
    uint8_t *ship = open_container(w, MAP, "ship", 3);
    put_string(w, "city", numbered(text, "City ", random_below(&random, 1000), 10, 1));
    put_string(w, "zip", numbered(text, "", random_below(&random, 100000), 10, 5));
    put_string(w, "street", strcat(numbered(text, "", random_below(&random, 500), 10, 1), " Long Street"));
    close_container(w, ship);
    for (int i = 0; i < 8; i++) end = stpcpy(stpcpy(end, i > 0 ? " " : ""), words[random_below(&random, sizeof words / sizeof *words)]);
    put_string(w, "note", note);
}

static inline void put_order(struct writer *w, const char *name, uint64_t number, uint64_t customer) {
    char text[TEXT_BYTES];
    uint8_t *order = open_container(w, MAP, name, 8);
    put_string(w, "_id", order_key(text, number));
    put_order_fields(w, number, customer);
    close_container(w, order);
}

#endif
