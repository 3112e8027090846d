/* Arithmetic on IEEE 754 decimal128, by Intel's Decimal Floating-Point Math Library. Results are rounded to 34 digits, ties to
 * even. Nothing fails: an overflow is an infinity, and an invalid operation NaN. */
#ifndef NEXA_DECIMAL_H
#define NEXA_DECIMAL_H

#include <stdint.h>

/* The halves of the BID encoding. */
typedef struct {
    uint64_t low;
    uint64_t high;
} nexa_decimal;

typedef enum {
    NEXA_DECIMAL_TO_NEAREST_EVEN = 0,
    NEXA_DECIMAL_DOWN = 1,
    NEXA_DECIMAL_UP = 2,
    NEXA_DECIMAL_TOWARD_ZERO = 3,
    NEXA_DECIMAL_TO_NEAREST_AWAY = 4
} nexa_decimal_rounding;

nexa_decimal nexa_decimal_add(nexa_decimal a, nexa_decimal b);
nexa_decimal nexa_decimal_subtract(nexa_decimal a, nexa_decimal b);
nexa_decimal nexa_decimal_multiply(nexa_decimal a, nexa_decimal b);
nexa_decimal nexa_decimal_divide(nexa_decimal a, nexa_decimal b);
/* The remainder has the sign of a. */
nexa_decimal nexa_decimal_remainder(nexa_decimal a, nexa_decimal b);
nexa_decimal nexa_decimal_square_root(nexa_decimal a);

/* a with the exponent of `model`; NaN if that takes more than 34 digits. */
nexa_decimal nexa_decimal_quantize(nexa_decimal a, nexa_decimal model, nexa_decimal_rounding rounding);

typedef enum {
    NEXA_DECIMAL_EXP,
    NEXA_DECIMAL_LOG,
    NEXA_DECIMAL_LOG2,
    NEXA_DECIMAL_LOG10,
    NEXA_DECIMAL_SIN,
    NEXA_DECIMAL_COS,
    NEXA_DECIMAL_TAN,
    NEXA_DECIMAL_ASIN,
    NEXA_DECIMAL_ACOS,
    NEXA_DECIMAL_ATAN,
    NEXA_DECIMAL_SINH,
    NEXA_DECIMAL_COSH,
    NEXA_DECIMAL_TANH,
    NEXA_DECIMAL_ASINH,
    NEXA_DECIMAL_ACOSH,
    NEXA_DECIMAL_ATANH
} nexa_decimal_function;

/* These three are computed in binary with 128 bits, so their last digit may be off. */
nexa_decimal nexa_decimal_apply(nexa_decimal_function function, nexa_decimal a);
nexa_decimal nexa_decimal_pow(nexa_decimal base, nexa_decimal exponent);
nexa_decimal nexa_decimal_atan2(nexa_decimal y, nexa_decimal x);

nexa_decimal nexa_decimal_from_double(double a);
double nexa_decimal_to_double(nexa_decimal a);

#endif
