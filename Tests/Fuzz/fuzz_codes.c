/* Codes of arbitrary vectors, centroids and blocks: every kernel takes them, and gives what the portable one gives. */
#include <stdlib.h>
#include <string.h>

#include "../Kernels/comparison.h"

typedef struct {
    const uint8_t *p;
    size_t left;
} input;

/* `size` bytes of the input, zeros behind its end. */
static void *take(input *in, size_t size) {
    void *const out = calloc(1, size + 1);
    const size_t n = size < in->left ? size : in->left;
    memcpy(out, in->p, n);
    in->p += n;
    in->left -= n;
    return out;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size < 8) return 0;
    const nexa_code_kind kinds[] = {NEXA_CODE_BINARY, NEXA_CODE_INT4, NEXA_CODE_INT8}, kind = kinds[data[0] % 3];
    const size_t dimensions = 1 + data[1], count = 1 + data[2] % 40, d = nexa_codes_padded(dimensions);
    input in = {data + 3, size - 3};
    float *const scale = take(&in, 4), *const vector = take(&in, 4 * dimensions), *const factors = take(&in, 8 * count);
    uint8_t *const codes = take(&in, count * nexa_code_byte_count(kind, d));
    int8_t *const rows = take(&in, count * d);

    results expected = compared(vector, dimensions, rows, count, *scale, kind, codes, factors);
    release(&expected);
    free(scale);
    free(vector);
    free(factors);
    free(codes);
    free(rows);
    return 0;
}
