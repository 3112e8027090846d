/* The library is the variant 000: arguments by value, and the rounding mode and the flags as arguments, so no global state. */
#include "nexa_decimal.h"

#include <stddef.h>

#include <bid_conf.h>
#include <bid_functions.h>

static BID_UINT128 in(nexa_decimal a) {
    return (BID_UINT128){{a.low, a.high}};
}

static nexa_decimal out(BID_UINT128 a) {
    return (nexa_decimal){a.w[0], a.w[1]};
}

#define IGNORED_FLAGS (&(_IDEC_flags){0})

nexa_decimal nexa_decimal_add(nexa_decimal a, nexa_decimal b) {
    return out(bid128_add(in(a), in(b), BID_ROUNDING_TO_NEAREST, IGNORED_FLAGS));
}

nexa_decimal nexa_decimal_subtract(nexa_decimal a, nexa_decimal b) {
    return out(bid128_sub(in(a), in(b), BID_ROUNDING_TO_NEAREST, IGNORED_FLAGS));
}

nexa_decimal nexa_decimal_multiply(nexa_decimal a, nexa_decimal b) {
    return out(bid128_mul(in(a), in(b), BID_ROUNDING_TO_NEAREST, IGNORED_FLAGS));
}

nexa_decimal nexa_decimal_divide(nexa_decimal a, nexa_decimal b) {
    return out(bid128_div(in(a), in(b), BID_ROUNDING_TO_NEAREST, IGNORED_FLAGS));
}

nexa_decimal nexa_decimal_remainder(nexa_decimal a, nexa_decimal b) {
    return out(bid128_fmod(in(a), in(b), IGNORED_FLAGS));
}

nexa_decimal nexa_decimal_square_root(nexa_decimal a) {
    return out(bid128_sqrt(in(a), BID_ROUNDING_TO_NEAREST, IGNORED_FLAGS));
}

nexa_decimal nexa_decimal_quantize(nexa_decimal a, nexa_decimal model, nexa_decimal_rounding rounding) {
    return out(bid128_quantize(in(a), in(model), rounding, IGNORED_FLAGS));
}

nexa_decimal nexa_decimal_apply(nexa_decimal_function function, nexa_decimal a) {
    static BID_UINT128 (*const functions[])(BID_UINT128, _IDEC_round, _IDEC_flags *) = {
        [NEXA_DECIMAL_EXP] = bid128_exp,
        [NEXA_DECIMAL_LOG] = bid128_log,
        [NEXA_DECIMAL_LOG2] = bid128_log2,
        [NEXA_DECIMAL_LOG10] = bid128_log10,
        [NEXA_DECIMAL_SIN] = bid128_sin,
        [NEXA_DECIMAL_COS] = bid128_cos,
        [NEXA_DECIMAL_TAN] = bid128_tan,
        [NEXA_DECIMAL_ASIN] = bid128_asin,
        [NEXA_DECIMAL_ACOS] = bid128_acos,
        [NEXA_DECIMAL_ATAN] = bid128_atan,
        [NEXA_DECIMAL_SINH] = bid128_sinh,
        [NEXA_DECIMAL_COSH] = bid128_cosh,
        [NEXA_DECIMAL_TANH] = bid128_tanh,
        [NEXA_DECIMAL_ASINH] = bid128_asinh,
        [NEXA_DECIMAL_ACOSH] = bid128_acosh,
        [NEXA_DECIMAL_ATANH] = bid128_atanh,
    };
    return out(functions[function](in(a), BID_ROUNDING_TO_NEAREST, IGNORED_FLAGS));
}

nexa_decimal nexa_decimal_pow(nexa_decimal base, nexa_decimal exponent) {
    return out(bid128_pow(in(base), in(exponent), BID_ROUNDING_TO_NEAREST, IGNORED_FLAGS));
}

nexa_decimal nexa_decimal_atan2(nexa_decimal y, nexa_decimal x) {
    return out(bid128_atan2(in(y), in(x), BID_ROUNDING_TO_NEAREST, IGNORED_FLAGS));
}

nexa_decimal nexa_decimal_from_double(double a) {
    return out(binary64_to_bid128(a, BID_ROUNDING_TO_NEAREST, IGNORED_FLAGS));
}

double nexa_decimal_to_double(nexa_decimal a) {
    return bid128_to_binary64(in(a), BID_ROUNDING_TO_NEAREST, IGNORED_FLAGS);
}
