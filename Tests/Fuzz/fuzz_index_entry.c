/* Index entries from arbitrary bytes are restored within the room that the header promises. A value
 * that is restored from its own entry is unchanged, and collated keys sort as their values do. */
#include <stdlib.h>
#include <string.h>

#include "CSupport.h"

#define CHECK(condition) do { if (!(condition)) abort(); } while (0)

static bool is_valid(const uint8_t *value, size_t len) {
    size_t at;
    return nexa_mp_validate(value, len, 100, 1, &at) == NEXA_MP_OK;
}

/* `value` is NULL, or what the only field was encoded from. */
static void restore(const uint8_t *entry, size_t len, uint64_t types, bool descending, const uint8_t *value, size_t value_len) {
    const nexa_restored_field field = {(const uint8_t *)"\xa0", 1, descending}, fields[] = {field, field};
    size_t field_count = value != NULL ? 1 : 2, count = 0;
    uint8_t *const out = malloc(len + field_count * (1 + NEXA_INDEX_GROWTH_MAX));
    const uint8_t *const end = nexa_index_restore(entry, len, types, fields, field_count, out, &count);
    if (value != NULL && end != NULL) CHECK(count == 1 && nexa_mp_compare(value, value_len, out + 1, (size_t)(end - out) - 1) == 0);
    free(out);
}

/* A byte of options, two type bytes, and an entry or two MessagePack values. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size < 4) return 0;
    const bool descending = data[0] & 8;
    const uint8_t *const a = data + 3;
    restore(a, size - 3, data[1] | data[2] << 8, descending, NULL, 0);

    const size_t a_len = nexa_mp_skip(a, size - 3), b_len = size - 3 - a_len;
    if (!is_valid(a, a_len)) return 0;
    uint8_t left[NEXA_ORDER_BYTES_MAX], right[NEXA_ORDER_BYTES_MAX];
    bool cut = false;
    const size_t len = nexa_order_encode(a, a_len, descending, left, &cut);
    if (cut) return 0;
    CHECK(nexa_index_skip(left, len, 0, descending) == len);
    restore(left, len, nexa_index_types(&a, 1), descending, a, a_len);

    const uint8_t *const b = a + a_len;
    const nexa_collation collation = data[0] & 7;
    if (!(collation & NEXA_COLLATION_STRENGTH) || !is_valid(b, b_len)) return 0;
    const size_t left_len = nexa_order_collate(a, a_len, false, collation, left, &cut);
    const size_t right_len = nexa_order_collate(b, b_len, false, collation, right, &cut);
    const int keys = memcmp(left, right, left_len < right_len ? left_len : right_len);
    const int values = nexa_mp_collate(a, a_len, b, b_len, collation);
    CHECK(cut || ((keys < 0) == (values < 0) && (keys > 0) == (values > 0)));
    return 0;
}
