/* First, so that the feature macros which liburing.h defines have no effect: with them, the types of
 * the C library would differ from those in Swift's Glibc module. */
#include <features.h>

#include <liburing.h>
