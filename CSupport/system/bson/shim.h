// libbson. Swift cannot use `bson_t` and `bson_iter_t`, which are aligned to 128 bytes.
#include <bson/bson.h>

/// A document as canonical extended JSON, to be released with `bson_free`; NULL if it is not valid BSON.
static inline char *nexa_bson_as_json(const uint8_t *bytes, size_t count, size_t *json_count) {
    bson_t document;
    if (!bson_init_static(&document, bytes, count)) return NULL;
    return bson_as_canonical_extended_json(&document, json_count);
}

/// The offset behind the element that begins at `offset` in a document; 0 if it is malformed.
static inline size_t nexa_bson_element_end(const uint8_t *bytes, size_t count, size_t offset) {
    bson_iter_t element;
    return bson_iter_init_from_data_at_offset(&element, bytes, count, (uint32_t)offset, 0) ? element.next_off : 0;
}
