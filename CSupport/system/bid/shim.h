// Intel's Decimal Floating-Point Math Library.
#include <bid_conf.h>
#include <bid_functions.h>
